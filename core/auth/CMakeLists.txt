queen_library(auth
  SOURCES authenticator.cpp fetch.cpp keys.cpp published_keys.cpp queue_limit.cpp tls_context.cpp
    verifier.cpp
  DEPENDS queen::settings queen::base
  PRIVATE_DEPENDS queen::model OpenSSL::SSL OpenSSL::Crypto Poco::NetSSL Poco::Net Poco::Foundation)
