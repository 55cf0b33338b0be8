queen_test(http_parsing_test LABELS unit
  SOURCES body_test.cpp
  DEPENDS queen::http)
