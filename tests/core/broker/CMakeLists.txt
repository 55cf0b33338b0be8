# Tests of the parts that need no database.
queen_test(broker_test LABELS unit
  SOURCES
    ack/ack_registry_test.cpp
    candidates/reseed_test.cpp
    candidates/source_threads_test.cpp
    long_polling/queue_holders_test.cpp
    pop/consumers_test.cpp
    pop/fill_wait_test.cpp
    pop/parking_test.cpp
    pop/held_messages_test.cpp
    pop/pop_size_test.cpp
    pop/queue_configs_test.cpp
    pop/segment_cache_test.cpp
    push/dedup_cache_test.cpp
    push/hash_window_test.cpp
    push/segment_packer_test.cpp
  DEPENDS queen::broker)

# A program of its own, because it replaces operator new.
queen_test(broker_memory_test LABELS unit SOURCES push/dedup_memory_test.cpp DEPENDS queen::broker)

# Tests on a real database. Each subject adds a suite.
queen_test_program(engine_test DEPENDS queen::broker queen_test_support timers_class)

file(GLOB subjects CONFIGURE_DEPENDS */CMakeLists.txt)
foreach(subject IN LISTS subjects)
  cmake_path(GET subject PARENT_PATH folder)
  add_subdirectory("${folder}")
endforeach()
