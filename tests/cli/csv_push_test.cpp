#include "cli/json_text.hpp"
#include "command_line.hpp"
#include "scripted_server.hpp"

#include <gmock/gmock.h>

namespace queen::ctl::testing {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

class CsvPush : public ::testing::Test {
protected:
    /// Returns one member of each pushed item.
    std::vector<std::string> push(const std::string& input,
                                  std::vector<std::string> flags = {"--format", "csv"},
                                  const char* member = "payload") {
        const ScriptedServer server([](const Seen& seen) { return all_messages(seen); });
        flags.insert(flags.begin(), {"push", "q", "--url", server.url()});
        outcome = command_line(flags, input);
        std::vector<std::string> values;
        for (const Seen& seen : server.seen()) {
            const auto body = json::Document::parse(seen.body).value();
            for (std::size_t i = 0; i < body.root()["items"].size(); ++i) {
                values.push_back(to_plain(body.root()["items"].at(i)[member]));
            }
        }
        return values;
    }

    Outcome outcome;
};

TEST_F(CsvPush, EachRowBecomesAnObjectOfStrings) {
    EXPECT_THAT(push("id,note\n007,\"two\n\nlines, \"\"quoted\"\"\"\n8,5\" disk\n9,"),
                ElementsAre(R"({"id":"007","note":"two\n\nlines, \"quoted\""})",
                            R"({"id":"8","note":"5\" disk"})", R"({"id":"9","note":""})"));
    EXPECT_EQ(outcome.exit, Exit::ok);
    EXPECT_EQ(outcome.err, "");
}

TEST_F(CsvPush, FilesAsPeopleSaveThemReadAlike) {
    for (const char* input : {"\xef\xbb\xbf"
                              "a,b\r\n1,x y\r\n",
                              "a;b\n1;x y\n", "a\tb\n1\tx y\n", "a|b\n1|x y", "sep=;\na;b\n1;x y\n",
                              "\n,,\na,b,\n\n1,x y,\n,,\n", "a , b\n 1 , \"x y\" \n",
                              "\"a\",\"b\"\r\"1\",\"x y\"\r", "a,b\n1,x y\na,b\n"}) {
        EXPECT_THAT(push(input), ElementsAre(R"({"a":"1","b":"x y"})")) << input;
        EXPECT_EQ(outcome.exit, Exit::ok) << outcome.err;
    }
    EXPECT_THAT(push("a:b,c\n1:2,3\n", {"--format", "csv", "--delimiter", ":"}),
                ElementsAre(R"({"a":"1","b,c":"2,3"})"));
    EXPECT_THAT(push("a\tb\tc\n\t\t3\n"), ElementsAre(R"({"a":"","b":"","c":"3"})"));
}

TEST_F(CsvPush, ColumnsAndLineNumbersNameTheMessages) {
    const std::string input = "customer.id,note\nc1,\"a\nb\"\nc2,c\n";
    EXPECT_THAT(push(input, {"--format", "csv", "--partition-field", "customer.id"}, "partition"),
                ElementsAre("c1", "c2"));
    EXPECT_THAT(
        push(input, {"--format", "csv", "--txn-line", "--txn-prefix", "f:"}, "transactionId"),
        ElementsAre("f:2", "f:4"));
}

TEST_F(CsvPush, ATitleAboveTheHeaderStopsThePushUntilItIsSkipped) {
    for (const std::string title : {"Orders\n", "Orders,,\n", "Orders,of,May\n"}) {
        EXPECT_THAT(push(title + "a,b\n1,2\n"), IsEmpty());
        EXPECT_EQ(outcome.exit, Exit::usage);
        EXPECT_THAT(outcome.err, HasSubstr("--skip-lines"));
        EXPECT_THAT(push(title + "a,b\n1,2\n", {"--format", "csv", "--skip-lines", "1"}),
                    ElementsAre(R"({"a":"1","b":"2"})"));
    }
    EXPECT_THAT(push("Orders\nMay\na,b\n1,2\n"), IsEmpty());
    EXPECT_THAT(push("a\n1\n", {"--format", "csv", "--delimiter", ","}),
                ElementsAre(R"({"a":"1"})"));
    EXPECT_THAT(push("a,a\n1,2\n"), IsEmpty());
    EXPECT_THAT(outcome.err, HasSubstr("two columns named \"a\""));
}

TEST_F(CsvPush, ABadRowFailsAloneAndNamesItsLine) {
    EXPECT_THAT(push("a,b\n1,2\n3\n4,5,6\n\"7\"x,8\n10,11\n"),
                ElementsAre(R"({"a":"1","b":"2"})", R"({"a":"10","b":"11"})"));
    EXPECT_EQ(outcome.exit, Exit::failed);
    for (const char* text : {"3: has 1 fields", "4: has 3 fields", "5: has a misplaced quote"}) {
        EXPECT_THAT(outcome.err, HasSubstr(text));
    }
}

TEST_F(CsvPush, AFileInAnotherEncodingIsPushedWholeOrNotAtAll) {
    const std::string file = "a,b\n1,2\n\xe9,3\n";
    EXPECT_THAT(push(file), IsEmpty());
    EXPECT_EQ(outcome.exit, Exit::usage);
    EXPECT_THAT(outcome.err, HasSubstr("line 3 is not UTF-8"));
    EXPECT_THAT(push(file, {"--format", "csv", "--encoding", "windows-1252"}),
                ElementsAre(R"({"a":"1","b":"2"})", R"({"a":"é","b":"3"})"));
}

TEST_F(CsvPush, AnUnclosedQuoteStopsThePushAfterTheRowsBeforeIt) {
    for (const char* rest : {"5,6\n", "5,\"six\"\n"}) {
        EXPECT_THAT(push(std::string("a,b\n1,2\n3,\"4\n") + rest),
                    ElementsAre(R"({"a":"1","b":"2"})"));
        EXPECT_EQ(outcome.exit, Exit::usage);
        EXPECT_THAT(outcome.err, HasSubstr("stopped at line 3"));
    }
}

TEST_F(CsvPush, CsvReadAsLinesSendsNothingAndNamesTheFormat) {
    EXPECT_THAT(push("id;name\n1;Ada\n", {}), IsEmpty());
    EXPECT_EQ(outcome.exit, Exit::failed);
    EXPECT_THAT(outcome.err, HasSubstr("--format csv"));
}

TEST_F(CsvPush, FlagsThatWouldHaveNoEffectAreRejected) {
    using Flags = std::vector<std::string>;
    for (const Flags& flags :
         {Flags{"--delimiter", ";"}, Flags{"--format", "csv", "--raw"}, Flags{"--format", "xml"},
          Flags{"--format", "csv", "--delimiter", ";;"}}) {
        EXPECT_THAT(push("a\n1\n", flags), IsEmpty());
        EXPECT_EQ(outcome.exit, Exit::usage);
    }
}

} // namespace
} // namespace queen::ctl::testing
