# programs a user runs as they are; see each folder's README
add_subdirectory(package-history)

# plugin_kit_test builds these as generated projects. These targets give clang-tidy their flags.
add_library(example_plugins OBJECT EXCLUDE_FROM_ALL plugins/mesh.cpp plugins/timers.cpp)
target_link_libraries(example_plugins PRIVATE queen::plugin_api queen_warnings)
set_source_files_properties(plugins/timers.cpp PROPERTIES UNITY_GROUP timers)  # each defines the entry point
add_library(example_c_plugins OBJECT EXCLUDE_FROM_ALL plugins/candidates.c plugins/mesh.c plugins/timers.c)
target_link_libraries(example_c_plugins PRIVATE queen::plugin_api queen_warnings)
