# conformance(<name> <plugin target> [flags]): `queenctl plugin test` must pass.
function(conformance name plugin)
  add_test(NAME conformance.${name} COMMAND queenctl plugin test $<TARGET_FILE:${plugin}> ${ARGN})
  set_tests_properties(conformance.${name} PROPERTIES LABELS plugin TIMEOUT 300)
  queen_label_program(${plugin} plugin)
endfunction()

foreach(plugin hotlist sqlscan fairshare ranked sticky mesh timers)
  conformance(${plugin} ${plugin})
endforeach()
conformance(ranked_backlog ranked --options "order: backlog")
conformance(ranked_fair ranked --options "order: fair, weights: [customer1=9], max_wait: 100ms")
conformance(limits limits --options "rate: ['*=20', customer1=2], in_flight: ['*=2', customer2=1]")
conformance(fairshare_affinity fairshare --options "affinity: 200ms")
add_fixture(regions "${PROJECT_SOURCE_DIR}/sdk/templates/regions.cpp")
conformance(regions fixture_regions)
foreach(recipe ageing deadlines largest-first regions)
  conformance(script_${recipe} script --options "file: '${PROJECT_SOURCE_DIR}/examples/scripts/${recipe}.lua'")
endforeach()
conformance(mesh_secret mesh --options "secret: a secret that is long enough")
foreach(fixture plain_c plain_c_mesh plain_c_timers vendor_recent vendor_murmur vendor_beat)
  conformance(${fixture} fixture_${fixture})
endforeach()

add_fixture(faulty faulty.cpp)
queen_test(plugin_kit_test
  LABELS plugin
  SOURCES plugin_kit_test.cpp
  DEPENDS queen_test_support)
set(flags "-Werror")
if(QUEEN_SANITIZE)
  string(APPEND flags " -fsanitize=${QUEEN_SANITIZE}")
endif()
set(compilers "-DCMAKE_C_COMPILER=${CMAKE_C_COMPILER} -DCMAKE_CXX_COMPILER=${CMAKE_CXX_COMPILER}")
target_compile_definitions(plugin_kit_test PRIVATE
  "QUEEN_VENDOR_FLAGS=\"${compilers} '-DCMAKE_C_FLAGS=${flags}' '-DCMAKE_CXX_FLAGS=${flags}'\"")
add_dependencies(plugin_kit_test queenctl queend fixture_faulty hotlist fairshare sqlscan timers meshpg ranked)

# The suites over the vendor's mesh and driver of tests/abi, whole and broken: a suite that nothing
# fails says nothing.
set(vendor "${PROJECT_SOURCE_DIR}/tests/abi/vendor")
set(checks "${PROJECT_SOURCE_DIR}/sdk/conformance")
add_library(vendor_conformance OBJECT "${vendor}/murmur_test.cpp" "${vendor}/beat_test.cpp"
  "${checks}/mesh_conformance.cpp" "${checks}/timers_conformance.cpp" "${checks}/scripted_timers.cpp")
target_link_libraries(vendor_conformance PRIVATE queen_warnings queen::plugin_api GTest::gtest)
target_include_directories(vendor_conformance PRIVATE "${checks}" "${vendor}")
add_library(vendor_plugins STATIC "${vendor}/murmur.cpp" "${vendor}/beat.cpp")
target_link_libraries(vendor_plugins PRIVATE queen_warnings queen::plugin_api)

queen_test(vendor_conformance_test
  LABELS plugin
  SOURCES $<TARGET_OBJECTS:vendor_conformance>
  DEPENDS vendor_plugins queen::plugin_api)

function(broken_vendor name source from to fails)
  queen_broken_copy(${name} TEST_OBJECTS vendor_conformance SOURCE tests/abi/vendor/${source}
    FROM "${from}" TO "${to}" FAILS ${fails} DEPENDS vendor_plugins queen::plugin_api)
endfunction()

broken_vendor(mesh_hears_itself murmur.cpp
  "if (other != this && other->channel_ == channel_) {
            other->host_" "if (other->channel_ == channel_) {
            other->host_"
  Murmur/MeshConformance.HintsAreNotEchoedOrForwarded/Class)
broken_vendor(mesh_always_listened murmur.cpp
  "return started > 1" "return true"
  Murmur/MeshConformance.WithoutPeersItIsSilent/Class)
broken_vendor(mesh_has_peers_after_its_stop murmur.cpp
  "    if (std::find(links.begin(), links.end(), this) == links.end()) {
        return;
    }
    for (const Murmur*" "    for (const Murmur*"
  Murmur/MeshConformance.AStoppedLinkIsSilent/Class)
broken_vendor(batches_never_released beat.cpp
  "        host_.release(before);
" ""
  Beat/TimersConformance.DueTimersFireAndBatchesAreReleased/Class)
broken_vendor(outages_counted beat.cpp
  "\"not now\", false" "\"not now\", true"
  Beat/TimersConformance.AnOutageCostsNoAttempts/Class)
broken_vendor(poison_never_filed beat.cpp
  "fine && answer.exhausted > 0 ? Step::file : next()" "next()"
  Beat/TimersConformance.AFailingTimerBecomesADeadLetter/Class)
broken_vendor(calls_after_stop beat.cpp
  "    stopped_ = true" ""
  Beat/TimersConformance.NoCallStartsAfterStop/Class)
broken_vendor(asks_in_a_loop beat.cpp
  "            pause_ = options_.every" "            pause_ = 1ms"
  Beat/TimersConformance.RejectedCallsAreNotRetriedInALoop/Class)
broken_vendor(fires_without_end beat.cpp
  "            ++fired_;
            return next();" "            ++fired_;
            return Step::fire;"
  Beat/TimersConformance.DueTimersFireAndBatchesAreReleased/Class)
