# The files that an installation needs besides the programs, and the two Debian packages.
install(TARGETS queen-bench RUNTIME OPTIONAL) # ./run does not build it
install(FILES queen.service DESTINATION lib/systemd/system)
install(FILES queen.yaml DESTINATION share/queen)
install(DIRECTORY monitoring patroni proxy ../examples/scripts DESTINATION share/queen)
foreach(program queenctl queend queen-bench)
  install(FILES completion/queen.bash DESTINATION share/bash-completion/completions RENAME ${program})
endforeach()
install(FILES completion/queenctl.zsh DESTINATION share/zsh/vendor-completions RENAME _queenctl)
install(FILES completion/queenctl.fish DESTINATION share/fish/vendor_completions.d)
install(DIRECTORY ../docs ../config DESTINATION share/doc/queen-broker)
install(FILES ../README.md ../CHANGELOG.md ../SECURITY.md DESTINATION share/doc/queen-broker)
# Parts of the manual lie beside the code that they describe. They keep their paths, so its links work.
foreach(page bench/README.md compare/comparisons.md bench/measurements.md bench/workloads.yaml clients/mechanisms.md
    sdk/include/queen/plugin/README.md sdk/include/queen/plugin/ranked_source.md sql/functions/conditions/README.md)
  cmake_path(GET page PARENT_PATH folder)
  install(FILES ../${page} DESTINATION share/doc/queen-broker/${folder})
endforeach()
install(DIRECTORY ../sdk/templates/ ../plugins/fairshare ../plugins/ranked ../plugins/limits ../plugins/sticky
  DESTINATION share/queen-plugin/examples COMPONENT plugin-sdk
  PATTERN CMakeLists.txt EXCLUDE REGEX "(fairshare|ranked|limits|sticky)/README.md$" EXCLUDE)
install(FILES ../LICENSE DESTINATION share/doc/queen-broker RENAME copyright)
install(FILES ../LICENSE DESTINATION share/doc/queen-plugin-dev RENAME copyright COMPONENT plugin-sdk)
# Only dpkg writes to /etc. A plain `cmake --install` would overwrite the operator's edits.
install(FILES queen.yaml DESTINATION /etc/queen COMPONENT conffiles EXCLUDE_FROM_ALL)
# Debian 12's C++ library is older than the compiler's, so the package brings its own.
foreach(library libstdc++.so.6 libgcc_s.so.1)
  execute_process(COMMAND "${CMAKE_CXX_COMPILER}" -print-file-name=${library}
    OUTPUT_VARIABLE path OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
  file(REAL_PATH "${path}" path)
  install(FILES "${path}" DESTINATION lib/queen RENAME ${library} COMPONENT cxx-runtime EXCLUDE_FROM_ALL)
endforeach()
install(CODE [[
  file(GLOB libraries "$ENV{DESTDIR}${CMAKE_INSTALL_PREFIX}/lib/queen/lib*.so.*")
  execute_process(COMMAND strip ${libraries} COMMAND_ERROR_IS_FATAL ANY)
]] COMPONENT cxx-runtime EXCLUDE_FROM_ALL)
set_target_properties(queend queenctl queen-bench PROPERTIES
  INSTALL_RPATH "$ORIGIN/../lib/queen" BUILD_WITH_INSTALL_RPATH ON)

set(CPACK_GENERATOR DEB)
set(CPACK_PACKAGE_CONTACT "Queen broker maintainers" CACHE STRING "Maintainer field of the packages")
set(CPACK_PACKAGE_DESCRIPTION_SUMMARY "Partitioned message broker on PostgreSQL")
set(CPACK_PACKAGE_DIRECTORY "${CMAKE_BINARY_DIR}/packages")
set(CPACK_STRIP_FILES ON)
set(CPACK_VERBATIM_VARIABLES ON)
set(CPACK_COMPONENTS_ALL runtime conffiles cxx-runtime plugin-sdk)
set(CPACK_DEB_COMPONENT_INSTALL ON)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)

set(CPACK_DEBIAN_BROKER_PACKAGE_NAME queen-broker)
set(CPACK_DEBIAN_BROKER_PACKAGE_SECTION net)
set(CPACK_DEBIAN_BROKER_DESCRIPTION "The broker, its plugins and systemd service, queenctl and queen-bench.")
set(CPACK_DEBIAN_BROKER_PACKAGE_SHLIBDEPS ON)
# The alternatives accept a server that was installed without the metapackage.
set(CPACK_DEBIAN_BROKER_PACKAGE_DEPENDS
  "adduser, postgresql (>= 15) | postgresql-18 | postgresql-17 | postgresql-16 | postgresql-15")
set(CPACK_DEBIAN_BROKER_PACKAGE_CONTROL_EXTRA conffiles postinst prerm postrm)
list(TRANSFORM CPACK_DEBIAN_BROKER_PACKAGE_CONTROL_EXTRA PREPEND "${CMAKE_CURRENT_SOURCE_DIR}/debian/")
set(CPACK_DEBIAN_BROKER_PACKAGE_CONTROL_STRICT_PERMISSION ON)

set(CPACK_DEBIAN_SDK_PACKAGE_NAME queen-plugin-dev)
set(CPACK_DEBIAN_SDK_PACKAGE_SECTION libdevel)
set(CPACK_DEBIAN_SDK_DESCRIPTION "Headers, CMake package, examples and conformance tests for writing plugins.")
set(CPACK_DEBIAN_SDK_PACKAGE_SUGGESTS "queen-broker, cmake, g++, libgmock-dev")

include(CPack)
cpack_add_component(runtime GROUP broker)
cpack_add_component(conffiles GROUP broker)
cpack_add_component(cxx-runtime GROUP broker)
cpack_add_component(plugin-sdk GROUP sdk)
