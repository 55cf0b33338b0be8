// Spool files: arbitrary bytes must not crash recovery or hide the intact records around them.
#include "spool/record.hpp"
#include "target.hpp"

namespace queen::fuzz {
namespace {

std::string intact_record() {
    const std::vector<spool::Message> messages{{"t", "q", "p", {{}, {}, "first", "subject", "1"}},
                                               {"t", "q", "p", {{}, {}, "last", "", "{}", true}}};
    return spool::encode_record(messages);
}

} // namespace

std::vector<std::string> examples() {
    const auto record = intact_record();
    return {record + record, record.substr(spool::with_header("").size())};
}

void test_input(std::string_view input) {
    static const std::string kIntact = intact_record();
    for (const auto& message : spool::decode_file(input).messages) {
        const auto record = spool::encode_record({&message, 1});
        QUEEN_ASSERT(spool::decode_file(record).messages.size() == 1, "messages round-trip");
    }
    // The fuzzer cannot guess checksums, so the input also gets a valid header.
    const auto file = kIntact + spool::with_header(input) + kIntact;
    const auto contents = spool::decode_file(file);
    QUEEN_ASSERT(!contents.torn && contents.messages.size() >= 4 &&
                     contents.messages.front().frame.transaction_id == "first" &&
                     contents.messages.back().frame.transaction_id == "last",
                 "neighbouring records survive");
    QUEEN_ASSERT(!contents.damaged || contents.messages.size() == 4, "a record is all or nothing");
}

} // namespace queen::fuzz
