queen_test(app_test LABELS unit
  SOURCES
    candidates_report_test.cpp
    collect_test.cpp
    container_limits_test.cpp
    embedded/child_process_test.cpp
    embedded/data_directory_test.cpp
    embedded/postgres_log_test.cpp
    embedded/postgres_settings_test.cpp
    embedded/server_package_test.cpp
    embedded/socket_folder_test.cpp
    embedded/volume_test.cpp
    log_writer_test.cpp
    mesh_report_test.cpp
  DEPENDS queen::app queen::store queen::http queen_test_support)
queen_unit(app_test volume volume_test.cpp)

# One entry: the tests are few and each starts servers, so side by side they only fight for cores.
queen_test(embedded_postgres_test LABELS crash TIMEOUT 600
  SOURCES
    embedded/cluster_directory_test.cpp
    embedded/embedded_postgres_test.cpp
    embedded/embedded_postgres_refusal_test.cpp
  DEPENDS queen::app queen_test_support)

queen_add_plugin(fixture_reseeding reseeding_plugin.cpp)
target_link_libraries(fixture_reseeding PRIVATE queen_warnings)
set_target_properties(fixture_reseeding PROPERTIES
  OUTPUT_NAME reseeding LIBRARY_OUTPUT_DIRECTORY "${CMAKE_BINARY_DIR}/fixtures")

queen_test(plugin_services_test LABELS plugin
  SOURCES plugin_services_test.cpp
  DEPENDS queen::app)
add_dependencies(plugin_services_test fixture_reseeding)
