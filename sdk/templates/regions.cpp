// Runs the jobs of a key such as "eu/acme" on the workers that have --label region=eu. A job that
// has waited for `wait` goes to any worker. Keys share the workers' time, as with fairshare.
#include <queen/plugin/ranked_source.hpp>

namespace {
using namespace queen::plugin;

constexpr queen_option kOptions[] = {
    duration("wait", {.fallback = "2s", .min = std::chrono::milliseconds(1)},
             "How long a job waits for a worker in its region.")};

class Regions : public WithholdingSource {
public:
    explicit Regions(Host& host)
        : WithholdingSource(host, host.clock()), wait_(host.duration("wait")) {}

    std::string reserved_for(const Scope& /*scope*/, std::string_view key) const override {
        const auto end = key.find('/');
        return end == std::string_view::npos ? ""
                                             : workers_with_label("region", key.substr(0, end));
    }
    queen::Nanoseconds reservation_wait() const noexcept override { return wait_; }

    Share share(const Scope& /*scope*/, std::string_view key) const override {
        return {std::string(key)};
    }
    bool shares_time() const noexcept override { return true; }
    bool uses_key_weights() const noexcept override { return true; }

private:
    const queen::Nanoseconds wait_;
};
} // namespace

QUEEN_RANKED_PLUGIN("com.example.regions", "1.0.0", kOptions, Regions)
