# A client that behaves as the SDKs do, in Node. Its packages come from npm into the build tree.
set(queen_sdk_folder "${CMAKE_CURRENT_BINARY_DIR}")
file(GLOB queen_sdk_files CONFIGURE_DEPENDS "${CMAKE_CURRENT_SOURCE_DIR}/*.mjs")
list(FILTER queen_sdk_files INCLUDE REGEX "\\.test\\.mjs$")

add_test(NAME sdk.packages COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/install" "${queen_sdk_folder}")
set_tests_properties(sdk.packages PROPERTIES LABELS sdk FIXTURES_SETUP sdk_packages TIMEOUT 300)
foreach(file IN LISTS queen_sdk_files)
  get_filename_component(name "${file}" NAME)
  string(REPLACE ".test.mjs" "" name "${name}")
  add_test(NAME sdk.${name} COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/run" "${queen_sdk_folder}" "${name}")
  set_tests_properties(sdk.${name} PROPERTIES LABELS sdk FIXTURES_REQUIRED sdk_packages TIMEOUT 300
    ENVIRONMENT "QUEEND=$<TARGET_FILE:queend>")
endforeach()
queen_label_program(queend sdk)
