queen_test(pluginhost_test
  LABELS unit
  SOURCES options_test.cpp guard_test.cpp tick_driver_test.cpp watchdog_test.cpp
  DEPENDS queen::pluginhost)
