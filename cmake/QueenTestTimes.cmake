# ctest includes this file before it reads its entries. If QUEEN_TEST_TIMES names a file, each entry
# appends a line to it: its elapsed, user and system seconds, and its name. The CPU time includes
# brokers and databases, except those whose parent a test has killed.
#
# CMake has a test launcher only from version 3.29, so this wraps ctest's add_test instead.
if(DEFINED ENV{QUEEN_TEST_TIMES})
  set(queen_test_times "$ENV{QUEEN_TEST_TIMES}")
  function(add_test name)
    cmake_parse_arguments(PARSE_ARGV 1 ARG "" "" "")
    string(REGEX REPLACE "[%\\]" "\\0\\0" escaped "${name}")
    _add_test("${name}" /usr/bin/time --quiet --append "--output=${queen_test_times}" "--format=%e %U %S ${escaped}"
      ${ARG_UNPARSED_ARGUMENTS})
  endfunction()
endif()
