# Bundles the web console into a C++ source file. The npm packages go into the build tree.
if(QUEEN_BUILD_CONSOLE)
  find_program(QUEEN_NODE node)
  find_program(QUEEN_NPM npm)
  if(NOT QUEEN_NODE OR NOT QUEEN_NPM)
    message(FATAL_ERROR "The web console needs Node.js 26 and npm. Install them, or pass -DQUEEN_BUILD_CONSOLE=OFF.")
  endif()
  configure_file(package.json . COPYONLY)
  configure_file(package-lock.json . COPYONLY)
  add_custom_command(OUTPUT packages.stamp
    COMMAND "${QUEEN_NPM}" ci --omit=dev --ignore-scripts --prefer-offline --no-audit --no-fund --loglevel=error
    COMMAND "${CMAKE_COMMAND}" -E touch packages.stamp
    DEPENDS "${CMAKE_CURRENT_BINARY_DIR}/package-lock.json"
    COMMENT "Installing the console's npm packages" VERBATIM)

  file(GLOB_RECURSE inputs CONFIGURE_DEPENDS src/*)
  set(source "${CMAKE_CURRENT_BINARY_DIR}/console_files.cpp")
  add_custom_command(OUTPUT "${source}"
    COMMAND "${QUEEN_NODE}" "${CMAKE_CURRENT_SOURCE_DIR}/build.mjs" "${source}"
    DEPENDS packages.stamp build.mjs tsconfig.json ${inputs}
    COMMENT "Bundling the console" VERBATIM)
else()
  set(source no_files.cpp)
endif()

queen_library(console SOURCES "${source}")
target_include_directories(queen_console PUBLIC .)
