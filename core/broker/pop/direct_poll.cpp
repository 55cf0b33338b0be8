// Polls that use no candidate source: the client names the partition, or the database scans the
// queues that match a namespace and task.
#include "broker/pop/poll.hpp"

namespace queen::broker {
namespace {

class DirectPoll final : public Poll {
public:
    using Poll::Poll;

private:
    bool pinned() const { return request_.shape == PopRequest::Shape::pinned; }

    void run(bool again) override {
        choose_size({}, false);
        // Nothing counts the pending messages here, so minPopWaitTime is waited out in full.
        const auto claim_after_wait = [this] {
            if (!hold_for_fuller_batch(std::nullopt)) {
                claim();
            }
        };
        if (state_->fill.waits()) {
            claim_after_wait();
        } else if (pinned() && request_.wait &&
                   context_.configs.min_pop_wait(state_->key) > Nanoseconds::zero()) {
            if_pending(claim_after_wait);
        } else if (again && context_.options.pending_gate) {
            if_pending([this] { claim(); });
        } else {
            claim();
        }
    }

    void claim() {
        auto done = on_claim([this](PopResult& result) { claimed(result); });
        if (pinned()) {
            context_.store.pop_specific(store_deadline(), claim_args(), request_.partition,
                                        std::move(done));
        } else {
            context_.store.pop_discover(store_deadline(), claim_args(), request_.ns, request_.task,
                                        std::move(done));
        }
    }

    void claimed(PopResult& result) {
        const bool partition_missing =
            pinned() && !result.states.empty() && !result.states.front().partition_id.known();
        if (!result.partitions.empty()) {
            // A group holds one lease per partition, so only auto-ack leaves work for others there.
            deliver(result, !pinned() || (request_.auto_ack && !result.partitions.front().drained));
        } else if (partition_missing && !result.seeded && wants_only_new_messages()) {
            // Every message that this partition will ever have is new to the group.
            subscribe("all", [this] { end({}); });
        } else {
            end({});
        }
    }
};

} // namespace

std::shared_ptr<Poll> make_direct_poll(std::shared_ptr<PopState> state, Poll::End end) {
    return std::make_shared<DirectPoll>(std::move(state), std::move(end));
}

} // namespace queen::broker
