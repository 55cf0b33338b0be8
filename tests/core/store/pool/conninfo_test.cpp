#include "store/pool/conninfo.hpp"

#include <gmock/gmock.h>

namespace queen::store {
namespace {

using testing::HasSubstr;
using testing::Not;

TEST(Conninfo, AddsWhatFindsAHalfOpenLink) {
    const auto conninfo = complete_conninfo("postgresql://queen@db.example/app");
    ASSERT_TRUE(conninfo);
    for (const char* part :
         {"host='db.example'", "user='queen'", "dbname='app'", "application_name='queend'",
          "keepalives='1'", "keepalives_idle='10'", "keepalives_interval='5'",
          "keepalives_count='3'", "tcp_user_timeout='20000'", "connect_timeout='5'"}) {
        EXPECT_THAT(*conninfo, HasSubstr(part));
    }
}

TEST(Conninfo, WhatTheOperatorSetWins) {
    const auto conninfo =
        complete_conninfo("postgresql://h/d?keepalives_idle=60&application_name=mine");
    ASSERT_TRUE(conninfo);
    EXPECT_THAT(*conninfo, HasSubstr("keepalives_idle='60'"));
    EXPECT_THAT(*conninfo, HasSubstr("application_name='mine'"));
    EXPECT_THAT(*conninfo, Not(HasSubstr("queend")));
}

TEST(Conninfo, KeepsSeveralHostsAndOddPasswords) {
    const auto conninfo = complete_conninfo(
        R"(host=a,b port=1,2 target_session_attrs=read-write password='p\'w \\ x')");
    ASSERT_TRUE(conninfo);
    EXPECT_THAT(*conninfo, HasSubstr("host='a,b'"));
    EXPECT_THAT(*conninfo, HasSubstr("port='1,2'"));
    EXPECT_THAT(*conninfo, HasSubstr("target_session_attrs='read-write'"));
    EXPECT_THAT(*conninfo, HasSubstr(R"(password='p\'w \\ x')"));
    const auto again = complete_conninfo(*conninfo);
    EXPECT_EQ(*again, *conninfo) << "what it wrote is read the same";
}

TEST(Conninfo, AHostListLooksForThePrimaryByDefault) {
    EXPECT_THAT(*complete_conninfo("host=a,b"), HasSubstr("target_session_attrs='read-write'"));
    EXPECT_THAT(*complete_conninfo("host=a,b target_session_attrs=any"), Not(HasSubstr("write")));
    EXPECT_THAT(*complete_conninfo("host=a"), Not(HasSubstr("target_session_attrs")));
}

TEST(Conninfo, RotatingAHostListKeepsEachPortWithItsHost) {
    const auto rotated = [](const char* conninfo) {
        return describe_conninfo(with_host_first(conninfo, "b", "2"));
    };
    EXPECT_EQ(rotated("host=a,b,c port=1,2,3"), "host=b,c,a port=2,3,1");
    EXPECT_EQ(rotated("host=b,b port=1,2"), "host=b,b port=2,1");
    EXPECT_EQ(rotated("host=a,b port=2"), "host=b,a port=2");
    EXPECT_EQ(rotated("host=a,c"), "host=a,c");
}

TEST(Conninfo, NeverShowsAPassword) {
    const auto conninfo = complete_conninfo("postgresql://queen:secret@h:6000/d");
    ASSERT_TRUE(conninfo);
    EXPECT_EQ(describe_conninfo(*conninfo), "user=queen dbname=d host=h port=6000");
}

TEST(Conninfo, RefusesWhatLibpqCannotRead) {
    const auto conninfo = complete_conninfo("host=a nonsense=1");
    ASSERT_FALSE(conninfo);
    EXPECT_EQ(conninfo.error().code, Errc::invalid_argument);
    EXPECT_THAT(conninfo.error().message, HasSubstr("nonsense"));
}

TEST(Conninfo, APlanHasOneAttemptForEachHost) {
    const auto plan = [](const std::string& url) {
        return plan_connection(*complete_conninfo(url));
    };
    const auto two = plan("host=a,b hostaddr=127.0.0.1,127.0.0.2 port=7");
    EXPECT_EQ(two.target, ConnectionPlan::Target::read_write);
    ASSERT_EQ(two.conninfos.size(), 2u);
    EXPECT_EQ(describe_conninfo(two.conninfos[1]), "host=b hostaddr=127.0.0.2 port=7");
    EXPECT_THAT(two.conninfos[1], HasSubstr("target_session_attrs='any'"));
    EXPECT_EQ(plan("host=a,b port=1,2").conninfos[1], plan("host=b,a port=2,1").conninfos[0]);
    EXPECT_EQ(plan("host=a target_session_attrs=primary").target, ConnectionPlan::Target::primary);
}

TEST(Conninfo, APlanLeavesOtherChoicesToLibpq) {
    for (const char* conninfo : {"host=a", "host=a,b target_session_attrs=standby",
                                 "service=s target_session_attrs=primary",
                                 "host=a,b port=1,2,3 target_session_attrs=primary"}) {
        const auto plan = plan_connection(conninfo);
        EXPECT_THAT(plan.conninfos, testing::ElementsAre(conninfo));
        EXPECT_EQ(plan.target, ConnectionPlan::Target::any);
    }
}

} // namespace
} // namespace queen::store
