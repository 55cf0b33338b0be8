# The documented default is compiled in, so that an empty file is a valid one.
set(default_yaml "${PROJECT_SOURCE_DIR}/config/queen.yaml")
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS "${default_yaml}")
file(READ "${default_yaml}" QUEEN_DEFAULT_YAML)
configure_file(builtin.cpp.in "${CMAKE_CURRENT_BINARY_DIR}/builtin.cpp" @ONLY)

queen_library(settings
  SOURCES
    address.cpp
    analytics_options.cpp
    authentication.cpp
    cache_options.cpp
    changes.cpp
    connection.cpp
    connection_values.cpp
    document.cpp
    environment.cpp
    layers.cpp
    load.cpp
    log_options.cpp
    option_value.cpp
    plugin_options.cpp
    routes.cpp
    schema.cpp
    secrets.cpp
    security_options.cpp
    spool_options.cpp
    sqs_options.cpp
    table.cpp
    timer_options.cpp
    values.cpp
    wait_targets.cpp
    yaml.cpp
    "${CMAKE_CURRENT_BINARY_DIR}/builtin.cpp"
  DEPENDS queen::model
  PRIVATE_DEPENDS yaml-cpp PostgreSQL::PostgreSQL)
queen_optimize_less(queen_settings)
