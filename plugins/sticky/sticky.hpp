#pragma once
#include <queen/plugin/last_consumers.hpp>
#include <queen/plugin/ranked_source.hpp>

#include <string>

namespace queen::sticky {

/// The options as configured; plugin.cpp describes them.
struct Options {
    Nanoseconds consumer_timeout = std::chrono::seconds(5);
    std::size_t max_assignments = 250'000;
    plugin::RankedOptions timing{};
};

/// Reserves each partition for the consumer that last received messages from it.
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
    const Options options_;
    plugin::LastConsumers consumers_{options_.max_assignments};
};

} // namespace queen::sticky
