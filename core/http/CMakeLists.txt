# The routes. The network itself is the folder server/, a target of its own.
set(openapi_json "${CMAKE_CURRENT_SOURCE_DIR}/system/openapi.json")
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS "${openapi_json}")
file(READ "${openapi_json}" QUEEN_OPENAPI)
configure_file(system/openapi.cpp.in "${CMAKE_CURRENT_BINARY_DIR}/openapi.cpp" @ONLY)

queen_library(http
  SOURCES
    fetch/fetch_handler.cpp
    fetch/fetch_reader.cpp
    kv/fields.cpp
    kv/kv_handler.cpp
    kv/kv_reader.cpp
    kv/lock_reader.cpp
    messaging/ack_fields.cpp
    messaging/ack_handler.cpp
    messaging/lease_check.cpp
    messaging/ack_reader.cpp
    parsing/body_object.cpp
    parsing/body_value.cpp
    parsing/page_reader.cpp
    routing/access.cpp
    routing/all_routes.cpp
    routing/audit_log.cpp
    routing/body_decoder.cpp
    routing/browser_guard.cpp
    routing/call.cpp
    routing/error_map.cpp
    "${CMAKE_CURRENT_BINARY_DIR}/openapi.cpp"
    messaging/job_options.cpp
    messaging/job_reader.cpp
    messaging/jobs_handler.cpp
    messaging/pop_handler.cpp
    messaging/pop_reader.cpp
    messaging/pop_reply.cpp
    messaging/pop_writer.cpp
    messaging/push_handler.cpp
    messaging/push_reader.cpp
    messaging/timer_reader.cpp
    messaging/timer_writer.cpp
    messaging/timers_handler.cpp
    messaging/transaction_handler.cpp
    messaging/position_reader.cpp
    messaging/transaction_reader.cpp
    parsing/path.cpp
    parsing/query.cpp
    parsing/request_check.cpp
    parsing/request_names.cpp
    parsing/request_schema.cpp
    routing/queue_checks.cpp
    routing/route_policy.cpp
    routing/route_table.cpp
    routing/router.cpp
    streams/stream_reader.cpp
    streams/streams_handler.cpp
  COLD_SOURCES
    admin/browsing.cpp
    admin/bulk_replay_handler.cpp
    admin/configure_reader.cpp
    admin/dlq_handler.cpp
    admin/groups_handler.cpp
    admin/groups_reader.cpp
    admin/deliveries_handler.cpp
    admin/limits_handler.cpp
    admin/find_jobs_handler.cpp
    admin/many_jobs_handler.cpp
    admin/messages_handler.cpp
    admin/resources_handler.cpp
    admin/schedules_handler.cpp
    admin/search_handler.cpp
    admin/selection_reader.cpp
    admin/output_handler.cpp
    admin/output_reader.cpp
    workflows/steps_handler.cpp
    workflows/steps_reader.cpp
    workflows/steps_writer.cpp
    admin/workers_handler.cpp
    analytics/analytics_handler.cpp
    system/console_handler.cpp
    system/health_handler.cpp
    system/identity_handler.cpp
    system/metrics_handler.cpp
    system/openapi_handler.cpp
    system/system_handler.cpp
    tenants/tenant_handler.cpp
    traces/traces_handler.cpp
  DEPENDS queen::auth queen::broker queen::model queen::base
  PRIVATE_DEPENDS Poco::Foundation ZLIB::ZLIB)

add_subdirectory(server)
