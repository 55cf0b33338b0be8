#include "broker/push/push.hpp"

#include "broker/push/group_commit.hpp"

#include <utility>

namespace queen::broker {

Push::Push(Store& store, Announcer& announcer, const Clock& clock, Options options,
           DedupCache* dedup)
    : store_(store), clock_(clock), wait_(options.wait),
      activity_(metrics::Activity::or_own(options.activity, clock)),
      commits_(std::make_unique<GroupCommit>(store, announcer, clock, std::move(options), dedup)) {}

Push::~Push() = default;

void Push::push(PushRequest request, std::function<void(std::vector<PushItemResult>)> done) {
    if (request.items.empty()) {
        done({});
        return;
    }
    activity_->push.requests.add();
    commits_->add(std::make_shared<PushJob>(PushJob::Context{store_, clock_, wait_, *activity_},
                                            std::move(request), ids_, std::move(done)));
}

Permits::Stats Push::permits() const {
    return commits_->permits();
}

} // namespace queen::broker
