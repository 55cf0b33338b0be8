# Fixtures: plugins good and bad, one file per fault, in <build>/fixtures.
function(add_fixture name source)
  queen_add_plugin(fixture_${name} ${source})
  target_link_libraries(fixture_${name} PRIVATE queen_warnings)
  target_compile_definitions(fixture_${name} PRIVATE _POSIX_C_SOURCE=200809L)
  target_compile_options(fixture_${name} PRIVATE -O0) # optimizing would take longer than their tests
  set_target_properties(fixture_${name} PROPERTIES
    OUTPUT_NAME ${name} LIBRARY_OUTPUT_DIRECTORY "${CMAKE_BINARY_DIR}/fixtures")
  list(APPEND QUEEN_FIXTURES fixture_${name})
  set(QUEEN_FIXTURES ${QUEEN_FIXTURES} PARENT_SCOPE)
endfunction()

foreach(name good good_missed bad_missed good_short_table good_larger_table bad_magic bad_stamp_size bad_major
        bad_older_major bad_minor bad_platform bad_sanitizer bad_exact_host bad_no_id bad_symbol
        bad_entry_size bad_factory bad_kind bad_table_size bad_null_take bad_null_settle
        second_version bad_options bad_create bad_create_silent bad_returns bad_settle bad_slow
        bad_names bad_pick bad_no_names bad_tick bad_dependency mesh_good
        mesh_short_table mesh_bad_table_size mesh_bad_null_publish mesh_bad_start mesh_bad_returns
        mesh_bad_slow mesh_bad_hints mesh_bad_figures timers_good timers_second timers_short_table
        timers_bad_table_size timers_bad_null_tick timers_bad_returns timers_bad_slow
        timers_bad_requests timers_bad_greedy)
  add_fixture(${name} ${name}.c)
endforeach()
foreach(name good_options good_cookies moody bad_throws bad_create_throws bad_leaks_exception
        mesh_throws mesh_leaks_exception mesh_leaks_start timers_throws timers_leaks_exception)
  add_fixture(${name} ${name}.cpp)
endforeach()
foreach(name plain_c plain_c_mesh plain_c_timers)
  add_fixture(${name} plain_c/${name}.c)
endforeach()

# bad_dependency links a library that no loader finds: built elsewhere, and no path to it is kept.
add_library(fixture_absent SHARED absent.c)
set_target_properties(fixture_absent PROPERTIES
  LIBRARY_OUTPUT_DIRECTORY "${CMAKE_CURRENT_BINARY_DIR}" OUTPUT_NAME queen_absent)
target_link_libraries(fixture_bad_dependency PRIVATE fixture_absent)
set_target_properties(fixture_bad_dependency PROPERTIES SKIP_BUILD_RPATH ON)

queen_test(plugin_abi_test
  LABELS plugin
  SOURCES refusal_test.cpp replies_test.cpp fault_test.cpp option_places_test.cpp
    $<TARGET_OBJECTS:queen_adapter_tests>
  DEPENDS queen::pluginhost)
add_dependencies(plugin_abi_test ${QUEEN_FIXTURES} sqlscan)

queen_test(plugin_isolation_test LABELS plugin SOURCES isolation_test.cpp DEPENDS queen::pluginhost)
# It has a main() of its own, which also serves as the child process.
set_property(TARGET plugin_isolation_test PROPERTY LINK_LIBRARIES queen_warnings queen::pluginhost queen_test_paths GTest::gmock)
add_dependencies(plugin_isolation_test ${QUEEN_FIXTURES} hotlist sqlscan ranked fairshare limits sticky timers mesh script)

# Tests of the adapters; their objects are linked with broken copies as well.
add_library(queen_adapter_tests OBJECT mesh_fault_test.cpp timers_fault_test.cpp)
target_link_libraries(queen_adapter_tests PRIVATE queen_warnings queen::pluginhost GTest::gmock)
target_include_directories(queen_adapter_tests PRIVATE "${PROJECT_SOURCE_DIR}/tests")

function(broken_adapter name source from to fails)
  queen_broken_copy(${name} TEST_OBJECTS queen_adapter_tests SOURCE pluginhost/${source}
    FROM "${from}" TO "${to}" FAILS ${fails} DEPENDS queen::pluginhost)
  if(TARGET ${name})
    add_dependencies(${name} ${QUEEN_FIXTURES})
  endif()
endfunction()

broken_adapter(hints_heard_too_early mesh_adapter.cpp
  "if (!open_.load(std::memory_order_acquire)) {" "if (false) {"
  MeshFault.WhatIsNoHintIsLeftOutAndCounted)
broken_adapter(hints_lost_in_silence mesh_adapter.cpp
  "guard().count(Fault::dropped_hint, \"publish\", hints.size());" ""
  MeshFault.ThreeSlowPublishesPauseTheMeshAndItsHintsAreCounted)
broken_adapter(mesh_destroyed_running mesh_adapter.cpp
  "    stop();
    end(" "    end("
  MeshFault.AMeshThatIsDroppedWhileItRunsIsStoppedFirst)
broken_adapter(answer_lost_for_ever timers_adapter.cpp
  "[&] { release(answer.batch); });
        ask_for_tick(clock().now() + kAfterFault);" "[&] { release(answer.batch); });"
  TimersFault.AFailedAnswerGivesItsBatchBackAndTicksOn)
broken_adapter(batch_lost_for_ever timers_adapter.cpp
  "unmeasured(\"release\", [&] { release(answer.batch); });" ""
  TimersFault.AFailedAnswerGivesItsBatchBackAndTicksOn)
broken_adapter(claims_without_end timers_adapter.cpp
  "if (batches_.size() + claims_.size() >= plugin::kTimerBatches) {" "if (batches_.size() >= plugin::kTimerBatches) {"
  TimersFault.ADriverHasNoMoreBatchesThanItMay)
broken_adapter(news_missed_in_a_pause timers_adapter.cpp
  "        missed(earliest);
" ""
  TimersFault.ThreeSlowTicksPauseTheDriverAndItTicksAfterwards)
broken_adapter(host_time_is_counted timers_adapter.cpp
  "const Guard::HostTime aside(self.clock());" ""
  TimersFault.TimeInsideTheHostIsNotHeldAgainstTheDriver)
broken_adapter(any_batch_will_do timers_adapter.cpp
  "if (segment >= all || named[segment]) {" "if (false) {"
  TimersFault.WhatMakesNoSenseIsRefusedAndCounted)

# vendor/ holds a project that was written with the C++ classes of ABI 1. Its sources stay as they are.
add_fixture(vendor_recent "vendor/recent.cpp;vendor/plugin.cpp")
add_fixture(vendor_murmur "vendor/murmur.cpp;vendor/murmur_plugin.cpp")
add_fixture(vendor_beat "vendor/beat.cpp;vendor/beat_plugin.cpp")

# A vendor's view: install the package into the build tree, build an outside project against it, run
# its tests, load its plugin. With the tree's compiler, and with clang when the tree's is g++: nothing
# of a compiler crosses the border. (Not under sanitizers: a plugin must have its host's.)
# The first is a unity build, which takes half the time.
add_executable(plugin_vendor_test vendor_test.cpp)
target_link_libraries(plugin_vendor_test PRIVATE queen_warnings queen::pluginhost queen_test_main)
target_include_directories(plugin_vendor_test PRIVATE "${PROJECT_SOURCE_DIR}/tests")
set_target_properties(plugin_vendor_test PROPERTIES RUNTIME_OUTPUT_DIRECTORY "${CMAKE_BINARY_DIR}/tests")

function(add_vendor_test name label compiler flags)
  queen_label_program(plugin_vendor_test ${label})
  set(work "${CMAKE_CURRENT_BINARY_DIR}/vendor_${name}")
  add_test(NAME plugin_vendor_build_${name}
    COMMAND ${CMAKE_COMMAND} "-DBUILD=${CMAKE_BINARY_DIR}" "-DWORK=${work}"
      "-DVENDOR=${CMAKE_CURRENT_SOURCE_DIR}/vendor" "-DCXX=${compiler}" "-DFLAGS=${flags}"
      "-DCCACHE=$<$<BOOL:${QUEEN_CCACHE}>:${QUEEN_CCACHE}>" "-DUNITY=$<STREQUAL:${name},same_compiler>"
      -P "${CMAKE_CURRENT_SOURCE_DIR}/vendor/run.cmake")
  set_tests_properties(plugin_vendor_build_${name} PROPERTIES
    LABELS ${label} TIMEOUT 600 FIXTURES_SETUP vendor_${name})
  add_test(NAME plugin_vendor_${name} COMMAND plugin_vendor_test)
  set_tests_properties(plugin_vendor_${name} PROPERTIES LABELS ${label} TIMEOUT 60
    FIXTURES_REQUIRED vendor_${name} ENVIRONMENT "QUEEN_VENDOR_DIR=${work}/build")
endfunction()

if(QUEEN_SANITIZE)
  add_vendor_test(same_compiler plugin "${CMAKE_CXX_COMPILER}" "-fsanitize=${QUEEN_SANITIZE}")
else()
  add_vendor_test(same_compiler plugin "${CMAKE_CXX_COMPILER}" "")
  if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    add_vendor_test(clang slow clang++-22 "")
  endif()
endif()
