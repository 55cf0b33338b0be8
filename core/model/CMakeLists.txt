queen_library(model
  SOURCES customers.cpp argument_filter.cpp encrypted_error.cpp encryption.cpp frame.cpp hash.cpp headers.cpp job_fields.cpp key_weights.cpp names.cpp queue_options.cpp segment.cpp subscription.cpp uuid7.cpp
  DEPENDS queen::base
  PRIVATE_DEPENDS OpenSSL::Crypto PkgConfig::zstd PkgConfig::xxhash)
