// Queues as resources. The JSON documents come from the database; openapi.json describes them.
// The cost of a Report grows with the stored data, so callers run it through SharedReads.
#pragma once
#include "base/task.hpp"
#include "broker/engine.hpp"
#include "broker/shared_reads.hpp"
#include "model/declarer.hpp"

#include <chrono>
#include <optional>
#include <string>

namespace queen::broker {

/// The partitions that a report lists: the first `limit` by name after `after`. The report's totals
/// cover all partitions.
struct PartitionPage {
    static constexpr std::int32_t kMaxLimit = 10'000;

    std::optional<std::string> after;
    std::int32_t limit = kMaxLimit;
};

enum class Label { name_space, task };

/// Creates or changes a queue. Pops and candidate sources use the new settings when the task ends.
/// @param options a JSON object of validated options, with "mode", "namespace" and "task"
/// @return the resulting configuration as JSON
Task<Result<std::string>> configure_queue(Engine& engine, std::string_view tenant,
                                          std::string_view queue, std::string_view options);
/// Applies the options that an application's code has changed since its last declaration.
/// @param defaults those of a new queue @param options nullopt keeps the declaration
Task<Result<std::string>> declare_queue(Engine& engine, std::string_view tenant,
                                        std::string_view queue, std::string_view defaults,
                                        const std::optional<std::string>& options);

/// What a worker's code says about a queue.
struct WorkerDeclaration {
    std::string queue;
    std::string owner; ///< the application's name; may be empty
    std::chrono::milliseconds retention{};
    std::string defaults = "{}";
    std::optional<std::string> options; ///< nullopt if the code has none for this queue
    std::optional<std::string> error;   ///< why the options are not valid
    Declarer worker;
};
struct DeclarationResult {
    std::string json;
    bool changed; ///< whether the queue has new values
};
/// Records that a worker declares this version, and applies it if it is the one that counts.
/// @param may_change whether the caller may change the options of a queue that is in use
Task<Result<DeclarationResult>> repeat_declaration(Engine& engine, std::string_view tenant,
                                                   const WorkerDeclaration& declaration,
                                                   bool may_change);
/// Removes the options that an application has declared, apart from the structural ones.
Task<Result<DeclarationResult>> withdraw_declaration(Engine& engine, std::string_view tenant,
                                                     std::string_view queue,
                                                     std::string_view owner);

/// Makes pops, candidate sources and other brokers use a configuration that has been committed.
void announce_configuration(Engine& engine, std::string_view tenant, std::string_view queue,
                            std::string_view configuration);
/// @return whether the queue existed
Task<Result<bool>> delete_queue(Engine& engine, std::string_view tenant, std::string_view queue);

/// The settings alone, which costs the same for any queue.
Task<Report> read_queue_options(Engine& engine, std::string_view tenant, std::string_view queue);
/// False for a missing queue.
Task<Result<bool>> is_encrypted(Engine& engine, std::string_view tenant, std::string_view queue);
Task<Report> queue_detail(Engine& engine, std::string_view tenant, std::string_view queue,
                          const PartitionPage& page);
/// @param group nullopt for the queue as a whole
Task<Report> queue_depth(Engine& engine, std::string_view tenant, std::string_view queue,
                         const std::optional<std::string>& group, const PartitionPage& page);
Task<Report> queue_sizes(Engine& engine, std::string_view tenant, std::string_view queue,
                         const PartitionPage& page);

Task<Report> list_queues(Engine& engine, std::string_view tenant);
Task<Report> list_labels(Engine& engine, std::string_view tenant, Label label);
Task<Report> resources_overview(Engine& engine, std::string_view tenant);

} // namespace queen::broker
