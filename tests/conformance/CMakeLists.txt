# A suite for each kind. Object libraries: a static one would drop the tests, which nothing refers to.
foreach(kind candidates mesh timers)
  add_library(${kind}_conformance OBJECT ${kind}_conformance.cpp)
  target_link_libraries(${kind}_conformance PUBLIC queen::plugin_api GTest::gtest PRIVATE queen_warnings)
  target_include_directories(${kind}_conformance PUBLIC "${CMAKE_CURRENT_SOURCE_DIR}")
endforeach()
target_sources(timers_conformance PRIVATE scripted_timers.cpp)

queen_test(candidates_conformance_test
  PATHS
  LABELS plugin
  SOURCES candidates_test.cpp
  DEPENDS candidates_conformance hotlist_class sqlscan_class queen::pluginhost)
add_dependencies(candidates_conformance_test hotlist sqlscan fixture_plain_c)

queen_test(mesh_conformance_test
  PATHS
  LABELS plugin
  SOURCES mesh_test.cpp
  DEPENDS mesh_conformance mesh_class queen::pluginhost)
add_dependencies(mesh_conformance_test fixture_plain_c_mesh mesh)

queen_test(meshpg_conformance_test
  WHOLE
  PATHS
  LABELS plugin
  SOURCES meshpg_test.cpp
  DEPENDS mesh_conformance meshpg_class queen::pluginhost queen_test_support)
add_dependencies(meshpg_conformance_test meshpg)

queen_test(timers_conformance_test
  PATHS
  LABELS plugin
  SOURCES timers_test.cpp
  DEPENDS timers_conformance timers_class queen::pluginhost)
add_dependencies(timers_conformance_test timers fixture_plain_c_timers)

# The suites over the vendor's mesh and driver of tests/abi, whole and broken: a suite that nothing
# fails says nothing.
set(vendor "${PROJECT_SOURCE_DIR}/tests/abi/vendor")
add_library(vendor_conformance OBJECT "${vendor}/murmur_test.cpp" "${vendor}/beat_test.cpp"
  mesh_conformance.cpp timers_conformance.cpp scripted_timers.cpp)
target_link_libraries(vendor_conformance PRIVATE queen_warnings queen::plugin_api GTest::gtest)
target_include_directories(vendor_conformance PRIVATE "${CMAKE_CURRENT_SOURCE_DIR}" "${vendor}")
add_library(vendor_plugins STATIC "${vendor}/murmur.cpp" "${vendor}/beat.cpp")
target_link_libraries(vendor_plugins PRIVATE queen_warnings queen::plugin_api)

queen_test(vendor_conformance_test
  LABELS plugin
  SOURCES $<TARGET_OBJECTS:vendor_conformance>
  DEPENDS vendor_plugins queen::plugin_api)

function(broken_vendor name source from to fails)
  queen_broken_copy(${name} TEST_OBJECTS vendor_conformance SOURCE tests/abi/vendor/${source}
    FROM "${from}" TO "${to}" FAILS ${fails} DEPENDS vendor_plugins queen::plugin_api LABELS plugin)
endfunction()

broken_vendor(mesh_hears_itself murmur.cpp
  "if (other != this && other->channel_ == channel_) {
            other->host_" "if (other->channel_ == channel_) {
            other->host_"
  Murmur/MeshConformance.NobodyHearsItselfAndNobodyPassesOn/Class)
broken_vendor(mesh_always_listened murmur.cpp
  "return started > 1" "return true"
  Murmur/MeshConformance.WithoutPeersItIsSilent/Class)
broken_vendor(mesh_has_peers_after_its_stop murmur.cpp
  "    if (std::find(links.begin(), links.end(), this) == links.end()) {
        return;
    }
    for (const Murmur*" "    for (const Murmur*"
  Murmur/MeshConformance.AfterItsStopALinkIsSilent/Class)
broken_vendor(batches_never_released beat.cpp
  "        host_.release(before);
" ""
  Beat/TimersConformance.WhatIsDueIsFiredAndItsBatchForgotten/Class)
broken_vendor(outages_counted beat.cpp
  "\"not now\", false" "\"not now\", true"
  Beat/TimersConformance.F41_ADatabaseThatIsAwayCountsAgainstNoTimer/Class)
broken_vendor(poison_never_filed beat.cpp
  "fine && answer.exhausted > 0 ? Step::file : next()" "next()"
  Beat/TimersConformance.F40_WhatCanNeverBeFiredHoldsNobodyUpAndIsFiledInTheEnd/Class)
broken_vendor(calls_after_stop beat.cpp
  "    stopped_ = true" ""
  Beat/TimersConformance.AfterItsStopItBeginsNoCallWhereverItIs/Class)
broken_vendor(asks_in_a_loop beat.cpp
  "            pause_ = options_.every" "            pause_ = 1ms"
  Beat/TimersConformance.AHostThatSaysNoIsNotAskedInALoop/Class)
broken_vendor(fires_without_end beat.cpp
  "            ++fired_;
            return next();" "            ++fired_;
            return Step::fire;"
  Beat/TimersConformance.WhatIsDueIsFiredAndItsBatchForgotten/Class)
