# The routes. The network itself is the folder server/, a target of its own.
set(openapi_json "${CMAKE_CURRENT_SOURCE_DIR}/system/openapi.json")
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS "${openapi_json}")
file(READ "${openapi_json}" QUEEN_OPENAPI)
configure_file(system/openapi.cpp.in "${CMAKE_CURRENT_BINARY_DIR}/openapi.cpp" @ONLY)

queen_library(http
  SOURCES
    "${CMAKE_CURRENT_BINARY_DIR}/openapi.cpp"
    ack/ack_fields.cpp
    ack/ack_handler.cpp
    ack/ack_reader.cpp
    ack/lease_check.cpp
    fetch/fetch_handler.cpp
    fetch/fetch_reader.cpp
    jobs/job_options.cpp
    jobs/job_reader.cpp
    jobs/jobs_handler.cpp
    kv/fields.cpp
    kv/kv_handler.cpp
    kv/kv_reader.cpp
    kv/lock_reader.cpp
    parsing/body_object.cpp
    parsing/body_value.cpp
    parsing/page_reader.cpp
    parsing/path.cpp
    parsing/query.cpp
    parsing/request_check.cpp
    parsing/request_names.cpp
    parsing/request_schema.cpp
    pop/pop_handler.cpp
    pop/pop_reader.cpp
    pop/pop_reply.cpp
    pop/pop_writer.cpp
    push/push_handler.cpp
    push/push_reader.cpp
    routing/access.cpp
    routing/all_routes.cpp
    routing/audit_log.cpp
    routing/body_decoder.cpp
    routing/browser_guard.cpp
    routing/call.cpp
    routing/error_map.cpp
    routing/queue_checks.cpp
    routing/route_policy.cpp
    routing/route_table.cpp
    routing/router.cpp
    streams/stream_reader.cpp
    streams/streams_handler.cpp
    timers/timer_reader.cpp
    timers/timer_writer.cpp
    timers/timers_handler.cpp
    transactions/position_reader.cpp
    transactions/transaction_handler.cpp
    transactions/transaction_reader.cpp
  COLD_SOURCES
    analytics/analytics_handler.cpp
    dead_letters/bulk_replay_handler.cpp
    dead_letters/dlq_handler.cpp
    groups/groups_handler.cpp
    groups/groups_reader.cpp
    jobs/find_jobs_handler.cpp
    jobs/many_jobs_handler.cpp
    jobs/output_handler.cpp
    jobs/output_reader.cpp
    limits/limits_handler.cpp
    messages/browsing.cpp
    messages/deliveries_handler.cpp
    messages/messages_handler.cpp
    parsing/selection_reader.cpp
    queues/configure_reader.cpp
    queues/resources_handler.cpp
    queues/search_handler.cpp
    system/console_handler.cpp
    system/health_handler.cpp
    system/identity_handler.cpp
    system/metrics_handler.cpp
    system/openapi_handler.cpp
    system/system_handler.cpp
    tenants/tenant_handler.cpp
    timers/schedules_handler.cpp
    traces/traces_handler.cpp
    workers/workers_handler.cpp
    workflows/steps_handler.cpp
    workflows/steps_reader.cpp
    workflows/steps_writer.cpp
  DEPENDS queen::auth queen::broker queen::http_front queen::model queen::base
  PRIVATE_DEPENDS Poco::Foundation ZLIB::ZLIB)

add_subdirectory(server)
