queen_test(ranked_test
  LABELS plugin
  SOURCES parts_test.cpp ranked_test.cpp ranked_broker_test.cpp withholding_test.cpp
  DEPENDS queen::store queen_test_support)
foreach(plugin IN ITEMS ranked limits sticky)
  target_sources(ranked_test PRIVATE "${PROJECT_SOURCE_DIR}/plugins/${plugin}/${plugin}.cpp")
endforeach()
queen_unit(ranked_test withholding withholding_test.cpp)
target_include_directories(ranked_test PRIVATE "${PROJECT_SOURCE_DIR}/plugins")
add_dependencies(ranked_test queend ranked limits sticky)

queen_test(fairshare_test
  LABELS plugin
  SOURCES fairshare_test.cpp policies_test.cpp
  DEPENDS queen::simulator)
add_dependencies(fairshare_test fairshare script)
