# Precompiled headers and optimization levels, assigned to every C++ target by its kind.
#
#   kind      targets                                   optimization
#   product   programs, libraries and plugins           that of the build type
#   cold      code that no message passes through       at most -O1
#   test      test code and broken copies               -O0: it runs once, so compiling costs more
#   property  property tests that need no database      -O1: it runs thousands of times
#
# In a release build, the last two have no debug information, which only slows their compilation.
#
# The headers hold no code of ours, so an edit never rebuilds them. tools/tidy runs without them,
# unless it has --units, and therefore reports a missing #include.
#
# Poco 1.11 calls its own format() unqualified, which is ambiguous once std::format is declared. Its
# header therefore comes first.
set(queen_product_headers <Poco/Format.h>
  <algorithm> <array> <atomic> <charconv> <chrono> <condition_variable> <coroutine> <deque>
  <expected> <filesystem> <functional> <future> <list> <map> <memory> <mutex> <optional> <random>
  <ranges> <set> <span> <sstream> <stop_token> <string> <string_view> <thread> <unordered_map>
  <unordered_set> <variant> <vector>)
set(queen_cold_headers ${queen_product_headers})
set(queen_test_headers ${queen_product_headers} <fstream> <gtest/gtest.h> <gmock/gmock.h>)
set(queen_property_headers ${queen_test_headers} <rapidcheck.h>)
set(queen_test_version ${GTest_VERSION})
set(queen_property_version ${GTest_VERSION})
set(queen_cold_options $<$<CONFIG:RelWithDebInfo,Release>:-O1>)
set(queen_test_options -O0 $<$<CONFIG:RelWithDebInfo>:-g0>)
set(queen_property_options -O1 $<$<CONFIG:RelWithDebInfo>:-g0>)

# Poco's targets define feature macros that the C library reads, so every target needs the same ones.
set(queen_poco_macros $<TARGET_PROPERTY:Poco::Foundation,INTERFACE_COMPILE_DEFINITIONS>)

# Plugins hide their symbols, and Clang requires the precompiled header to do the same.
set(queen_visibility $<$<COMPILE_LANG_AND_ID:CXX,Clang>:-fvisibility=hidden$<SEMICOLON>-fvisibility-inlines-hidden>)

function(queen_use_precompiled target kind)
  if(NOT TARGET queen_pch_${kind})
    set(source "${CMAKE_BINARY_DIR}/pch_${kind}.cpp")
    file(CONFIGURE OUTPUT "${source}" CONTENT "")
    # ccache hashes this file instead of the compiled header, which is large and not reproducible.
    file(CONFIGURE OUTPUT "${CMAKE_BINARY_DIR}/CMakeFiles/queen_pch_${kind}.dir/cmake_pch.hxx${CMAKE_PCH_EXTENSION}.sum"
      CONTENT "${queen_${kind}_headers} ${CMAKE_CXX_COMPILER_VERSION} ${Poco_VERSION} ${queen_${kind}_version}")
    add_library(queen_pch_${kind} OBJECT EXCLUDE_FROM_ALL "${source}")
    set_target_properties(queen_pch_${kind} PROPERTIES UNITY_BUILD OFF)
    target_precompile_headers(queen_pch_${kind} PRIVATE ${queen_${kind}_headers})
    target_compile_options(queen_pch_${kind} PRIVATE ${queen_${kind}_options} ${queen_visibility})
    target_link_libraries(queen_pch_${kind} PRIVATE queen_warnings)
    target_compile_definitions(queen_pch_${kind} PRIVATE ${queen_poco_macros})
    if(kind MATCHES "test|property")
      target_link_libraries(queen_pch_${kind} PRIVATE GTest::gmock)
    endif()
  endif()
  target_precompile_headers(${target} REUSE_FROM queen_pch_${kind})
  target_compile_definitions(${target} PRIVATE ${queen_poco_macros})
  # -Wpedantic changes a predefined macro, so it has to match the precompiled header.
  target_compile_options(${target} PRIVATE -Wpedantic ${queen_${kind}_options} ${queen_visibility})
endfunction()

# Assigns units and a kind to each target in `folder` and below. Call it after the last add_subdirectory().
function(queen_precompile folder)
  get_directory_property(targets DIRECTORY "${folder}" BUILDSYSTEM_TARGETS)
  foreach(target IN LISTS targets)
    get_target_property(type ${target} TYPE)
    get_target_property(sources ${target} SOURCES)
    get_target_property(libraries ${target} LINK_LIBRARIES)
    if(type MATCHES "UTILITY|INTERFACE" OR NOT sources MATCHES "\\.cpp")
      set_target_properties(${target} PROPERTIES UNITY_BUILD OFF)
      continue()
    endif()
    queen_make_units(${target})
    get_target_property(kind ${target} QUEEN_KIND)
    if(target MATCHES "^fixture_")
      continue()
    elseif(kind)
      queen_use_precompiled(${target} ${kind})
    elseif(sources MATCHES "property_test\\.cpp" AND libraries MATCHES "rapidcheck" AND NOT target MATCHES "^sql_")
      queen_use_precompiled(${target} property)
    elseif(libraries MATCHES "GTest::")
      queen_use_precompiled(${target} test)
    else()
      queen_use_precompiled(${target} product)
    endif()
  endforeach()
  get_directory_property(children DIRECTORY "${folder}" SUBDIRECTORIES)
  foreach(child IN LISTS children)
    queen_precompile("${child}")
  endforeach()
endfunction()
