// Reads the bodies of the routes for steps, children and signals.
#pragma once
#include "broker/workflows/children.hpp"
#include "http/parsing/request_check.hpp"

namespace queen::http {

// The results refer to the body. @errors invalid_argument, too_large

Result<std::vector<broker::StepRequest>> read_step_requests(std::string_view body);
/// @param children the items of the body, which have been read as a push
Result<broker::ChildrenPart> read_children_part(std::string_view body,
                                                const broker::PushRequest& children);
Result<std::string_view> read_signal_value(std::string_view body);
Result<broker::JobMessage> read_job_message(std::string_view body);
/// The member `start` of such a message, as a push of `job`.
Result<broker::PushItem> read_start_call(std::string_view body, const broker::JobName& job,
                                         RequestCheck* check);

} // namespace queen::http
