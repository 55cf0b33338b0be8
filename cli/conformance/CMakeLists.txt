# The checks behind `queenctl plugin test`. They register themselves, so link the whole archive.
set(sdk_checks "${PROJECT_SOURCE_DIR}/sdk/conformance")
add_library(queen_conformance STATIC
  "${sdk_checks}/candidates_conformance.cpp"
  "${sdk_checks}/mesh_conformance.cpp"
  "${sdk_checks}/scripted_timers.cpp"
  "${sdk_checks}/timers_conformance.cpp"
  delivery.cpp
  key_shares.cpp
  subjects.cpp)
target_include_directories(queen_conformance PRIVATE "${sdk_checks}")
target_compile_definitions(queen_conformance PRIVATE QUEEN_STANDALONE_CHECKS)
target_link_libraries(queen_conformance PUBLIC queen::simulator PRIVATE queen_warnings)
