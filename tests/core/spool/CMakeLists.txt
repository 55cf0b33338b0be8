queen_test(spool_test LABELS unit SOURCES record_test.cpp DEPENDS queen::spool)
