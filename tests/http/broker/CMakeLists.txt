queen_test(http_broker_test EACH_SOURCE LABELS http
  SOURCES
    acks_test.cpp
    broker_fixture.cpp
    life_test.cpp
    resources_test.cpp
    transaction_test.cpp
    visibility_test.cpp
    waiting_test.cpp
  DEPENDS queen_test_support queen::model)
add_dependencies(http_broker_test queend)

queen_test(http_broker_stress_test EACH_SOURCE LABELS slow TIMEOUT 600
  SOURCES stress_test.cpp
  DEPENDS queen_test_support queen::model)
add_dependencies(http_broker_stress_test queend)

# A broker each, since what wakes a parked pop is what this is about.
queen_test(http_retry_delay_test WHOLE LABELS http
  SOURCES retry_delay_test.cpp
  DEPENDS queen_test_support queen::model)
add_dependencies(http_retry_delay_test queend sqlscan hotlist timers)

# Brokers of their own, on one server.
queen_test(http_metrics_test WHOLE LABELS http
  SOURCES metrics_test.cpp
  DEPENDS queen_test_support queen::model)
add_dependencies(http_metrics_test queend sqlscan hotlist timers)

queen_test(http_data_cost_test WHOLE LABELS http
  SOURCES data_cost_test.cpp
  DEPENDS queen_test_support queen::model)
add_dependencies(http_data_cost_test queend shipped_plugins)

queen_test(http_system_test WHOLE LABELS http
  SOURCES system_test.cpp
  DEPENDS queen_test_support queen::model)
add_dependencies(http_system_test queend sqlscan hotlist timers)

queen_test(http_retention_test EACH_SOURCE LABELS http
  SOURCES retention_test.cpp
  DEPENDS queen_test_support queen::model)
add_dependencies(http_retention_test queend)
# Pairs of brokers on one database.
queen_test(http_groups_test EACH_SOURCE LABELS http
  SOURCES groups_test.cpp
  DEPENDS queen_test_support queen::model)
add_dependencies(http_groups_test queend sqlscan hotlist timers)
# A broker on a server that the tests reach as well.
queen_test(http_letters_test EACH_SOURCE LABELS http
  SOURCES letters_test.cpp
  DEPENDS queen_test_support queen::model)
add_dependencies(http_letters_test queend)

queen_test(http_safety_test EACH_SOURCE LABELS http
  SOURCES safety_test.cpp
  DEPENDS queen_test_support queen::model)
add_dependencies(http_safety_test queend shipped_plugins)

# Brokers of their own, on one server.
queen_test(http_security_test WHOLE LABELS http
  SOURCES
    encryption_test.cpp
    security_test.cpp
    tenants_test.cpp
    ../../support/tokens.cpp
  DEPENDS queen_test_support queen::http queen::model OpenSSL::Crypto)
add_dependencies(http_security_test queend sqlscan hotlist timers)

queen_test(http_isolation_test WHOLE LABELS http
  SOURCES enqueue_test.cpp isolation_test.cpp
  DEPENDS queen_test_support)
add_dependencies(http_isolation_test queend shipped_plugins)
