// The response bodies of the routes for steps and children. openapi.json describes them.
#pragma once
#include "auth/queue_limit.hpp"
#include "broker/workflows/replay.hpp"

namespace queen::http {

std::string render_step_results(std::span<const broker::StepRequest> requests,
                                std::span<const broker::StepResult> results);
std::string render_created_children(const broker::CreatedChildren& created);
std::string render_steps(const broker::JobSteps& steps);
std::string render_replay(const broker::ReplayListing& replay, const auth::QueueLimit& allowed);
/// @param children one more than `limit` if there is a next page
/// @param allowed the results and errors of other queues are left out
std::string render_children(std::span<const broker::Child> children, std::size_t limit,
                            const auth::QueueLimit& allowed);

} // namespace queen::http
