queen_test(queenctl_unit_test
  LABELS unit
  SOURCES
    arguments_test.cpp
    config_commands_test.cpp
    json_text_test.cpp
    messages_test.cpp
    plugin_commands_test.cpp
    queenctl_test.cpp
    text_table_test.cpp
  DEPENDS queen::ctl queen_test_support)

add_dependencies(queenctl_unit_test hotlist fairshare timers sqlscan)

# Against a server of its own that answers as the test says.
queen_test(queenctl_http_test
  LABELS http
  SOURCES
    ack_command_test.cpp
    candidates_command_test.cpp
    client_test.cpp
    csv_push_test.cpp
    delivery_commands_test.cpp
    groups_commands_test.cpp
    dlq_commands_test.cpp
    mesh_command_test.cpp
    message_commands_test.cpp
    pop_command_test.cpp
    push_command_test.cpp
    queue_commands_test.cpp
    resource_commands_test.cpp
    scripted_server.cpp
    system_commands_test.cpp
    timer_commands_test.cpp
  DEPENDS queen::ctl Poco::Net Poco::Foundation)
queen_unit(queenctl_http_test candidates candidates_command_test.cpp)
queen_unit(queenctl_http_test groups groups_commands_test.cpp)
queen_unit(queenctl_http_test mesh mesh_command_test.cpp)

# Against a real broker.
foreach(name IN ITEMS commands keys)
  queen_python_test(cli.${name} ${name}_test BROKER PATH tests/broker LABELS http TIMEOUT 900)
endforeach()
