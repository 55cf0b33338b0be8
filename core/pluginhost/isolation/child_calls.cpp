#include "pluginhost/isolation/child_calls.hpp"

namespace queen::pluginhost::isolation {
namespace {

using plugin::Queue;
using plugin::Scope;
using std::string_view;
using std::vector;

/// Collects what a source passes to its host during a take.
class TakeCollector final : public plugin::Names, public plugin::Keys {
public:
    TakeCollector(Taken& taken, const KeyWeights& weights) : taken_(taken), weights_(weights) {}

    bool add(string_view partition, std::uint64_t token) override {
        taken_.offers.push_back({std::string(partition), token, std::nullopt});
        return true;
    }
    bool add_counted(string_view partition, std::uint64_t token, std::uint32_t count) override {
        taken_.offers.push_back({std::string(partition), token, count});
        return true;
    }
    std::span<const queen_weight> weights() const override { return weights_.table(); }
    void recount(const Uuid& partition_id) override {
        if (taken_.recounts.size() < kMaxRecounts) {
            taken_.recounts.push_back(partition_id);
        }
    }

private:
    Taken& taken_;
    const KeyWeights& weights_;
};

} // namespace

void ChildCalls::serve(Reader& call) {
    using Source = CandidateAdapter;
    switch (call.get<Kind>()) {
    case Kind::peek:
        return reply(forward<Scope>(call, &Source::peek));
    case Kind::take:
        return take(call);
    case Kind::withheld_until:
        return reply(forward<Scope, string_view>(call, &Source::withheld_until));
    case Kind::stats:
        return stats();
    case Kind::counters:
        return reply(guard_.counters());
    case Kind::settle:
        return settle(call);
    case Kind::mark:
        return forward<Queue, string_view, plugin::Origin, vector<plugin::Mark>>(call,
                                                                                 &Source::mark);
    case Kind::released:
        return forward<Queue, string_view, Uuid, bool>(call, &Source::released);
    case Kind::learn:
        return forward<Queue, string_view, Uuid>(call, &Source::learn);
    case Kind::forget:
        return forward<string_view, string_view, string_view>(call, &Source::forget);
    case Kind::configured:
        return forward<Queue, plugin::QueueConfig>(call, &Source::configured);
    case Kind::reseed_begun: {
        const auto [scan, ticket] = call.all<std::uint64_t, plugin::Ticket>();
        scans_.emplace(scan, Scan{ticket});
        return;
    }
    case Kind::reseed_page:
        return reseed_page(call);
    case Kind::reseed_done:
        return reseed_done(call);
    case Kind::missed:
        source_.missed();
        return;
    case Kind::prioritized:
        return forward<Queue, string_view, vector<plugin::WaitingPriority>>(call,
                                                                            &Source::prioritized);
    case Kind::running:
        return forward<Scope, vector<plugin::Running>>(call, &Source::report_running);
    case Kind::consumer_stopped:
        return forward<Queue, string_view>(call, &Source::consumer_stopped);
    case Kind::weights:
        return store_weights(call);
    case Kind::share_granted:
        return std::apply(std::bind_front(&ChildHost::grant_share, &host_),
                          call.all<Scope, string_view, double>());
    default:
        throw ProtocolError();
    }
}

void ChildCalls::take(Reader& call) {
    auto [number, wanted, has_keys] = call.all<std::uint64_t, plugin::Take, bool>();
    Taken taken;
    TakeCollector collector(taken, weights_[wanted.weights_version]);
    wanted.keys = has_keys ? &collector : nullptr;
    taken.selection = source_.take(wanted, collector);
    taken.has_cookie = taken.selection.cookie != nullptr;
    if (taken.has_cookie) {
        cookies_[number] = std::move(taken.selection.cookie);
    }
    taken.readiness = source_.peek(wanted.scope);
    reply(taken);
}

void ChildCalls::settle(Reader& call) {
    const auto [number, verdicts] = call.all<std::uint64_t, vector<plugin::Verdict>>();
    if (auto held = cookies_.extract(number)) {
        source_.settle({}, std::move(held.mapped()), verdicts); // the cookie knows its scope
    }
}

void ChildCalls::store_weights(Reader& call) {
    const auto [replaces_all, version, sent] = call.all<bool, std::uint64_t, vector<WeightRule>>();
    if (replaces_all) {
        weights_.clear();
    }
    vector<KeyWeights::Rule> rules;
    rules.reserve(sent.size());
    for (const auto& [key, is_prefix, weight] : sent) {
        rules.push_back({false, is_prefix, std::string(key), static_cast<std::int32_t>(weight)});
    }
    weights_[version] = KeyWeights(std::move(rules));
}

void ChildCalls::reseed_page(Reader& call) {
    const auto [scope, number, rows] = call.all<Scope, std::uint64_t, vector<plugin::ReseedRow>>();
    const auto scan = scans_.find(number);
    if (scan != scans_.end() && scan->second.is_wanted &&
        !source_.reseed_page(scope, scan->second.ticket, rows)) {
        scan->second.is_wanted = false;
        host_.emit(Kind::reseed_enough, number);
    }
}

void ChildCalls::reseed_done(Reader& call) {
    const auto [scope, number, complete] = call.all<Scope, std::uint64_t, bool>();
    if (const auto scan = scans_.extract(number)) {
        source_.reseed_done(scope, scan.mapped().ticket, complete && scan.mapped().is_wanted);
    }
}

void ChildCalls::stats() {
    struct Collected final : plugin::Stats {
        void add(string_view name, double value) override { all.emplace_back(name, value); }
        vector<std::pair<std::string, double>> all;
    } collected;
    source_.stats(collected);
    reply(collected.all);
}

} // namespace queen::pluginhost::isolation
