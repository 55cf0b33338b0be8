// pluginhost/isolation/child_calls.hpp - makes the broker's calls in the child process. They pass
// through the adapter and the guard, as they do for a source inside the broker.
#pragma once
#include "model/key_weights.hpp"
#include "pluginhost/candidate_adapter.hpp"
#include "pluginhost/isolation/child_host.hpp"

#include <map>

namespace queen::pluginhost::isolation {

void reply(const auto&... values) {
    std::string bytes;
    Writer(bytes).message(Kind::reply, values...);
    send_all(kCallsDescriptor, bytes);
}

class ChildCalls {
public:
    ChildCalls(const std::shared_ptr<CandidateInstance>& instance, ChildHost& host)
        : guard_(instance->guard()), source_(instance), host_(host) {}

    plugin::CandidateSource& source() noexcept { return source_; }
    /// @errors throws ProtocolError
    void serve(Reader& call);

private:
    struct Scan {
        plugin::Ticket ticket;
        bool is_wanted = true; ///< pages still arrive after the source has had enough
    };

    /// Reads the arguments of a function, and calls it.
    template <class... Arguments>
    auto forward(Reader& call, auto function) {
        return std::apply(std::bind_front(function, &source_), call.all<Arguments...>());
    }
    void take(Reader& call);
    void settle(Reader& call);
    void store_weights(Reader& call);
    void reseed_page(Reader& call);
    void reseed_done(Reader& call);
    void stats();

    Guard& guard_;
    CandidateAdapter source_;
    ChildHost& host_;
    std::unordered_map<std::uint64_t, std::unique_ptr<plugin::Cookie>> cookies_; ///< by take
    std::map<std::uint64_t, Scan> scans_;
    std::map<std::uint64_t, KeyWeights> weights_; ///< by version
};

} // namespace queen::pluginhost::isolation
