foreach(name IN ITEMS openapi cleanup
    states queues tasks steps waits children freeze options limits limits_model notices stored_values claim_oracle operators keys
    declarations versions_model backlog sagas key_controls reports bursts rates running scheduling progress slots commands short_paths idle
    search alarms alert levels incidents outages onsets delayed_removal ownership replays first_pop cancelled_dead positions single_job output
    continuation entities wakes guards missing_key late_acks delayed_resend id_conflicts consumers history mending seek_preview)
  queen_python_test(jobs.${name} ${name}_test BROKER LABELS http TIMEOUT 600)
endforeach()
# These have tests marked @slow, or run more seeds.
foreach(name IN ITEMS claim_oracle progress rates running short_paths stored_values)
  queen_python_test(jobs.${name}.slow --all ${name}_test BROKER LABELS slow TIMEOUT 600 ENVIRONMENT QUEEN_TEST_SEEDS=40)
endforeach()
foreach(parts IN ITEMS 1_and_2 3_and_4 5_and_6)
  queen_python_test(jobs.levels.${parts}.slow levels_test.Levels.test_parts_${parts} BROKER LABELS slow TIMEOUT 600)
endforeach()
queen_quick(jobs.states jobs.steps jobs.limits)
