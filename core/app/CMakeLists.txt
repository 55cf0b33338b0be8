# Everything of the program but main(), so that tests can link it.
queen_library(app
  SOURCES
    broker_app.cpp
    broker_metrics.cpp
    candidates_report.cpp
    collect.cpp
    config_check.cpp
    embedded/child_process.cpp
    embedded/cluster_directory.cpp
    embedded/data_directory.cpp
    embedded/disk_keeper.cpp
    embedded/embedded_postgres.cpp
    embedded/postgres_log.cpp
    embedded/postgres_settings.cpp
    embedded/server_package.cpp
    embedded/socket_folder.cpp
    embedded/volume.cpp
    experiment_report.cpp
    init_process.cpp
    log_writer.cpp
    logging.cpp
    memory_budget.cpp
    mesh_report.cpp
    part_options.cpp
    plugin_services.cpp
    reload.cpp
    reload_requests.cpp
    stop_signal.cpp
    wire_admin.cpp
    wire_analytics.cpp
    wire_cluster.cpp
    wire_database.cpp
    wire_http.cpp
    wire_maintenance.cpp
    wire_messaging.cpp
    wire_plugins.cpp
    wire_security.cpp
    wire_sqs.cpp
  DEPENDS queen::base queen::settings queen::pluginhost queen::broker queen::metrics queen::store Threads::Threads
  PRIVATE_DEPENDS queen::auth queen::console queen::http queen::http_front queen::sqs Poco::Foundation PostgreSQL::PostgreSQL)
target_compile_definitions(queen_app PRIVATE QUEEN_VERSION="${PROJECT_VERSION}")
queen_optimize_less(queen_app)

# The commit is in a file of its own, so that a new commit recompiles nothing else.
find_package(Git QUIET)
execute_process(COMMAND "${GIT_EXECUTABLE}" rev-parse --path-format=absolute --git-path logs/HEAD
  WORKING_DIRECTORY "${PROJECT_SOURCE_DIR}" OUTPUT_VARIABLE history OUTPUT_STRIP_TRAILING_WHITESPACE ERROR_QUIET)
if(NOT EXISTS "${history}")
  set(history "")
endif()
add_custom_command(OUTPUT commit.cpp
  COMMAND "${CMAKE_COMMAND}" "-DGIT=${GIT_EXECUTABLE}" "-DROOT=${PROJECT_SOURCE_DIR}" -DOUTPUT=commit.cpp
    -P "${CMAKE_CURRENT_SOURCE_DIR}/commit.cmake"
  DEPENDS commit.cmake ${history} COMMENT "Reading the commit" VERBATIM)
queen_library(version SOURCES version.cpp "${CMAKE_CURRENT_BINARY_DIR}/commit.cpp" PRIVATE_DEPENDS queen::store)
target_compile_definitions(queen_version PRIVATE QUEEN_VERSION="${PROJECT_VERSION}")

add_executable(queend main.cpp)
target_link_libraries(queend PRIVATE queen_warnings queen::app queen::version Poco::Util)
queen_optimize_less(queen_version queend)
if(NOT QUEEN_SANITIZE) # a sanitizer brings its own allocator
  target_sources(queend PRIVATE allocator.cpp)
  target_link_libraries(queend PRIVATE PkgConfig::jemalloc)
endif()
install(TARGETS queend RUNTIME)
