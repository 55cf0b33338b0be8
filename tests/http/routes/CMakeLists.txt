queen_test(http_routes_test LABELS http
  SOURCES
    access_test.cpp
    ack_test.cpp
    api.cpp
    body_encoding_test.cpp
    configure_test.cpp
    encryption_test.cpp
    error_map_test.cpp
    groups_test.cpp
    headers_test.cpp
    lease_test.cpp
    letters_test.cpp
    metrics_test.cpp
    names_test.cpp
    openapi_test.cpp
    outage_test.cpp
    pop_parameters_test.cpp
    pop_test.cpp
    push_test.cpp
    resources_test.cpp
    router_test.cpp
    system_test.cpp
    tenancy_test.cpp
    timers_show_test.cpp
    timers_test.cpp
    transaction_test.cpp
    warnings_test.cpp
  DEPENDS queen_test_support queen_test_tokens queen::http queen::model queen::settings OpenSSL::Crypto Poco::Foundation)
add_dependencies(http_routes_test queend sqlscan)
queen_unit(http_routes_test second body_encoding_test.cpp timers_show_test.cpp timers_test.cpp transaction_test.cpp)
