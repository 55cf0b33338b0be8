#include "cli/operations/installation.hpp"
#include "cli/text_table.hpp"
#include "store/pool/vacuum.hpp"

#include <algorithm>
#include <array>
#include <ostream>

namespace queen::ctl {
namespace {

using store::TableSize;
using Sizes = std::vector<TableSize>;

constexpr std::array kCompact{
    kConfigFlag, kDataFlag, kDatabaseFlag,
    Flag{"full", "", "Rewrite each table. Requests wait meanwhile, and the copy needs room."}};

std::int64_t total(const Sizes& tables) {
    std::int64_t bytes = 0;
    for (const TableSize& table : tables) {
        bytes += table.bytes;
    }
    return bytes;
}

void print_sizes(Session& session, const Sizes& before, const Sizes& after) {
    if (session.json()) {
        std::string text;
        json::Writer out(text);
        out.begin_object().key("bytesBefore").integer(total(before));
        out.key("bytesAfter").integer(total(after)).end_object();
        session.terminal.out << text << "\n";
        return;
    }
    const auto size = [](std::int64_t bytes) {
        return rounded_size(static_cast<std::uintmax_t>(bytes));
    };
    TextTable table({{"TABLE"}, {"BEFORE", true}, {"AFTER", true}});
    for (const TableSize& old : before) {
        const auto now = std::ranges::find(after, old.name, &TableSize::name);
        if (now != after.end() && now->bytes < old.bytes) {
            table.add({old.name, size(old.bytes), size(now->bytes)});
        }
    }
    table.add({"all tables", size(total(before)), size(total(after))});
    table.print(session.terminal.out);
}

} // namespace

const std::span<const Flag> kCompactFlags = kCompact;

Result<Exit> compact(Session& session) {
    const auto words = session.arguments.expect(0, 0, "");
    const auto settings = broker_settings(session);
    if (const Error* error = first_error(words, settings)) {
        return fail(*error);
    }
    const auto database = Database::open(*settings, Embedded::attach_or_start);
    if (!database) {
        return fail(database.error());
    }
    store::PgSession& connection = *database->connection;
    const auto before = store::table_sizes(connection);
    if (!before) {
        return fail(before.error());
    }
    if (before->empty()) {
        return fail(Errc::not_found, "the database has no queen schema");
    }
    // PostgreSQL would skip such a table with only a warning.
    if (const auto other = std::ranges::find(*before, false, &TableSize::owned);
        other != before->end()) {
        return fail(Errc::conflict, "only the owner of " + other->name +
                                        " can compact it; pass that role's URL with --database");
    }
    const auto run = [&](bool rewrite) -> Result<void> {
        for (const TableSize& table : *before) {
            const auto blocked = [&](int /*attempt*/, const std::string& blockers) {
                session.terminal.err << table.name << " is in use by " << printable(blockers)
                                     << "; trying again\n";
            };
            if (const auto done = rewrite ? store::rewrite_table(connection, table.name, blocked)
                                          : store::truncate_table(connection, table.name);
                !done) {
                return fail(done.error().code, table.name + ": " + done.error().message);
            }
        }
        return {};
    };
    // Truncating first, and starting with the small tables, makes room for the large copies.
    // Vacuum leaves a page alone while another process uses it, and cannot cut the table off before
    // that page. The second pass visits only such pages.
    auto done = run(false).and_then([&] { return run(false); });
    if (done && session.arguments.has("full")) {
        done = run(true);
    }
    const auto after = done.and_then([&] { return store::table_sizes(connection); });
    if (!after) {
        return fail(Errc::store_failed, after.error().message);
    }
    print_sizes(session, *before, *after);
    return Exit::ok;
}

} // namespace queen::ctl
