queen_shipped_plugin(mesh ARCHIVE
  SOURCES budget.cpp incoming.cpp mesh.cpp network.cpp options.cpp outbox.cpp outgoing.cpp poller.cpp proof.cpp
    resolver.cpp roster.cpp sockets.cpp wire.cpp
  DEPENDS queen::shared OpenSSL::Crypto Threads::Threads)
