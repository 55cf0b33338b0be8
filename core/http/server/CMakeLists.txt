# The network side of core/http: everything between a socket and a Request.
queen_library(http_front
  SOURCES
    chunked.cpp
    codec.cpp
    front.cpp
    gate.cpp
    listener.cpp
    loop.cpp
    mailbox.cpp
    message.cpp
    reader.cpp
    transfer.cpp
  DEPENDS queen::base Threads::Threads
  PRIVATE_DEPENDS Poco::Net Poco::Foundation)
