/* tests/abi/fixture_entry.h - the entry, after fixture_table has been defined. */
FIXTURE_VISIBLE extern const queen_plugin_entry FIXTURE_ENTRY;
const queen_plugin_entry FIXTURE_ENTRY = {
    FIXTURE_ENTRY_SIZE,
    FIXTURE_OPTION_COUNT,
    FIXTURE_OPTION_ROWS,
    FIXTURE_TABLE_IN_ENTRY,
};
