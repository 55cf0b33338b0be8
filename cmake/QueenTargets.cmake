# queen_library(<folder name> SOURCES ... DEPENDS ... PRIVATE_DEPENDS ...)
# One folder, one target: queen_<name>, alias queen::<name>. Headers are found as <name>/file.hpp.
function(queen_library name)
  cmake_parse_arguments(ARG "" "" "SOURCES;DEPENDS;PRIVATE_DEPENDS" ${ARGN})
  add_library(queen_${name} STATIC ${ARG_SOURCES})
  add_library(queen::${name} ALIAS queen_${name})
  target_include_directories(queen_${name} PUBLIC "${PROJECT_SOURCE_DIR}/core")
  target_link_libraries(queen_${name} PUBLIC ${ARG_DEPENDS} PRIVATE queen_warnings ${ARG_PRIVATE_DEPENDS})
endfunction()
