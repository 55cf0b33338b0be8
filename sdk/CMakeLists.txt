# The public headers, and the package that vendors build against: find_package(queen-plugin 2).
add_library(queen_plugin_api INTERFACE)
add_library(queen::plugin_api ALIAS queen_plugin_api)
set_target_properties(queen_plugin_api PROPERTIES EXPORT_NAME plugin_api)
target_include_directories(queen_plugin_api INTERFACE
  $<BUILD_INTERFACE:${CMAKE_CURRENT_SOURCE_DIR}/include> $<INSTALL_INTERFACE:include>)
target_compile_features(queen_plugin_api INTERFACE cxx_std_20)

include(GNUInstallDirs)
include(CMakePackageConfigHelpers)
set(_package "${CMAKE_INSTALL_LIBDIR}/cmake/queen-plugin")
install(TARGETS queen_plugin_api EXPORT queen-plugin-targets COMPONENT plugin-sdk)
install(EXPORT queen-plugin-targets NAMESPACE queen:: DESTINATION ${_package} COMPONENT plugin-sdk)
install(DIRECTORY include/queen DESTINATION include COMPONENT plugin-sdk FILES_MATCHING PATTERN "*.h" PATTERN "*.hpp"
        PATTERN "*.md")
# The package's version is the ABI's, QUEEN_ABI_MAJOR.QUEEN_ABI_MINOR of abi.h, not the broker's.
file(STRINGS include/queen/plugin/abi/common.h _abi REGEX "^#define QUEEN_ABI_M(AJOR|INOR) ")
string(REGEX REPLACE ".*MAJOR ([0-9]+)u.*MINOR ([0-9]+)u.*" "\\1.\\2" _abi_version "${_abi}")
write_basic_package_version_file("${CMAKE_CURRENT_BINARY_DIR}/queen-plugin-config-version.cmake"
  VERSION ${_abi_version} COMPATIBILITY SameMajorVersion)
set(QUEEN_CONFORMANCE_DIR "share/queen-plugin/conformance")
configure_package_config_file("${PROJECT_SOURCE_DIR}/sdk/cmake/queen-plugin-config.cmake.in"
  "${CMAKE_CURRENT_BINARY_DIR}/queen-plugin-config.cmake"
  INSTALL_DESTINATION ${_package} PATH_VARS QUEEN_CONFORMANCE_DIR)
install(FILES "${CMAKE_CURRENT_BINARY_DIR}/queen-plugin-config.cmake"
  "${PROJECT_SOURCE_DIR}/sdk/cmake/QueenPlugin.cmake" "${PROJECT_SOURCE_DIR}/sdk/cmake/queen_plugin.map"
  "${CMAKE_CURRENT_BINARY_DIR}/queen-plugin-config-version.cmake"
  DESTINATION ${_package} COMPONENT plugin-sdk)
foreach(file candidates_conformance mesh_conformance timers_conformance scripted_timers)
  install(FILES "${PROJECT_SOURCE_DIR}/sdk/conformance/${file}.hpp"
    "${PROJECT_SOURCE_DIR}/sdk/conformance/${file}.cpp"
    DESTINATION ${QUEEN_CONFORMANCE_DIR} COMPONENT plugin-sdk)
endforeach()
install(FILES "${PROJECT_SOURCE_DIR}/sdk/conformance/check.hpp"
  DESTINATION ${QUEEN_CONFORMANCE_DIR} COMPONENT plugin-sdk)

# The build directory serves as a prefix too, so that a new plugin builds without an installation.
set(_uninstalled "${CMAKE_BINARY_DIR}/lib/cmake/queen-plugin")
export(EXPORT queen-plugin-targets NAMESPACE queen:: FILE "${_uninstalled}/queen-plugin-targets.cmake")
file(COPY "${CMAKE_CURRENT_BINARY_DIR}/queen-plugin-config-version.cmake" DESTINATION "${_uninstalled}")
file(CONFIGURE OUTPUT "${_uninstalled}/queen-plugin-config.cmake" @ONLY CONTENT [[
include("${CMAKE_CURRENT_LIST_DIR}/queen-plugin-targets.cmake")
include("@PROJECT_SOURCE_DIR@/sdk/cmake/QueenPlugin.cmake")
set(QUEEN_PLUGIN_CONFORMANCE_DIR "@PROJECT_SOURCE_DIR@/sdk/conformance")
]])

# plugin_kit_test builds these as generated projects. These targets give clang-tidy their flags.
add_library(cpp_templates OBJECT EXCLUDE_FROM_ALL templates/mesh.cpp templates/timers.cpp)
target_link_libraries(cpp_templates PRIVATE queen::plugin_api queen_warnings)
set_source_files_properties(templates/timers.cpp PROPERTIES UNITY_GROUP timers)  # each defines the entry point
add_library(c_templates OBJECT EXCLUDE_FROM_ALL templates/candidates.c templates/mesh.c templates/timers.c)
target_link_libraries(c_templates PRIVATE queen::plugin_api queen_warnings)
