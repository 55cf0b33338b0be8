#include "broker/candidates/reseed_pages.hpp"
#include "core/broker/pop/pop_fixture.hpp"
#include "support/started.hpp"

namespace queen::broker {
namespace {

class ReseedPages : public PopFixture {
protected:
    ReseedQuery query() const { return {std::string(kDefaultTenant), queue_, "g"}; }
    ReseedPage page(ReseedQuery wanted) {
        const test::Started read(read_(std::move(wanted)));
        run();
        return read.result().value();
    }

    const ReadReseedPage read_ = reseed_page_reader(database_, workers_, clock_, 30s);
};

TEST_F(ReseedPages, ThePagesOfOneTaskShareAStatement) {
    push("a");
    auto absent = query();
    absent.queue = "absent";
    const test::Started first(read_(absent)), second(read_(query()));
    run();
    EXPECT_EQ(database_.submitted("reseed_page"), 1u);
    EXPECT_FALSE(first.result()->queue_id.known());
    EXPECT_EQ(second.result()->names, Names{"a"});
}

TEST_F(ReseedPages, AScanNamesEachPendingPartitionOnce) {
    for (const char* name : {"a", "b", "c", "d", "consumed"}) {
        push(name);
    }
    auto consume = pinned(request(), "consumed");
    consume.auto_ack = true;
    pop(consume);
    for (const auto window : {0ms, 600'000ms}) {
        auto wanted = query();
        wanted.window = window;
        wanted.partitions = 2;
        Names names;
        do {
            const ReseedPage read = page(wanted);
            EXPECT_EQ(read.ids.size(), read.names.size());
            names.insert(names.end(), read.names.begin(), read.names.end());
            wanted.after = read.next;
        } while (wanted.after.partition_id.known());
        EXPECT_THAT(names, testing::UnorderedElementsAre("a", "b", "c", "d"));
    }
}

TEST_F(ReseedPages, AnEmptyPageStillHasTheSettings) {
    configure(R"({"delayedProcessing":3,"windowBuffer":2})");
    const ReseedPage read = page(query());
    EXPECT_TRUE(read.queue_id.known());
    EXPECT_EQ(read.delay, 3s);
    EXPECT_EQ(read.window, 2s);
}

} // namespace
} // namespace queen::broker
