# The class alone: no host, no library.
queen_test(sqlscan_test
  LABELS unit
  SOURCES sqlscan_test.cpp
  DEPENDS sqlscan_class)
