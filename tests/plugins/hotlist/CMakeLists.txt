# The classes alone: no host, no library.
queen_test(hotlist_test
  LABELS unit
  SLOW_IF_SANITIZED ManyLeases.* TIMEOUT 900
  SOURCES agenda_test.cpp floor_test.cpp hotlist_test.cpp hotlist_floor_test.cpp hotlist_hearsay_test.cpp
    hotlist_leases_test.cpp hotlist_memory_test.cpp hotlist_order_test.cpp interner_test.cpp ring_test.cpp
    sub_ring_settle_test.cpp sub_ring_test.cpp
  DEPENDS hotlist_class)

# With the broker's walks over it.
queen_test(hotlist_churn_test LABELS unit
  SLOW_IF_SANITIZED *.NamesOfAbandoned*:*.PendingAndRecently* TIMEOUT 900
  SOURCES hotlist_churn_test.cpp DEPENDS hotlist_class queen::broker)

include(schedule.cmake OPTIONAL)
