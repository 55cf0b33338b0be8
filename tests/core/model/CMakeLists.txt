queen_test(model_test LABELS unit
  SOURCES encryption_test.cpp frame_test.cpp hash_test.cpp headers_test.cpp key_weights_test.cpp names_test.cpp queue_options_test.cpp segment_test.cpp
          subscription_test.cpp uuid7_test.cpp
  DEPENDS queen::model PkgConfig::zstd)
queen_unit(model_test segment segment_test.cpp)

queen_test(model_property_test LABELS property
  SOURCES frame_property_test.cpp names_property_test.cpp uuid7_property_test.cpp
  DEPENDS queen::model rapidcheck rapidcheck_gtest
  ENVIRONMENT "RC_PARAMS=seed=1 max_success=1000")
