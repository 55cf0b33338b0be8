#pragma once
#include "broker/candidates/sources.hpp"
#include "broker/claims/claim_result.hpp"

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

namespace queen::broker {

/// The candidates that a source selected for one round of a pop, held until their verdicts are
/// known. If it is destroyed before the verdicts are reported, it reports requeue for every
/// candidate, so that no slot of the source stays in flight forever.
class HeldSelection {
public:
    /// Asks `source`; keeps it alive until the settle.
    HeldSelection(SourcePtr source, const plugin::Take& take);
    ~HeldSelection();
    HeldSelection(const HeldSelection&) = delete;
    HeldSelection& operator=(const HeldSelection&) = delete;

    plugin::Pick pick() const noexcept { return selection_.pick; }
    bool loading() const noexcept { return selection_.loading; }
    /// The source's limit on the messages of the claim; 0 for none.
    std::uint64_t max_messages() const noexcept { return selection_.max_messages; }
    const std::vector<std::string>& names() const noexcept { return names_; }
    /// One for each name; empty if the source gave none.
    const std::vector<std::int32_t>& counts() const noexcept { return counts_; }
    bool overrides_priorities() const noexcept {
        return selection_.overrides_priorities && !counts_.empty();
    }
    bool paused() const noexcept { return selection_.paused; }
    bool keeps_counts() const noexcept { return selection_.keeps_counts; }
    bool uses_weights() const noexcept { return selection_.uses_weights; }
    /// The windowBuffer that every name has waited for in memory; nullopt: the store has to.
    std::optional<Nanoseconds> window_held() const noexcept {
        return selection_.holds_window ? std::optional(selection_.window) : std::nullopt;
    }

    /// Gives the verdicts of a claim back, once. `asked`: when the store was; times left count from
    /// there, so that a slow statement does not make a lease look longer than it is.
    void settle(const ClaimResult& result, bool auto_ack, SteadyTime asked);

private:
    class Collector;
    void settle_with(std::span<const plugin::Verdict> verdicts);

    SourcePtr source_;
    std::string key_, tenant_, queue_, group_;
    std::vector<std::string> names_;
    std::vector<std::uint64_t> tokens_;
    std::vector<std::int32_t> counts_;
    plugin::Selection selection_;
    bool settled_ = false;
};

} // namespace queen::broker
