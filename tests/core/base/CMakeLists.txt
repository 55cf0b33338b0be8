queen_test(base_test LABELS unit
  SOURCES assert_test.cpp text/base64_test.cpp json/json_differential_test.cpp json/json_document_test.cpp json/json_test.cpp
          json/json_writer_test.cpp manual_test.cpp
          burst_workers_test.cpp text/text_input_test.cpp permits_test.cpp text/text_test.cpp text/text_time_test.cpp ticker_test.cpp
          repeat_test.cpp response_budget_test.cpp task_test.cpp
  DEPENDS queen::base)

queen_test(base_property_test LABELS property
  SOURCES json/json_property_test.cpp text/text_property_test.cpp
  DEPENDS queen::base rapidcheck rapidcheck_gtest
  ENVIRONMENT "RC_PARAMS=seed=1 max_success=1000")
