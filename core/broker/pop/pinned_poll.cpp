// Polls the partition that the client names. No candidate source is involved.
#include "broker/pop/poll.hpp"

namespace queen::broker {
namespace {

class PinnedPoll final : public Poll {
public:
    using Poll::Poll;

private:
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
        } else if (request_.wait &&
                   context_.configs.min_pop_wait(state_->key) > Nanoseconds::zero()) {
            if_pending(claim_after_wait);
        } else if (again && context_.options.pending_gate) {
            if_pending([this] { claim(); });
        } else {
            claim();
        }
    }

    void claim() {
        context_.store.pop_specific(store_deadline(), claim_args(), request_.partition,
                                    on_claim([this](PopResult& result) { claimed(result); }));
    }

    void claimed(PopResult& result) {
        const bool partition_missing =
            !result.states.empty() && !result.states.front().partition_id.known();
        if (!result.partitions.empty()) {
            // A group holds one lease per partition, so only auto-ack leaves work for others there.
            deliver(result, request_.auto_ack && !result.partitions.front().drained);
        } else if (partition_missing && !result.seeded && wants_only_new_messages()) {
            // Every message that this partition will ever have is new to the group.
            subscribe("all", [this] { end({}); });
        } else {
            end({});
        }
    }
};

} // namespace

std::shared_ptr<Poll> make_pinned_poll(std::shared_ptr<PopState> state, Poll::End end) {
    return std::make_shared<PinnedPoll>(std::move(state), std::move(end));
}

} // namespace queen::broker
