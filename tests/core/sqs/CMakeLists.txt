queen_test(sqs_protocol_test LABELS unit SOURCES protocol_test.cpp DEPENDS queen::sqs_protocol)
