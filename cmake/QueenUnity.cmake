# Unity builds. With CMAKE_UNITY_BUILD, the files of a target are compiled as one unit, so that the
# templates they share are instantiated once. Files in one unit need distinct file-local names.
#
# CMake's own unity files include their sources by absolute path, so two checkouts would share no
# object in the compiler cache. This module writes the units instead.
set(QUEEN_UNITY_BUILD ${CMAKE_UNITY_BUILD})
set(CMAKE_UNITY_BUILD OFF)

# queen_unit(<target> <unit> <file or folder>...)
# Moves sources of the target into a unit of their own: to keep a name apart, or to keep the units
# of a large library short enough to compile side by side.
function(queen_unit target unit)
  queen_cpp_sources(${target} sources)
  foreach(name IN LISTS ARGN)
    set(matching ${sources})
    list(FILTER matching INCLUDE REGEX "/${name}(/|$)")
    if(NOT matching)
      message(FATAL_ERROR "queen_unit: ${target} has no source ${name}")
    endif()
    list(TRANSFORM matching PREPEND "${PROJECT_SOURCE_DIR}/")
    set_source_files_properties(${matching} TARGET_DIRECTORY ${target} PROPERTIES UNITY_GROUP ${unit})
  endforeach()
endfunction()

# Puts the remaining C++ sources of the target into its main unit, and replaces the sources with their
# units. A generated file, or one with definitions or options of its own, stays apart. units.txt lists
# the target and the unit of every source for `tools/tidy --units`.
file(WRITE "${CMAKE_BINARY_DIR}/units.txt" "")
function(queen_make_units target)
  get_target_property(sources ${target} SOURCES)
  get_target_property(folder ${target} SOURCE_DIR)
  set(apart "")
  set(units "")
  set(lines "")
  foreach(source IN LISTS sources)
    cmake_path(ABSOLUTE_PATH source BASE_DIRECTORY "${folder}" NORMALIZE OUTPUT_VARIABLE path)
    cmake_path(IS_PREFIX CMAKE_BINARY_DIR "${path}" generated)
    get_source_file_property(definitions "${path}" TARGET_DIRECTORY ${target} COMPILE_DEFINITIONS)
    get_source_file_property(options "${path}" TARGET_DIRECTORY ${target} COMPILE_OPTIONS)
    if(NOT source MATCHES "\\.cpp$" OR generated OR NOT EXISTS "${path}" OR definitions OR options)
      list(APPEND apart "${source}")
      continue()
    endif()
    get_source_file_property(unit "${path}" TARGET_DIRECTORY ${target} UNITY_GROUP)
    if(NOT unit)
      set(unit main)
    endif()
    list(APPEND units ${unit})
    string(APPEND lines "${target}.${unit} ${path}\n")
    cmake_path(RELATIVE_PATH path BASE_DIRECTORY "${PROJECT_SOURCE_DIR}")
    string(APPEND text_of_${unit} "#include \"${path}\"\n")
  endforeach()
  file(APPEND "${CMAKE_BINARY_DIR}/units.txt" "${lines}")
  if(NOT QUEEN_UNITY_BUILD)
    return()
  endif()
  list(REMOVE_DUPLICATES units)
  foreach(unit IN LISTS units)
    set(file "${CMAKE_BINARY_DIR}/units/${target}.${unit}.cxx")
    file(CONFIGURE OUTPUT "${file}" CONTENT "${text_of_${unit}}" @ONLY)
    list(APPEND apart "${file}")
  endforeach()
  set_target_properties(${target} PROPERTIES SOURCES "${apart}")
endfunction()

# The C++ sources of the target, relative to the root of the project.
function(queen_cpp_sources target result)
  get_target_property(sources ${target} SOURCES)
  get_target_property(folder ${target} SOURCE_DIR)
  list(FILTER sources INCLUDE REGEX "\\.cpp$")
  set(paths "")
  foreach(source IN LISTS sources)
    cmake_path(ABSOLUTE_PATH source BASE_DIRECTORY "${folder}" NORMALIZE)
    cmake_path(RELATIVE_PATH source BASE_DIRECTORY "${PROJECT_SOURCE_DIR}")
    list(APPEND paths "${source}")
  endforeach()
  set(${result} ${paths} PARENT_SCOPE)
endfunction()

# queen_optimize_less(<target>...): for code that no message passes through. -O1 compiles faster.
function(queen_optimize_less)
  set_target_properties(${ARGN} PROPERTIES QUEEN_KIND cold)
endfunction()
