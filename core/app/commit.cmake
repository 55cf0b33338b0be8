# Writes the checked-out commit of ROOT to the C++ file OUTPUT. A source archive has none.
set(commit "")
if(EXISTS "${ROOT}/.git")
  execute_process(COMMAND "${GIT}" rev-parse --short=8 HEAD
    WORKING_DIRECTORY "${ROOT}" OUTPUT_VARIABLE commit OUTPUT_STRIP_TRAILING_WHITESPACE ERROR_QUIET)
endif()
if(commit STREQUAL "")
  set(commit unknown)
endif()
file(CONFIGURE OUTPUT "${OUTPUT}" CONTENT [[
#include "app/version.hpp"
const char* const queen::app::kCommit = "@commit@";
]] @ONLY)
