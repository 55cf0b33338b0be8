// Polls the queues that match a namespace and task. The database lists those that have messages,
// and each of them is then polled through its candidate source until the batch is full.
#include "broker/pop/poll.hpp"

namespace queen::broker {
namespace {

class DiscoveryPoll final : public Poll {
public:
    using Poll::Poll;

private:
    void run(bool again) override {
        choose_size({}, false);
        queues_ = std::exchange(state_->unpolled_queues, {});
        if (!queues_.empty()) {
            poll_next_queue();
        } else if (again && context_.options.pending_gate) {
            if_pending([this] { list_queues(); });
        } else {
            list_queues();
        }
    }

    void list_queues() {
        auto args = claim_args();
        args.scan = PopArgs::Scan::queues;
        context_.store.pop_discover(store_deadline(), std::move(args), request_.ns, request_.task,
                                    on_claim([this](PopResult& result) {
                                        queues_ = std::move(result.pending_queues);
                                        poll_next_queue();
                                    }));
    }

    void poll_next_queue() {
        if (batch_is_full() || queues_.empty()) {
            end({});
            return;
        }
        auto request = request_;
        request.shape = PopRequest::Shape::wildcard;
        request.queue = std::move(queues_.back());
        request.batch = size_.batch;
        request.partitions = size_.partitions;
        request.autopilot.reset();
        request.wait = false;
        queues_.pop_back();

        auto part = std::make_shared<PopState>(context_, std::move(request), state_->lease_id);
        part->max_bytes = state_->byte_limit();
        part->memory.emplace(); // the whole pop holds the reservation
        part->loading_until = state_->loading_until;
        make_pending_queue_poll(part, [this, self = shared_from_this(), part](LookOutcome outcome) {
            polled(*part, std::move(outcome));
        })->start(false);
    }

    void polled(PopState& part, LookOutcome outcome) {
        for (auto& partition : part.batch.partitions) {
            partition.queue = part.request.queue;
            add_to_batch(std::move(partition));
        }
        state_->loading_until = part.loading_until;
        if (outcome.error) {
            fail(*outcome.error);
        } else if (outcome.hold_until || outcome.over) {
            queues_.push_back(part.request.queue);
            state_->unpolled_queues = std::move(queues_);
            state_->batch.paused = outcome.over && state_->batch.partitions.empty();
            end(std::move(outcome));
        } else {
            poll_next_queue();
        }
    }

    std::vector<std::string> queues_; ///< not polled yet
};

} // namespace

std::shared_ptr<Poll> make_discovery_poll(std::shared_ptr<PopState> state, Poll::End end) {
    return std::make_shared<DiscoveryPoll>(std::move(state), std::move(end));
}

} // namespace queen::broker
