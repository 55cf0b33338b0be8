# The front over real sockets, and its parts without any.
queen_test(http_front_parts_test
  LABELS unit
  SOURCES
    chunked_test.cpp
    codec_test.cpp
    deadlines_test.cpp
    gate_test.cpp
    reader_test.cpp
  DEPENDS queen::http_front)
queen_unit(http_front_parts_test reader reader_test.cpp)

queen_test(http_front_test
  LABELS http
  SOURCES
    disconnect_test.cpp
    limits_test.cpp
    protocol_test.cpp
    statistics_test.cpp
    stop_test.cpp
  DEPENDS queen::http_front)

queen_test(http_front_property_test
  LABELS property
  SOURCES gate_property_test.cpp
  DEPENDS queen::http_front rapidcheck
  ENVIRONMENT RC_PARAMS=seed=1)
