#pragma once
#include "broker/jobs/many_jobs.hpp"

namespace queen::broker {

/// Lists tracked and untracked jobs with their payloads, newest first. A page that has a cursor may
/// be short or empty.
/// @errors invalid_argument: the page has a filter other than the state and the task
Task<Report> list_all_jobs(Engine& engine, const JobPage& page);

} // namespace queen::broker
