#pragma once
#include "base/task.hpp"
#include "base/workers.hpp"
#include "broker/claims/pop_request.hpp"
#include "broker/pop/delivery.hpp"
#include "broker/pop/queue_configs.hpp"

#include <functional>
#include <memory>
#include <stop_token>

namespace queen {
class Cipher;
class ResponseBudget;
} // namespace queen
namespace queen::metrics {
struct Activity;
class DeliveryLog;
} // namespace queen::metrics
namespace queen::store {
class Database;
}

namespace queen::broker {

class AckRegistry;
struct AckItemResult;
struct AckRequest;
class Announcer;
class ConsumerBatches;
class Consumers;
class HeldBack;
class HeldMessages;
class Parking;
class Sources;
struct Exhausted;
struct PopContext;

/// Takes messages for consumers, and waits for them if there are none.
/// @thread any
class Pop {
public:
    struct Services {
        store::Database& database;
        ConsumerBatches& batches;
        const Sources& sources;
        Announcer& announcer;
        Parking& parking;
        Workers& workers;
        Ticker& ticker;
        const Clock& clock;
    };
    struct Options {
        std::chrono::milliseconds wait{30'000}; ///< for a database connection
        /// How often pops that do not wait check a source that reports nothing.
        std::chrono::milliseconds probe_interval{1'000};
        bool pending_gate = true;
        std::size_t parked = 0;                          ///< the most parked pops; 0: no limit
        std::function<bool()> paused{};                  ///< pops return nothing while it is true
        std::shared_ptr<metrics::Activity> activity{};   ///< null: counters of its own
        std::int64_t max_bytes = std::int64_t{64} << 20; ///< of one batch, uncompressed
        std::chrono::milliseconds starvation_limit{0};   ///< see StarvationGuard; 0: none
        std::chrono::milliseconds withhold_limit{0};     ///< see GroupWatch::take_overdue()
        /// Reports failures that a waiting client does not see. Called at most once a second.
        std::function<void(const std::string&)> warn{};
        ResponseBudget* responses = nullptr; ///< may lower `max_bytes`; null: no total limit
        AckRegistry* registry = nullptr;     ///< learns the delivered batches; may be null
        const Cipher* cipher = nullptr;      ///< null: the broker has no key
        /// Takes the messages that have reached maxDeliveries. Without it, their leases expire.
        std::function<Task<Result<void>>(const Exhausted&)> remove_exhausted{};
        /// Postpones or completes messages; see decryption.hpp. Encrypted queues need it.
        std::function<Task<std::vector<AckItemResult>>(const AckRequest&)> acknowledge{};
    };
    Pop(const Services& services, Options options);
    ~Pop();

    /// @param client_gone ends the wait, with an empty delivery
    /// @errors timeout; overloaded if too many pops wait; undecryptable if it finds only messages
    /// that no key decrypts; those of the database, unless the pop waits
    /// @thread worker
    Task<Result<Delivery>> pop(PopRequest request, std::stop_token client_gone = {});

    /// Every parked pop polls once more and returns. Later pops do not park.
    void close();
    /// Waiting pops use these settings from their next poll on.
    void configured(std::string_view tenant, std::string_view queue, const QueueSettings& settings);
    /// Offers a partition of a queue without ordering to the sources once `left` has passed.
    void hide(const plugin::Scope& scope, const Uuid& id, std::string_view name,
              std::chrono::milliseconds left);
    QueueConfigs& configs() noexcept;
    const Consumers& consumers() const noexcept;
    metrics::DeliveryLog& deliveries() noexcept;
    const HeldBack& held_back() const noexcept;
    HeldMessages& held_messages() noexcept;
    const Sources& sources() const noexcept;
    /// Drops what is cached about a deleted queue.
    void forget(std::string_view tenant, std::string_view queue);
    /// Makes the group's next pop register it again.
    void forget(std::string_view tenant, std::string_view queue, std::string_view group);

private:
    const std::unique_ptr<PopContext> context_;
};

} // namespace queen::broker
