# Real brokers on a full disk, with slow readers and with a blocked log.
foreach(topic disk log responses)
  queen_suite(bounds_${topic}_test PROGRAM crash_test FIRST_START LABELS crash SOURCES ${topic}_test.cpp)
endforeach()
