# queen_jobs_test(<entry> <module>...): the modules run in one process, and so on one `shared_broker`.
function(queen_jobs_test entry)
  list(TRANSFORM ARGN APPEND _test)
  queen_python_test(jobs.${entry} ${ARGN} BROKER LABELS http TIMEOUT 900)
endfunction()

queen_jobs_test(states states late_acks consumers delayed_resend cancelled_dead first_pop queues)
queen_jobs_test(operating backlog commands key_controls mending operators positions replays seek_preview)
queen_jobs_test(children children history ownership waits)
queen_jobs_test(workflows steps continuation entities id_conflicts output sagas single_job wakes)

# Each of these needs its own settings, clock or functions.
foreach(name IN ITEMS alarms alert bursts claim_oracle cleanup declarations delayed_removal freeze guards idle
    incidents keys levels limits limits_model missing_key notices onsets openapi options outages progress rates
    reports running scheduling search short_paths slots stored_values tasks versions_model)
  queen_jobs_test(${name} ${name})
endforeach()

# These have tests that are marked @slow or @seeded.
foreach(name IN ITEMS claim_oracle history progress rates running short_paths stored_values versions_model)
  queen_python_test(jobs.${name}.slow --slow ${name}_test BROKER LABELS slow TIMEOUT 600)
endforeach()
foreach(parts IN ITEMS 0_to_2 3_and_4 5_and_6)
  queen_python_test(jobs.levels.${parts}.slow levels_test.Levels.test_parts_${parts} BROKER LABELS slow TIMEOUT 600)
endforeach()
