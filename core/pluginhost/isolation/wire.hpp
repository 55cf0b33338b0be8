// pluginhost/isolation/wire.hpp - the messages between the broker and the process of an isolated
// source. Both run the same executable, so a message is its length, its kind and its raw fields.
#pragma once
#include "pluginhost/guard.hpp"
#include "pluginhost/options.hpp"

#include <queen/plugin/candidates.hpp>

#include <concepts>
#include <cstring>
#include <optional>
#include <ranges>
#include <stdexcept>
#include <string>
#include <tuple>
#include <vector>

namespace queen::pluginhost::isolation {

/// The descriptors that a child inherits.
inline constexpr int kCallsDescriptor = 3;   ///< all calls in their order, and the replies
inline constexpr int kEventsDescriptor = 4;  ///< the source's calls of its host
inline constexpr int kRecordDescriptor = 5;  ///< shared memory with a CallRecord
inline constexpr int kLibraryDescriptor = 6; ///< a copy of the plugin's file

enum class Kind : std::uint8_t {
    // One of these two comes first. Its reply begins with an error message, which may be empty.
    describe,
    create,
    // These have a reply too.
    peek,
    take,
    withheld_until,
    stats,
    counters,
    // The other calls have none.
    settle,
    mark,
    released,
    learn,
    forget,
    configured,
    reseed_begun,
    reseed_page,
    reseed_done,
    missed,
    prioritized,
    running,
    consumer_stopped,
    weights,
    share_granted,
    // The child sends these.
    reply,
    log,
    wake,
    wake_consumer,
    reseed,
    reseed_enough,
    share_wanted,
    scope_error,
};

/// A name that a source has offered.
struct Offer {
    std::string partition;
    std::uint64_t token = 0;
    std::optional<std::uint32_t> count;
};

struct WeightRule {
    std::string_view key;
    bool is_prefix = false;
    std::uint32_t weight = 1;
};

/// The reply to a take.
struct Taken {
    plugin::Selection selection; ///< without its cookie, which stays in the child
    bool has_cookie = false;
    std::vector<Offer> offers;
    std::vector<Uuid> recounts;
    plugin::Readiness readiness; ///< afterwards, which saves the next peek
};

/// The other side has sent an invalid message. A source can corrupt its own process.
class ProtocolError : public std::runtime_error {
public:
    ProtocolError() : std::runtime_error("sent an invalid message") {}
};

template <class T, class Wanted>
concept Is = std::same_as<std::remove_const_t<T>, Wanted>;

// The fields of each struct that cannot be copied as bytes. One list serves both directions.
auto fields(Is<plugin::Queue> auto& it) {
    return std::tie(it.key, it.tenant, it.name);
}
auto fields(Is<plugin::Scope> auto& it) {
    return std::tie(it.queue, it.group);
}
auto fields(Is<plugin::Take> auto& it) {
    return std::tie(it.scope, it.round, it.partitions, it.messages, it.limit, it.consumer, it.batch,
                    it.unordered, it.keyed, it.rated, it.labels.text, it.slots, it.weights_version);
}
auto fields(Is<plugin::Selection> auto& it) {
    return std::tie(it.pick, it.holds_window, it.window, it.loading, it.max_messages,
                    it.overrides_priorities, it.uses_weights, it.paused, it.keeps_counts);
}
auto fields(Is<plugin::Verdict> auto& it) {
    return std::tie(it.token, it.partition, it.partition_id, it.kind, it.drained, it.frames,
                    it.until, it.backlog, it.stalled);
}
auto fields(Is<plugin::Mark> auto& it) {
    return std::tie(it.partition, it.partition_id, it.frames);
}
auto fields(Is<plugin::ReseedRow> auto& it) {
    return std::tie(it.partition, it.partition_id, it.backlog);
}
auto fields(Is<plugin::WaitingPriority> auto& it) {
    return std::tie(it.partition, it.partition_id, it.priority);
}
auto fields(Is<Offer> auto& it) {
    return std::tie(it.partition, it.token, it.count);
}
auto fields(Is<WeightRule> auto& it) {
    return std::tie(it.key, it.is_prefix, it.weight);
}
auto fields(Is<Taken> auto& it) {
    return std::tie(it.selection, it.has_cookie, it.offers, it.recounts, it.readiness);
}
auto fields(Is<GuardCounters> auto& it) {
    return std::tie(it.faults, it.paused, it.busy, it.reseed_pages);
}
auto fields(Is<settings::Place> auto& it) {
    return std::tie(it.file, it.line, it.column);
}
auto fields(Is<OptionValue> auto& it) {
    return std::tie(it.type, it.number, it.text, it.place);
}
auto fields(Is<OptionSpec> auto& it) {
    return std::tie(it.name, it.type, it.unit, it.fallback, it.min, it.max, it.doc, it.env,
                    it.inherits);
}
template <class First, class Second>
auto fields(const std::pair<First, Second>& it) {
    return std::tie(it.first, it.second);
}
template <class First, class Second>
auto fields(std::pair<First, Second>& it) {
    return std::tie(it.first, it.second);
}

/// Appends messages to a buffer.
class Writer {
public:
    explicit Writer(std::string& out) noexcept : out_(out) {}

    void message(Kind kind, const auto&... values) {
        const std::size_t start = out_.size();
        put(std::uint32_t{0});
        put(kind);
        (put(values), ...);
        const auto size = static_cast<std::uint32_t>(out_.size() - start - sizeof(std::uint32_t));
        std::memcpy(&out_[start], &size, sizeof size);
    }

private:
    template <class T>
    void put(const T& value) {
        if constexpr (std::convertible_to<T, std::string_view>) {
            put(static_cast<std::uint32_t>(std::string_view(value).size()));
            out_.append(value);
        } else if constexpr (requires { fields(value); }) {
            std::apply([this](const auto&... each) { (this->put(each), ...); }, fields(value));
        } else if constexpr (requires { value.has_value(); }) {
            put(value.has_value());
            if (value) {
                put(*value);
            }
        } else if constexpr (std::ranges::sized_range<T>) {
            put(static_cast<std::uint32_t>(std::ranges::size(value)));
            for (const auto& each : value) {
                put(each);
            }
        } else {
            static_assert(std::is_trivially_copyable_v<T>);
            out_.append(reinterpret_cast<const char*>(&value), sizeof value);
        }
    }

    std::string& out_;
};

/// Reads the fields of one message, in the order in which they were written. Views point into it.
/// @errors throws ProtocolError
class Reader {
public:
    explicit Reader(std::string_view bytes) noexcept : rest_(bytes) {}

    template <class T>
    T get() {
        T value{};
        fill(value);
        return value;
    }
    template <class... T>
    std::tuple<T...> all() {
        return std::tuple<T...>{get<T>()...};
    }

private:
    std::string_view take(std::size_t size) {
        if (size > rest_.size()) {
            throw ProtocolError();
        }
        const std::string_view bytes = rest_.substr(0, size);
        rest_.remove_prefix(size);
        return bytes;
    }

    template <class T>
    void fill(T& value) {
        if constexpr (std::same_as<T, bool>) {
            value = get<std::uint8_t>() != 0;
        } else if constexpr (std::same_as<T, queen_option_type>) { // it cannot hold other values
            const auto type = get<std::underlying_type_t<T>>();
            if (type < QUEEN_OPTION_INT || type > QUEEN_OPTION_LIST) {
                throw ProtocolError();
            }
            value = static_cast<T>(type);
        } else if constexpr (std::convertible_to<T, std::string_view>) {
            value = take(get<std::uint32_t>());
        } else if constexpr (requires { fields(value); }) {
            std::apply([this](auto&... each) { (this->fill(each), ...); }, fields(value));
        } else if constexpr (requires { value.has_value(); }) {
            if (get<bool>()) {
                fill(value.emplace());
            }
        } else if constexpr (std::ranges::sized_range<T>) {
            const auto count = get<std::uint32_t>();
            value.reserve(std::min<std::size_t>(count, rest_.size()));
            while (value.size() < count) {
                fill(value.emplace_back());
            }
        } else {
            static_assert(std::is_trivially_copyable_v<T>);
            std::memcpy(static_cast<void*>(&value), take(sizeof value).data(), sizeof value);
        }
    }

    std::string_view rest_;
};

/// Collects the bytes of a socket, and yields whole messages.
class Inbox {
public:
    /// Reads what has arrived, without waiting. That ends the life of earlier messages.
    /// @return false if the other side has closed the socket
    bool receive(int socket);
    /// @errors throws ProtocolError
    std::optional<Reader> next();

private:
    std::string bytes_;
    std::size_t start_ = 0;
};

} // namespace queen::pluginhost::isolation
