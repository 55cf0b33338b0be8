# The page's checker knows nothing of ours, so it is compiled in rather than linked.
queen_test(metrics_test LABELS unit
  SOURCES
    delivery_log_test.cpp
    exposition_test.cpp
    families_test.cpp
    histogram_test.cpp
    page_test.cpp
    queue_table_test.cpp
    rates_test.cpp
    "${PROJECT_SOURCE_DIR}/tests/support/exposition.cpp"
  DEPENDS queen::metrics)

queen_property(queue_table_property SOURCES queue_table_property_test.cpp DEPENDS queen::metrics RUNS "seed=1 max_success=5000")

# Each way in which the table could be wrong, and the property that sees it.
function(broken_queue_table name from to)
  queen_broken_copy(${name} TEST_OBJECTS queen_queue_table_property SOURCE metrics/queue_table.cpp
    FROM "${from}" TO "${to}" DEPENDS queen::metrics rapidcheck
    ENVIRONMENT "RC_PARAMS=seed=1 max_success=5000")
endfunction()

broken_queue_table(queue_table_without_a_bound "size_.fetch_add(1, std::memory_order_relaxed) >= most_"
  "size_.fetch_add(1, std::memory_order_relaxed) < 0")
broken_queue_table(queue_table_shows_an_old_minute "minute == shard.minute + 1" "minute > shard.minute")
broken_queue_table(queue_table_loses_the_rest "other.add(shard.other.last)" "other.add(QueueFigures{})")
broken_queue_table(queue_table_keeps_idle_names "shard.entries.erase(at)" "std::next(at)")
broken_queue_table(queue_table_shows_the_rest_twice "queue == kOtherQueues" "queue.empty()")
