foreach(name IN ITEMS openapi cleanup
    states queues tasks steps waits children freeze options limits limits_model notices stored_values claim_oracle operators keys
    declarations versions_model backlog sagas key_controls reports bursts rates running scheduling progress slots commands)
  add_test(NAME jobs.${name} COMMAND /usr/bin/python3 -B -W ignore::ResourceWarning -m unittest -v ${name}_test
    WORKING_DIRECTORY "${CMAKE_CURRENT_SOURCE_DIR}")
  set_tests_properties(jobs.${name} PROPERTIES LABELS http TIMEOUT 300 ENVIRONMENT
    "QUEEND=$<TARGET_FILE:queend>;QUEENCTL=$<TARGET_FILE:queenctl>;PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/sqs:${PROJECT_SOURCE_DIR}/tests/neighbours")
endforeach()
set_tests_properties(jobs.progress PROPERTIES TIMEOUT 600)
queen_quick(jobs.states jobs.steps jobs.limits)
