#include "harness/temp_directory.hpp"
#include "settings/secrets.hpp"
#include "settings/settings.hpp"

#include <gmock/gmock.h>

#include <fstream>

namespace queen::settings {
namespace {

using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Not;

const Environment kEnvironment{{"HOME", "/"}};

std::string save_as(std::string_view ascii, std::string bom, std::string_view newline, bool wide) {
    for (const char& c : ascii) {
        for (const char unit : c == '\n' ? newline : std::string_view(&c, 1)) {
            bom.append(wide ? 1 : 0, '\0').push_back(unit);
        }
    }
    return bom;
}

TEST(Secrets, ConfigurationAndSecretFilesMayHaveAnyEncodingAndLineEnding) {
    const test::TempDirectory folder;
    const std::string secret(40, 's');
    for (const std::string bom : {"", "\uFEFF", "\xfe\xff"}) {
        for (const char* newline : {"\n", "\r\n", "\r"}) {
            const auto write = [&](const std::string& name, const std::string& text) {
                std::ofstream(folder.path() + name) << save_as(text, bom, newline, bom.size() == 2);
            };
            write("/secret", secret + "\n");
            write("/url", "host=db\n");
            write("/config", "# prod\nauth:\n  enabled: true\n  secret: file:secret\n"
                             "database: file:url\n");
            const auto loaded = load(folder.path() + "/config", kEnvironment, {});
            ASSERT_TRUE(loaded) << loaded.error().front();
            EXPECT_TRUE(loaded->settings.auth.enabled);
            EXPECT_EQ(loaded->settings.auth.secret, secret);
            EXPECT_EQ(loaded->settings.database.url, "host=db");
        }
    }
}

TEST(Secrets, AnInvisibleCharacterCannotHideOptions) {
    for (const std::string& hidden :
         std::vector<std::string>{"\u2028", "\u2029", "\xc2\x85", "\x04"}) {
        const auto loaded =
            load_text("f", "\n# prod" + hidden + "auth: {enabled: true}", kEnvironment, {});
        ASSERT_FALSE(loaded);
        EXPECT_THAT(loaded.error(), ElementsAre(HasSubstr("f:2: contains the character U+")));
    }
    const auto loaded =
        load_text("f", std::string("# prod") + '\0' + "auth: {enabled: true}", kEnvironment, {});
    ASSERT_FALSE(loaded);
    EXPECT_THAT(loaded.error(), ElementsAre(HasSubstr("f: has a zero byte")));
}

TEST(Secrets, AnUnescapedPasswordIsRejectedWithoutBeingShown) {
    for (const std::string password : {"Win/ter", "12/Win", "Win@ter", "a@Win/ter", "/Win"}) {
        const auto loaded =
            load_text("f", "database: postgresql://u:" + password + "@db/x", kEnvironment, {});
        ASSERT_FALSE(loaded) << password;
        EXPECT_THAT(loaded.error(),
                    ElementsAre(AllOf(HasSubstr("percent-encode"), Not(HasSubstr("Win")))));
    }
    for (const char* valid : {"postgres://u:Win%2Fter@db/x", "postgres://db:5432/x?user=u@azure",
                              "postgres://[::1]/a@b", "postgres://u@@socket/x", "password=a/b@c"}) {
        EXPECT_TRUE(check_uri_password(valid)) << valid;
    }
}

} // namespace
} // namespace queen::settings
