#pragma once
#include "broker/jobs/many_jobs.hpp"

namespace queen::broker {

/// Lists tracked and untracked jobs with their payloads, newest first. A page that has a cursor may
/// be short or empty.
/// @param finished adds the untracked jobs that have finished
/// @errors invalid_argument: the page has a filter other than the state and the task
Task<Report> list_all_jobs(Engine& engine, const JobPage& page, bool finished);
/// The number of jobs in each state, with the finished ones.
/// @errors invalid_argument: the page has a filter
Task<Report> count_all_jobs(Engine& engine, const JobPage& page);

/// What only the broker can read. Each member is empty if it is unknown.
struct ListedMessage {
    std::string_view task, payload, transaction_id;
};
/// @param job a JSON object from the database that has members
std::string with_message(std::string job, const ListedMessage& message);

} // namespace queen::broker
