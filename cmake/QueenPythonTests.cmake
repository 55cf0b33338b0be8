# queen_python_test(<entry> [--slow | --all] <module>... LABELS ... [BROKER] [LIBRARIES]
#                   [TIMEOUT s] [PATH <folder>...] [ENVIRONMENT ...])
# One ctest entry. It runs unittest modules of the current folder with tests/support/runner.py and
# Debian's Python, which has the packages that the tests need.
# BROKER sets QUEEND and QUEENCTL. LIBRARIES puts the Python library on the path, and names the work
# folder of tests/clients/run in QUEEN_CLIENTS_WORK. PATH has more folders, relative to the checkout.
function(queen_python_test entry)
  cmake_parse_arguments(ARG "BROKER;LIBRARIES" "TIMEOUT" "LABELS;PATH;ENVIRONMENT" ${ARGN})
  if(NOT ARG_TIMEOUT)
    set(ARG_TIMEOUT 300)
  endif()
  if(ARG_BROKER)
    list(APPEND ARG_ENVIRONMENT "QUEEND=$<TARGET_FILE:queend>" "QUEENCTL=$<TARGET_FILE:queenctl>")
  endif()
  if(ARG_LIBRARIES)
    set(work "${PROJECT_BINARY_DIR}/tests/clients/work")
    list(APPEND ARG_PATH clients/python/src)
    # Without a cache, each worker would compile the library again.
    list(APPEND ARG_ENVIRONMENT "QUEEN_CLIENTS_WORK=${work}" "PYTHONPYCACHEPREFIX=${work}/pycache" PYTHONDONTWRITEBYTECODE=)
  else()
    list(APPEND ARG_ENVIRONMENT PYTHONDONTWRITEBYTECODE=1)
  endif()
  list(APPEND ARG_PATH tests)
  list(TRANSFORM ARG_PATH PREPEND "${PROJECT_SOURCE_DIR}/")
  list(JOIN ARG_PATH ":" path)
  add_test(NAME ${entry} COMMAND /usr/bin/python3 -W ignore::ResourceWarning -m support.runner ${ARG_UNPARSED_ARGUMENTS}
    WORKING_DIRECTORY "${CMAKE_CURRENT_SOURCE_DIR}")
  set_tests_properties(${entry} PROPERTIES
    LABELS "${ARG_LABELS}" TIMEOUT ${ARG_TIMEOUT} ENVIRONMENT "PYTHONPATH=${path};${ARG_ENVIRONMENT}")
  queen_name_command(${entry})
endfunction()

# queen_name_command(<entry>): tells tests/support/runner.py the command that runs the entry again.
function(queen_name_command entry)
  get_test_property(${entry} LABELS labels)
  list(GET labels 0 label)
  set_property(TEST ${entry} APPEND PROPERTY ENVIRONMENT "QUEEN_TEST_COMMAND=./test ${label} -- -R '^${entry}$'")
endfunction()

# queen_share_mypy_cache(<entry>): the entry runs mypy on code that imports the Python library. Such
# entries take turns with one cache, so that only the first analyses the library and aiohttp.
function(queen_share_mypy_cache entry)
  set_property(TEST ${entry} APPEND PROPERTY ENVIRONMENT "MYPY_CACHE_DIR=${PROJECT_BINARY_DIR}/tests/mypy")
  set_property(TEST ${entry} APPEND PROPERTY RESOURCE_LOCK mypy_cache)
endfunction()
