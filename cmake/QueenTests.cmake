# tests_<label> builds the programs of a label and no more: ./test takes them from here.
function(queen_label_program name)
  foreach(label IN LISTS ARGN)
    if(NOT TARGET tests_${label})
      add_custom_target(tests_${label})
    endif()
    add_dependencies(tests_${label} ${name})
  endforeach()
endfunction()

# queen_test_program(<name> [PATHS] [SOURCES ...] [DEPENDS ...])
# A GoogleTest program. PATHS defines QUEEN_SOURCE_DIR, QUEEN_BIN_DIR, QUEEN_PLUGIN_DIR and
# QUEEN_TEST_FIXTURE_DIR; the compiler cache then cannot share its objects between checkouts.
function(queen_test_program name)
  cmake_parse_arguments(ARG "PATHS" "" "SOURCES;DEPENDS" ${ARGN})
  add_executable(${name} ${ARG_SOURCES})
  target_link_libraries(${name} PRIVATE queen_warnings ${ARG_DEPENDS} queen_test_main GTest::gmock)
  target_include_directories(${name} PRIVATE "${PROJECT_SOURCE_DIR}/tests" "${PROJECT_SOURCE_DIR}/bench")
  if(ARG_PATHS)
    target_compile_definitions(${name} PRIVATE
      QUEEN_SOURCE_DIR="${PROJECT_SOURCE_DIR}" QUEEN_BIN_DIR="${CMAKE_RUNTIME_OUTPUT_DIRECTORY}"
      QUEEN_PLUGIN_DIR="${QUEEN_PLUGIN_OUTPUT_DIRECTORY}" QUEEN_TEST_FIXTURE_DIR="${CMAKE_BINARY_DIR}/fixtures")
  endif()
  set_target_properties(${name} PROPERTIES RUNTIME_OUTPUT_DIRECTORY "${CMAKE_BINARY_DIR}/tests")
endfunction()

# queen_suite(<name> PROGRAM <program> LABELS ... [SOURCES ...] [EACH_SOURCE]
#             [FIRST_START] [TIMEOUT s] [FILTER <filter>] [SLOW <filter>] [ENVIRONMENT ...])
# One ctest entry. It adds SOURCES to the program and runs their tests in one process, so that they
# share a server. Without SOURCES it runs the whole program. EACH_SOURCE makes one entry for each
# of hotlist and sqlscan, named in QUEEN_TEST_SOURCE. The entry for sqlscan has the label slow.
# Brokers start on a copy of an installed database, unless the suite tests their FIRST_START.
# FILTER selects tests as GoogleTest does. Those that match SLOW go to an entry <name>.slow, with the label slow.
function(queen_suite name)
  cmake_parse_arguments(ARG "EACH_SOURCE;FIRST_START" "PROGRAM;TIMEOUT;FILTER;SLOW" "LABELS;SOURCES;ENVIRONMENT" ${ARGN})
  set(arguments "")
  if(ARG_SOURCES)
    set(files "")
    foreach(source IN LISTS ARG_SOURCES)
      cmake_path(ABSOLUTE_PATH source NORMALIZE)
      get_target_property(known ${ARG_PROGRAM} SOURCES)
      if(NOT source IN_LIST known)
        target_sources(${ARG_PROGRAM} PRIVATE "${source}")
      endif()
      cmake_path(RELATIVE_PATH source BASE_DIRECTORY "${PROJECT_SOURCE_DIR}")
      list(APPEND files ${source})
    endforeach()
    list(JOIN files "," files)
    set(arguments --sources=${files})
  endif()
  if(NOT ARG_TIMEOUT)
    set(ARG_TIMEOUT 300)
  endif()
  if(NOT ARG_FIRST_START)
    list(APPEND ARG_ENVIRONMENT "QUEEN_TEST_DATA_FOLDER=${PROJECT_SOURCE_DIR}/tests/support/data-folder")
  endif()
  set(entries ${name})
  if(ARG_EACH_SOURCE)
    set(entries ${name}.hotlist ${name}.sqlscan)
  endif()
  if(ARG_SLOW)
    list(APPEND entries ${name}.slow)
  endif()
  foreach(entry IN LISTS entries)
    set(environment ${ARG_ENVIRONMENT})
    set(labels ${ARG_LABELS})
    if(entry MATCHES "\\.(hotlist|sqlscan)$" AND ARG_EACH_SOURCE)
      list(APPEND environment QUEEN_TEST_SOURCE=${CMAKE_MATCH_1})
      if(CMAKE_MATCH_1 STREQUAL "sqlscan")
        set(labels slow)
      endif()
    endif()
    set(filter "${ARG_FILTER}")
    if(entry STREQUAL "${name}.slow")
      set(labels slow)
      set(filter "${ARG_SLOW}")
    elseif(ARG_SLOW AND NOT labels STREQUAL "slow")
      string(REGEX REPLACE "^([^-]*)-(.*)-" "\\1-\\2:" filter "${filter}-${ARG_SLOW}") # a filter has one negative part
    endif()
    if(filter)
      list(APPEND environment "GTEST_FILTER=${filter}")
    endif()
    queen_label_program(${ARG_PROGRAM} ${labels})
    add_test(NAME ${entry} COMMAND ${ARG_PROGRAM} ${arguments})
    # COST starts the suites before the short tests, so that no core is idle at the end.
    set_tests_properties(${entry} PROPERTIES QUEEN_PROGRAM ${ARG_PROGRAM}
      LABELS "${labels}" TIMEOUT ${ARG_TIMEOUT} COST ${ARG_TIMEOUT} ENVIRONMENT "${environment}")
  endforeach()
endfunction()

# queen_test(<name> LABELS ... SOURCES ... DEPENDS ... [WHOLE] [PATHS] [TIMEOUT s] [ENVIRONMENT ...]
#            [SLOW <filter>])
# A program with a ctest entry for each test or, with WHOLE, one suite. Under AddressSanitizer, a
# program takes longer to start than most unit tests take to run, so those are always one suite.
# SLOW is that of queen_suite, and applies only to a suite.
function(queen_test name)
  cmake_parse_arguments(ARG "WHOLE;PATHS" "TIMEOUT;SLOW" "LABELS;SOURCES;DEPENDS;ENVIRONMENT" ${ARGN})
  if(ARG_PATHS)
    set(paths PATHS)
  endif()
  queen_test_program(${name} ${paths} SOURCES ${ARG_SOURCES} DEPENDS ${ARG_DEPENDS})
  if(NOT ARG_TIMEOUT)
    set(ARG_TIMEOUT 300)
  endif()
  if(ARG_WHOLE OR (QUEEN_SANITIZE MATCHES "address" AND ARG_LABELS STREQUAL "unit"))
    queen_suite(${name} PROGRAM ${name} LABELS ${ARG_LABELS} TIMEOUT ${ARG_TIMEOUT} SLOW "${ARG_SLOW}"
      ENVIRONMENT ${ARG_ENVIRONMENT})
    return()
  endif()
  if(ARG_LABELS MATCHES ";") # gtest_discover_tests would drop the other labels, and the timeout
    message(FATAL_ERROR "queen_test: ${name} needs WHOLE to have several labels")
  endif()
  queen_label_program(${name} ${ARG_LABELS})
  include(GoogleTest)
  gtest_discover_tests(${name} DISCOVERY_MODE PRE_TEST DISCOVERY_TIMEOUT 60
    PROPERTIES LABELS "${ARG_LABELS}" TIMEOUT ${ARG_TIMEOUT} ENVIRONMENT "${ARG_ENVIRONMENT}")
endfunction()

# queen_quick(<entry>...): adds entries of the current folder to `./test quick`.
function(queen_quick)
  set_property(TEST ${ARGN} APPEND PROPERTY LABELS quick)
  foreach(entry IN LISTS ARGN)
    get_test_property(${entry} QUEEN_PROGRAM program)
    if(program)
      queen_label_program(${program} quick)
    endif()
  endforeach()
endfunction()
