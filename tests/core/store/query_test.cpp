#include "store/database.hpp"
#include "support/manual_database.hpp"
#include "support/started.hpp"

#include <gmock/gmock.h>
#include <libpq-fe.h>

#include <numeric>
#include <set>

namespace queen::store {
namespace {

using namespace std::chrono_literals;
using testing::HasSubstr;

struct Sent {
    bool flag;
    std::int32_t small;
    Offset offset;
    std::optional<double> real;
    Text text;
    Bytea bytes;
    Jsonb json;
    Uuid id;
    WallTime time;
    std::chrono::milliseconds duration;
    std::optional<Text> label;
};

struct Received {
    bool flag;
    std::int32_t small;
    Offset offset;
    std::optional<double> real;
    std::string text, bytes, json;
    Uuid id;
    WallTime time;
    std::chrono::milliseconds duration;
    std::optional<std::string> label;
    bool operator==(const Received&) const = default;
};

struct Lists {
    std::vector<std::optional<std::int64_t>> numbers;
    std::vector<std::string> none;
};

const Query<Received(Sent)> kRow{"test_row", "select $1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11"};
const Query<std::vector<Received>(std::vector<Sent>)> kRows{
    "test_rows", "select * from unnest($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11)"};
const Query<Lists(std::vector<std::optional<std::int32_t>>)> kLists{"test_lists",
                                                                    "select $1, null::text[]"};
const Query<std::optional<std::int64_t>(bool row, std::optional<std::int64_t>)> kMaybe{
    "test_maybe", "select $2 where $1"};
const Query<std::int64_t()> kNumber{"test_number", "select 1"};

class Queries : public testing::Test {
protected:
    template <class R>
    Result<R> run(Bound<R> bound) {
        const test::Started task(database.run(std::move(bound)));
        database.complete();
        return task.result();
    }
    std::string error_for(const std::string& rows) {
        const test::Started task(database.run(kNumber()));
        database.substitute("test_number", rows);
        return task.result() ? "" : task.result().error().message;
    }

    test::ManualDatabase database;
};

TEST_F(Queries, EveryDeclarationMatchesPostgreSql) {
    const std::unique_ptr<PGconn, decltype(&PQfinish)> link(
        PQconnectdb(test::ManualDatabase::shared_conninfo().c_str()), PQfinish);
    std::set<std::string> names;
    for (const Declaration* query : Declaration::all()) {
        const auto& [name, sql, limit] = query->statement;
        SCOPED_TRACE(name);
        EXPECT_TRUE(names.insert(name).second);
        const int count = static_cast<int>(query->arguments.size());
        const Rows prepared(PQprepare(link.get(), name, sql, count, query->arguments.data()));
        EXPECT_STREQ(PQerrorMessage(link.get()), "");
        PGresult* described = PQdescribePrepared(link.get(), name);
        const Rows columns(described);
        EXPECT_EQ(PQnparams(described), count);
        const auto shape = check_columns(columns, query->columns);
        EXPECT_TRUE(shape) << shape.error().message;
    }
    EXPECT_TRUE(names.contains("trace_add")) << "the broker's statements are linked";
}

TEST_F(Queries, ValuesSurviveARoundTripAsColumnsAndAsArrays) {
    const std::string bytes("\0\xff", 2);
    const Uuid id{{1, 2, 3}};
    const std::vector<Sent> sent{
        {true, -7, Offset{1LL << 40}, -0.5, "é", bytes, Text("[1]"), id, WallTime(1us), 3ms, ""},
        {false, 0, Offset{-1}, {}, "", {}, Text("{}"), {}, WallTime::max(), -1ms, {}}};
    const std::vector<Received> expected{
        {true, -7, Offset{1LL << 40}, -0.5, "é", bytes, "[1]", id, WallTime(1us), 3ms, ""},
        {false, 0, Offset{-1}, {}, "", "", "{}", {}, WallTime::max(), -1ms, {}}};
    EXPECT_EQ(run(kRow(sent[0])), expected[0]);
    EXPECT_EQ(run(kRow(sent[1])), expected[1]);
    EXPECT_EQ(run(kRows(sent)), expected);
    EXPECT_TRUE(run(kRows({}))->empty());
}

TEST_F(Queries, ExtremeValuesAndEveryByteSurvive) {
    std::string bytes(1 << 20, '\0');
    std::iota(bytes.begin(), bytes.end(), '\0');
    const Sent sent{true,
                    INT32_MIN,
                    Offset{INT64_MIN},
                    {},
                    "",
                    bytes,
                    Text("9007199254740993"),
                    {},
                    WallTime::min(),
                    std::chrono::milliseconds::max(),
                    {}};
    const Received expected{true,
                            INT32_MIN,
                            Offset{INT64_MIN},
                            {},
                            "",
                            bytes,
                            "9007199254740993",
                            {},
                            WallTime::min(),
                            std::chrono::milliseconds::max(),
                            {}};
    EXPECT_TRUE(run(kRow(sent)) == expected);
}

TEST_F(Queries, ANulInTextOrJsonIsAnInvalidArgument) {
    Sent sent{.offset = Offset{0}, .text = Text("a\0b", 3), .json = Text("1")};
    EXPECT_EQ(run(kRow(sent)).error().code, Errc::invalid_argument);
    sent.text = "a";
    sent.json = Text(R"("\u0000")");
    EXPECT_EQ(run(kRow(sent)).error().code, Errc::invalid_argument);
}

TEST_F(Queries, ArraysMayHoldNullsOrBeNull) {
    const auto lists = run(kLists({-1, std::nullopt}));
    EXPECT_THAT(lists->numbers, testing::ElementsAre(-1, std::nullopt));
    EXPECT_TRUE(lists->none.empty());
}

TEST_F(Queries, AnOptionalResultIsEmptyForNoRowAndForNull) {
    EXPECT_EQ(run(kMaybe(true, 5)).value(), 5);
    EXPECT_EQ(run(kMaybe(true, std::nullopt)).value(), std::nullopt);
    EXPECT_EQ(run(kMaybe(false, 5)).value(), std::nullopt);
}

TEST_F(Queries, AResultOfAnotherShapeIsAnError) {
    EXPECT_EQ(error_for("select 1::int2"), "");
    EXPECT_THAT(error_for("select 'a'::text"), HasSubstr("unexpected type"));
    EXPECT_THAT(error_for("select 1, 2"), HasSubstr("2 columns"));
    EXPECT_THAT(error_for("select null::int"), HasSubstr("is NULL"));
    EXPECT_THAT(error_for("select 1 where false"), HasSubstr("exactly one row"));
}

} // namespace
} // namespace queen::store
