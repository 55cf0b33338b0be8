# queen_jobs_test(<entry> <file without _test.py> <label> [<environment>...])
function(queen_jobs_test entry name label)
  set(environment QUEEND=$<TARGET_FILE:queend> QUEENCTL=$<TARGET_FILE:queenctl>
    "PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/sqs:${PROJECT_SOURCE_DIR}/tests/neighbours" ${ARGN})
  add_test(NAME ${entry} COMMAND /usr/bin/python3 -B -W ignore::ResourceWarning -m unittest -v ${name}_test
    WORKING_DIRECTORY "${CMAKE_CURRENT_SOURCE_DIR}")
  set_tests_properties(${entry} PROPERTIES LABELS ${label} TIMEOUT 600 ENVIRONMENT "${environment}")
endfunction()

foreach(name IN ITEMS openapi cleanup
    states queues tasks steps waits children freeze options limits limits_model notices stored_values claim_oracle operators keys
    declarations versions_model backlog sagas key_controls reports bursts rates running scheduling progress slots commands short_paths idle
    search alarms ownership replays)
  queen_jobs_test(jobs.${name} ${name} http)
endforeach()
# These have tests marked @slow, or run more seeds.
foreach(name IN ITEMS claim_oracle progress rates running short_paths stored_values)
  queen_jobs_test(jobs.${name}.slow ${name} slow QUEEN_TEST_SLOW=1 QUEEN_TEST_SEEDS=40)
endforeach()
queen_quick(jobs.states jobs.steps jobs.limits)
