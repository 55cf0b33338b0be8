queen_test(spool_test LABELS unit
  SOURCES record_test.cpp spool_test.cpp ../../support/temp_directory.cpp
  DEPENDS queen::spool)
