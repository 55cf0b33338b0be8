# The checks behind `queenctl plugin test`. They register themselves, so link the whole archive.
add_library(queen_conformance STATIC
  candidates_conformance.cpp
  delivery.cpp
  isolation.cpp
  mesh_conformance.cpp
  scripted_timers.cpp
  simulated_queue.cpp
  subjects.cpp
  timers_conformance.cpp)
target_compile_definitions(queen_conformance PRIVATE QUEEN_STANDALONE_CHECKS)
target_link_libraries(queen_conformance PUBLIC queen::pluginhost PRIVATE queen_warnings)
queen_optimize_less(queen_conformance)
