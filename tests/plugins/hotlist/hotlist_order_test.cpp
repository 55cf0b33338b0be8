// How many candidates a pop gets, and where the unused ones return.
#include "hotlist_fixture.hpp"

#include <utility>

namespace queen::hotlist {
namespace {

using HotListOrder = HotListFixture;

TEST_F(HotListOrder, CandidatesThatAClaimDidNotReachKeepTheirPlace) {
    warm();
    Names all;
    for (int i = 10; i < 50; ++i) {
        mark({all.emplace_back("p" + std::to_string(i))});
    }
    const auto serve_first = [&](Taken taken) {
        const auto first = taken.offered.front();
        std::erase(all, first.partition);
        settle(std::move(taken), {{.token = first.token,
                                   .partition = first.partition,
                                   .kind = plugin::VerdictKind::empty}});
    };
    Taken older = take(), younger = take();
    serve_first(std::move(older));
    serve_first(std::move(younger));
    EXPECT_EQ(take(kA, 1'000'000, 256).names, all);
}

TEST_F(HotListOrder, OnlyALaterRoundGetsManySpareCandidates) {
    warm();
    for (int i = 0; i < 200; ++i) {
        mark({"p" + std::to_string(i)});
    }
    for (const auto& [round, expected] : {std::pair{0U, 20U}, {1U, 80U}}) {
        plugin::NameList names(80);
        const auto selection = list->take({kA, round, 10, 1000, 80}, names);
        EXPECT_EQ(names.entries().size(), expected);
    }
}

TEST_F(HotListOrder, CandidatesOfAFailedClaimGoToTheEnd) {
    warm();
    mark({"p1"});
    Taken taken = take();
    mark({"p2"});
    settle(std::move(taken));
    EXPECT_EQ(take().names, (Names{"p2", "p1"}));
}

} // namespace
} // namespace queen::hotlist
