# Debian's boto3, awscli and Celery speak the Query protocol. They are installed for Debian's Python.
foreach(name IN ITEMS messages queues access tools command_line lifecycle encryption)
  queen_python_test(sqs.${name} ${name}_test BROKER LABELS sdk)
endforeach()
