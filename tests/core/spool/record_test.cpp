#include "spool/record.hpp"

#include <gtest/gtest.h>

namespace queen::spool {
namespace {

std::string record(std::string_view id) {
    const Message message{"tenant", "queue", "partition", {.transaction_id = id, .payload = "{}"}};
    return encode_record({&message, 1});
}

std::string ids(const Contents& contents) {
    std::string all;
    for (const Message& message : contents.messages) {
        all += message.frame.transaction_id;
    }
    return all;
}

TEST(SpoolRecord, AFileCutAtAnyByteKeepsItsCompleteRecords) {
    const auto size = record("a").size();
    const auto file = record("a") + record("b") + record("c");
    for (std::size_t length = 0; length <= file.size(); ++length) {
        const auto contents = decode_file(std::string_view(file).substr(0, length));
        EXPECT_EQ(ids(contents), std::string("abc", length / size));
        EXPECT_EQ(contents.torn, length % size != 0);
        EXPECT_FALSE(contents.damaged);
    }
}

TEST(SpoolRecord, AnyFlippedBitIsDetectedAndCostsOnlyItsRecord) {
    const auto size = record("a").size();
    for (std::size_t bit = 0; bit < 3 * size * 8; ++bit) {
        auto file = record("a") + record("b") + record("c");
        file[bit / 8] = static_cast<char>(file[bit / 8] ^ (1 << bit % 8));
        const auto contents = decode_file(file);
        EXPECT_EQ(ids(contents), std::string("abc").erase(bit / 8 / size, 1));
        EXPECT_TRUE(contents.damaged);
    }
}

TEST(SpoolRecord, TrailingZerosAreATornWrite) {
    const auto file = record("a") + std::string(4096, '\0');
    const auto contents = decode_file(file);
    EXPECT_EQ(ids(contents), "a");
    EXPECT_TRUE(contents.torn);
    EXPECT_FALSE(contents.damaged);
}

} // namespace
} // namespace queen::spool
