// A source that works for a while and then fails in the configured way.
#include <queen/plugin/entry.hpp>

#include <csignal>
#include <cstdlib>

namespace {

using namespace queen::plugin;

constexpr queen_option kOptions[] = {
    text("then", {}, "stall, throw, exit or die."),
    duration("after", {.fallback = "60s"}, "How long it works."),
};

class Faulty final : public CandidateSource {
public:
    explicit Faulty(Host& host)
        : clock_(host.clock()), then_(host.string("then")),
          fails_at_(clock_.now() + host.duration("after")) {}

    Readiness peek(const Scope&) override { return {ReadyState::ask_store}; }
    Selection take(const Take&, Names&) override {
        if (clock_.now() < fails_at_) {
            return {Pick::scan};
        }
        if (then_ == "throw") {
            throw std::runtime_error("take");
        }
        if (then_ == "exit") {
            std::_Exit(0);
        }
        if (then_ == "die") {
            std::raise(SIGKILL);
        }
        return {};
    }
    void settle(const Scope&, std::unique_ptr<Cookie>, std::span<const Verdict>) override {}

private:
    const queen::Clock& clock_;
    const std::string then_;
    const queen::SteadyTime fails_at_;
};

std::unique_ptr<CandidateSource> make(Host& host) {
    return std::make_unique<Faulty>(host);
}

} // namespace

QUEEN_PLUGIN("test.faulty", "1.0.0", kOptions, QUEEN_CANDIDATES, candidates<make>)
