add_subdirectory(conformance)

# A library, so that the tests run commands without starting processes.
add_library(queen_ctl STATIC
  ack_command.cpp
  arguments.cpp
  candidates_command.cpp
  experiment_text.cpp
  lift_command.cpp
  client.cpp
  command.cpp
  complete_command.cpp
  config_commands.cpp
  csv_reader.cpp
  delivery_commands.cpp
  groups_commands.cpp
  dlq_commands.cpp
  freeze_commands.cpp
  help.cpp
  job_commands.cpp
  job_history.cpp
  job_search.cpp
  many_jobs_commands.cpp
  operator_commands.cpp
  safeguards.cpp
  selection.cpp
  why_command.cpp
  json_text.cpp
  line_reader.cpp
  mesh_command.cpp
  message_cells.cpp
  message_commands.cpp
  messages.cpp
  operations/backup_commands.cpp
  operations/backup_files.cpp
  operations/compact_command.cpp
  operations/database_checks.cpp
  operations/doctor_command.cpp
  operations/encrypted_data.cpp
  operations/host_checks.cpp
  operations/key_check.cpp
  operations/installation.cpp
  operations/pg_tools.cpp
  option_report.cpp
  plugin_commands.cpp
  plugin_new_command.cpp
  plugin_test_command.cpp
  pop_command.cpp
  push_command.cpp
  pusher.cpp
  queenctl.cpp
  queue_commands.cpp
  reload_command.cpp
  resource_commands.cpp
  system_commands.cpp
  text_table.cpp
  timer_commands.cpp)
add_library(queen::ctl ALIAS queen_ctl)

# `queenctl plugin new` works without an installation, so the program contains the examples.
set(examples "")
foreach(file candidates.cpp candidates.c mesh.cpp mesh.c timers.cpp timers.c)
  set(path "${PROJECT_SOURCE_DIR}/sdk/templates/${file}")
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS "${path}")
  file(READ "${path}" text)
  string(APPEND examples "{\"${file}\", R\"example(${text})example\"},\n")
endforeach()
configure_file(plugin_examples.cpp.in plugin_examples.cpp @ONLY)
target_sources(queen_ctl PRIVATE "${CMAKE_CURRENT_BINARY_DIR}/plugin_examples.cpp")

target_link_libraries(queen_ctl PRIVATE "$<LINK_LIBRARY:WHOLE_ARCHIVE,queen_conformance>")
target_link_libraries(queen_ctl PUBLIC queen::settings PRIVATE queen::auth queen::pluginhost queen_warnings Poco::Net Poco::Util Poco::Foundation)
target_link_libraries(queen_ctl PRIVATE queen::app PostgreSQL::PostgreSQL PkgConfig::xxhash) # operations/
target_link_libraries(queen_ctl PRIVATE Poco::NetSSL OpenSSL::SSL "${CSV_LIBRARY}")
target_link_libraries(queen_ctl PRIVATE queen::version)

add_executable(queenctl main.cpp)
target_link_libraries(queenctl PRIVATE queen::ctl queen_warnings Poco::Foundation)
add_dependencies(queenctl shipped_plugins) # it loads them to check a configuration
queen_optimize_less(queen_ctl queenctl)
install(TARGETS queenctl RUNTIME DESTINATION bin)
