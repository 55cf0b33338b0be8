#pragma once
#include <queen/plugin/ranked_source.hpp>

#include <list>
#include <mutex>
#include <string>
#include <unordered_map>

namespace queen::sticky {

/// The options as configured; plugin.cpp describes them.
struct Options {
    Nanoseconds consumer_timeout = std::chrono::seconds(5);
    std::size_t max_assignments = 250'000;
    plugin::RankedOptions timing{};
};

/// Reserves each partition for the consumer that last received messages from it.
/// Locks: `mutex_` is a leaf.
class Sticky final : public plugin::WithholdingSource {
public:
    Sticky(const Options& options, plugin::CandidateHost& host, const Clock& clock)
        : WithholdingSource(host, clock, options.timing), options_(options) {}

    std::string reserved_for(const plugin::Scope& scope, std::string_view partition) const override;
    Nanoseconds consumer_timeout() const noexcept override { return options_.consumer_timeout; }
    void delivered(const plugin::Scope& scope, std::string_view partition,
                   std::string_view consumer) override;
    void stats(plugin::Stats& out) override;

private:
    /// A hash of the scope and the partition. A collision only moves a partition.
    using Key = std::size_t;
    struct Assignment {
        Key key;
        std::string consumer;
    };
    static Key key_of(const plugin::Scope& scope, std::string_view partition);

    const Options options_;
    mutable std::mutex mutex_;
    std::list<Assignment> by_use_; ///< the latest delivery first
    std::unordered_map<Key, std::list<Assignment>::iterator> by_key_;
    std::uint64_t kept_ = 0;
    std::uint64_t moved_ = 0;
};

} // namespace queen::sticky
