# The checks behind `queenctl plugin test`, and the model that `queen-bench what-if` shares with them.
# The checks register themselves, so link the whole archive.
add_library(queen_conformance STATIC
  candidates_conformance.cpp
  delivery.cpp
  isolation.cpp
  key_shares.cpp
  loading.cpp
  mesh_conformance.cpp
  queue_rules.cpp
  scripted_timers.cpp
  simulated_broker.cpp
  simulated_queue.cpp
  simulation.cpp
  subjects.cpp
  timers_conformance.cpp)
target_compile_definitions(queen_conformance PRIVATE QUEEN_STANDALONE_CHECKS)
target_link_libraries(queen_conformance PUBLIC queen::pluginhost PRIVATE queen_warnings)
