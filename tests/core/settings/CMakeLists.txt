queen_test(settings_test
  LABELS unit
  SLOW_IF_SANITIZED Load.AnyText*:Load.EveryCut*
  SOURCES
    address_test.cpp
    authentication_test.cpp
    connection_test.cpp
    environment_test.cpp
    load_test.cpp
    schema_test.cpp
    secrets_test.cpp
    table_test.cpp
    values_test.cpp
    yaml_test.cpp
  DEPENDS queen_temp_directory queen::settings)
