// Several segments in one append.
#include "sql/sql_fixture.hpp"

namespace queen::test {
namespace {

/// The blobs "aa", "b" and "ccc", with two messages each.
const std::string kBundle = "decode('5153454700000003"
                            "00000000000000020000003800000002"
                            "00000002000000020000003a00000001"
                            "00000004000000020000003b00000003"
                            "616162636363', 'hex')";

class Bundle : public SqlTest {
protected:
    Bundle() : SqlTest(Database::own) {}

    std::string segments() {
        return sql
            .query("select base_offset || '-' || end_offset || ':' || encode(blob, 'escape') "
                   "from queen.log_segments order by base_offset")
            .column(0);
    }
    std::string totals() {
        return sql.one("select segment_count || ' ' || stored_bytes from queen.log_partitions");
    }
    std::string append(const std::string& ids) {
        std::string hashes = "\\x";
        for (const char id : ids) {
            hashes += hash_hex(std::string(1, id));
        }
        return sql.one("select tests.push_one('q', 'p', $1, $2, -1, " + kBundle + ") ->> 'status'",
                       {ids.size(), hashes});
    }
};

TEST_F(Bundle, IsStoredWholeOrNotAtAll) {
    EXPECT_EQ(append("abcdef"), "queued");
    EXPECT_EQ(append("uvwxyf"), "duplicate");
    EXPECT_THROW(append("uvwxy"), SqlError);
    EXPECT_EQ(append("uvwxyz"), "queued");
    EXPECT_EQ(segments(), "0-1:aa 2-3:b 4-5:ccc 6-7:aa 8-9:b 10-11:ccc");
    EXPECT_EQ(totals(), "6 12");
    EXPECT_EQ(push("q", "p", {"new", "d", "z"}), "duplicate 1:3 2:11");
}

TEST_F(Bundle, KeepsWhatIsKnownAboutRepeatedIds) {
    append("abcdef");
    append("uvwxyz");
    EXPECT_EQ(sql.integer("select count(*) from queen.log_segments "
                          "where distinct_since = created_at - interval '1 hour'"),
              6);
}

} // namespace
} // namespace queen::test
