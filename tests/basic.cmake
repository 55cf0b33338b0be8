# The label `basic`: an end-to-end test of each feature that the README names. ./test runs these and the
# unit tests, and installs only QUEEN_BASIC_TEST_PACKAGES for them.

# The README's commands, and the HTTP API with each of the two sources. The suite includes the timers.
queen_label(basic docs docs_test)
queen_label(basic http/conformance http_conformance_test.1.hotlist http_conformance_test.1.sqlscan)

# Several brokers with the mesh.
queen_label(basic cluster cluster_announce_test.hotlist)

# Strategies: swaps and experiments, a vendor's plugin that is built out of tree, isolation, Lua, and
# predictions and comparisons from a recording.
queen_label(basic reload reload_test)
queen_label(basic abi plugin_vendor_build_same_compiler plugin_vendor_same_compiler)
queen_label(basic strategies strategies.guide strategies.plugins)
queen_label(basic compare bench_ab_test.recording)
foreach(program IN ITEMS plugin_vendor_test unfair fixture_regions fixture_moody)
  queen_label_program(${program} basic)
endforeach()

# Both libraries: jobs, transactions, limits, streams and workflows. Then the test mode and the frameworks.
foreach(language IN ITEMS python typescript)
  queen_label(basic clients clients.${language}_jobs clients.${language}_flows)
endforeach()
queen_label(basic examples examples.testing)
queen_label(basic clients clients.django clients.fastapi clients.fastify)

# The SQS and SQL interfaces.
queen_label(basic sdk sdk.sqs)
queen_label(basic broker broker.push.options)

# The console in a browser.
if(QUEEN_BUILD_CONSOLE)
  queen_label(basic console console.pages)
endif()
