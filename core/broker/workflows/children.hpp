// The children of tracked jobs. sql/functions/workflows has the rules.
#pragma once
#include "broker/push/push_request.hpp"
#include "broker/workflows/steps.hpp"

namespace queen::broker {

/// One request of a list of children.
struct ChildrenPart {
    StepRequest parent;
    std::optional<Uuid> list; ///< without one, the children start at once
    std::int32_t first = 0;   ///< the position of its first child
    bool last = false;        ///< the list is complete
};

struct CreatedChildren {
    std::string status;
    std::optional<std::string> error{};
    std::int64_t created = 0; ///< the number that the step has now
};

/// Creates all or none. If they are rejected, so is the rest of their list.
Task<Result<CreatedChildren>> create_children(Engine& engine, const ChildrenPart& part,
                                              PushRequest& children);

struct Child {
    std::int32_t index;
    std::optional<std::string> queue; ///< absent if it has been deleted
    std::string job_id;
    std::optional<std::string> outcome; ///< as the parent counts it
    std::optional<std::string> state;   ///< the outcome, or else the state of its job
    std::optional<std::string> error, result;
    bool encrypted;
};

struct ChildrenPage {
    std::string step;
    std::optional<std::string> outcome; ///< or "unfinished"
    std::int32_t after;                 ///< the position of a child, or -1
    std::int32_t limit;
    std::optional<Uuid> uid{}; ///< see read_steps()
};

/// @errors not_found, undecryptable
Task<Result<Sized<std::vector<Child>>>>
read_children(Engine& engine, JobName job, const ChildrenPage& page, std::int64_t max_bytes);

} // namespace queen::broker
