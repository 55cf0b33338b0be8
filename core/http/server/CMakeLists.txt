# The network side of core/http: everything between a socket and a Request.
queen_library(http_front
  SOURCES
    chunked.cpp
    codec.cpp
    front.cpp
    gate.cpp
    handshake.cpp
    listener.cpp
    loop.cpp
    mailbox.cpp
    message.cpp
    reader.cpp
    tls_stream.cpp
    transfer.cpp
  DEPENDS queen::base Threads::Threads
  PRIVATE_DEPENDS OpenSSL::SSL Poco::Net Poco::Foundation)
