# TLS on the HTTP server alone, and between queenctl and a real broker.
queen_test(tls_test LABELS http
  SOURCES broker_test.cpp listener_test.cpp support.cpp
  DEPENDS queen_test_tokens queen::auth queen::ctl queen::http_front queen_test_support Poco::NetSSL OpenSSL::SSL)
add_dependencies(tls_test queend shipped_plugins)
