# Debian's boto3, awscli and Celery speak the Query protocol. They are installed for Debian's Python.
foreach(name IN ITEMS messages queues access tools command_line lifecycle)
  add_test(NAME sqs.${name} COMMAND /usr/bin/python3 -B -W ignore::ResourceWarning -m unittest -v ${name}_test
    WORKING_DIRECTORY "${CMAKE_CURRENT_SOURCE_DIR}")
  set_tests_properties(sqs.${name} PROPERTIES LABELS sdk TIMEOUT 300
    ENVIRONMENT "QUEEND=$<TARGET_FILE:queend>")
endforeach()
