queen_library(sqs_protocol
  SOURCES
    message.cpp
    protocol/characters.cpp
    protocol/digest.cpp
    protocol/error.cpp
    protocol/json_protocol.cpp
    protocol/query_protocol.cpp
    protocol/signature.cpp
    protocol/value.cpp
    receipt_handle.cpp
  DEPENDS queen::base queen::http_front
  PRIVATE_DEPENDS OpenSSL::Crypto)

queen_library(sqs
  SOURCES
    actions/action.cpp
    actions/batch.cpp
    actions/move_tasks.cpp
    actions/permissions.cpp
    actions/queue_actions.cpp
    actions/receipts.cpp
    actions/receive.cpp
    actions/send.cpp
    fifo.cpp
    queue.cpp
    queues.cpp
    service.cpp
    state.cpp
  DEPENDS queen::sqs_protocol queen::broker queen::http
  PRIVATE_DEPENDS Poco::Foundation)
