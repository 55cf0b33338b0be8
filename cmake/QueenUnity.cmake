# Unity builds. With CMAKE_UNITY_BUILD, the files of a target are compiled as one unit, so that the
# templates they share are instantiated once. Files in one unit need distinct file-local names.
# The units name their files by relative paths, so that two checkouts share the compiler cache.

# queen_unit(<target> <unit> <file or folder>...)
# Moves sources of the target into a unit of their own: to keep a name apart, or to keep the units
# of a large library short enough to compile side by side.
function(queen_unit target unit)
  foreach(name IN LISTS ARGN)
    queen_cpp_sources(${target} sources)
    list(FILTER sources INCLUDE REGEX "/${name}(/|$)")
    if(NOT sources)
      message(FATAL_ERROR "queen_unit: ${target} has no source ${name}")
    endif()
    list(TRANSFORM sources PREPEND "${PROJECT_SOURCE_DIR}/")
    set_source_files_properties(${sources} TARGET_DIRECTORY ${target} PROPERTIES UNITY_GROUP ${unit})
  endforeach()
endfunction()

# Puts the remaining C++ sources of the target into its main unit. units.txt lists the target and the
# unit of every source for `tools/tidy --units`.
file(WRITE "${CMAKE_BINARY_DIR}/units.txt" "")
function(queen_make_units target)
  set_target_properties(${target} PROPERTIES UNITY_BUILD_MODE GROUP UNITY_BUILD_RELOCATABLE ON)
  queen_cpp_sources(${target} sources)
  list(TRANSFORM sources PREPEND "${PROJECT_SOURCE_DIR}/")
  foreach(source IN LISTS sources)
    get_source_file_property(unit "${source}" TARGET_DIRECTORY ${target} UNITY_GROUP)
    if(NOT unit)
      set(unit main)
      set_source_files_properties("${source}" TARGET_DIRECTORY ${target} PROPERTIES UNITY_GROUP main)
    endif()
    file(APPEND "${CMAKE_BINARY_DIR}/units.txt" "${target}.${unit} ${source}\n")
  endforeach()
endfunction()

# The C++ sources of the target that are not generated, relative to the root of the project.
function(queen_cpp_sources target result)
  get_target_property(sources ${target} SOURCES)
  get_target_property(folder ${target} SOURCE_DIR)
  list(FILTER sources INCLUDE REGEX "\\.cpp$")
  set(paths "")
  foreach(source IN LISTS sources)
    cmake_path(ABSOLUTE_PATH source BASE_DIRECTORY "${folder}" NORMALIZE)
    cmake_path(IS_PREFIX CMAKE_BINARY_DIR "${source}" generated)
    if(EXISTS "${source}" AND NOT generated)
      cmake_path(RELATIVE_PATH source BASE_DIRECTORY "${PROJECT_SOURCE_DIR}")
      list(APPEND paths "${source}")
    endif()
  endforeach()
  set(${result} ${paths} PARENT_SCOPE)
endfunction()
