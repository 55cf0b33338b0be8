# queen_library(<folder name> SOURCES ... [COLD_SOURCES ...] DEPENDS ... PRIVATE_DEPENDS ...)
# One folder, one target: queen_<name>, alias queen::<name>. Headers are found as <name>/file.hpp.
function(queen_library name)
  cmake_parse_arguments(ARG "" "" "SOURCES;COLD_SOURCES;DEPENDS;PRIVATE_DEPENDS" ${ARGN})
  add_library(queen_${name} STATIC ${ARG_SOURCES})
  add_library(queen::${name} ALIAS queen_${name})
  target_include_directories(queen_${name} PUBLIC "${PROJECT_SOURCE_DIR}/core")
  target_link_libraries(queen_${name} PUBLIC ${ARG_DEPENDS} PRIVATE queen_warnings ${ARG_PRIVATE_DEPENDS})
  if(ARG_COLD_SOURCES) # no message passes through them; see queen_optimize_less
    add_library(queen_${name}_cold OBJECT ${ARG_COLD_SOURCES})
    target_include_directories(queen_${name}_cold PRIVATE "${PROJECT_SOURCE_DIR}/core")
    target_link_libraries(queen_${name}_cold PRIVATE queen_warnings ${ARG_DEPENDS} ${ARG_PRIVATE_DEPENDS})
    queen_optimize_less(queen_${name}_cold)
    target_sources(queen_${name} PRIVATE $<TARGET_OBJECTS:queen_${name}_cold>)
  endif()
endfunction()

# queen_optimize_less(<target>...): for code that no message passes through. -O1 compiles faster.
function(queen_optimize_less)
  set_target_properties(${ARGN} PROPERTIES QUEEN_KIND cold)
endfunction()
