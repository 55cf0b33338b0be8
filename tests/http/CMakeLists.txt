add_subdirectory(server)
add_subdirectory(parsing)
add_subdirectory(routes)
add_subdirectory(conformance)

# Tests that start brokers of their own.
queen_test_objects(queen_broker_fixture SOURCES broker/broker_fixture.cpp DEPENDS queen_test_support)
queen_test_program(http_test DEPENDS queen_broker_fixture queen_test_support queen_test_tokens queen::http)
add_dependencies(http_test queend shipped_plugins)

foreach(topic groups letters retention)
  queen_suite(http_${topic}_test PROGRAM http_test EACH_SOURCE LABELS http SOURCES broker/${topic}_test.cpp)
endforeach()
queen_suite(http_safety_test PROGRAM http_test EACH_SOURCE LABELS http SOURCES broker/safety_test.cpp
  SLOW *TenThousandQueues)
foreach(topic data_cost metrics retry_delay system)
  queen_suite(http_${topic}_test PROGRAM http_test LABELS http SOURCES broker/${topic}_test.cpp)
endforeach()
queen_suite(http_broker_test PROGRAM http_test EACH_SOURCE LABELS http
  SOURCES broker/acks_test.cpp broker/life_test.cpp broker/resources_test.cpp broker/visibility_test.cpp
    broker/waiting_test.cpp)
queen_suite(http_broker_stress_test PROGRAM http_test EACH_SOURCE LABELS slow TIMEOUT 600
  SOURCES broker/stress_test.cpp)
queen_suite(http_security_test PROGRAM http_test LABELS http
  SOURCES broker/encryption_test.cpp broker/security_test.cpp broker/tenants_test.cpp)
queen_suite(http_isolation_test PROGRAM http_test LABELS http
  SOURCES broker/enqueue_test.cpp broker/isolation_test.cpp)
queen_suite(http_analytics_test PROGRAM http_test LABELS http
  SOURCES analytics/analytics_test.cpp analytics/fetch_test.cpp analytics/positions_test.cpp
    analytics/tenant_delete_test.cpp analytics/traces_test.cpp)
queen_suite(http_resends_test PROGRAM http_test LABELS http
  SOURCES resends/resends_property_test.cpp resends/resends_test.cpp)
queen_suite(http_streams_test PROGRAM http_test LABELS http crash SOURCES streams/streams_test.cpp)
queen_unit(http_test second analytics resends streams tenants_test.cpp)

# A program of its own, so that the asan build need not compile the others.
queen_test_program(http_transaction_test DEPENDS queen_broker_fixture queen_test_support)
add_dependencies(http_transaction_test queend shipped_plugins)
queen_suite(http_transaction_test PROGRAM http_transaction_test EACH_SOURCE LABELS http
  SOURCES broker/transaction_test.cpp)
