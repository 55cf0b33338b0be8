# Queen broker: options, presets and subdirectories. Nothing is compiled here.
cmake_minimum_required(VERSION 3.25)
project(queen VERSION 0.1.0 LANGUAGES C CXX)

option(QUEEN_BUILD_TESTS "Build the test programs" ON)
set(QUEEN_SANITIZE "" CACHE STRING "Sanitizers of this build: empty, 'address,undefined' or 'thread'")

list(APPEND CMAKE_MODULE_PATH "${CMAKE_CURRENT_SOURCE_DIR}/cmake")
include(QueenToolchain)
include(QueenTargets)
include(QueenBrokenCopy)
include(QueenPlugin)
include(QueenDependencies)
include(QueenPrecompiled)

add_subdirectory(core)
add_subdirectory(plugins)
add_subdirectory(tools)
add_subdirectory(examples)
if(QUEEN_BUILD_TESTS)
  enable_testing()
endif()
add_subdirectory(tests/support) # bench starts brokers as the tests do
add_subdirectory(bench)
if(QUEEN_BUILD_TESTS)
  add_subdirectory(tests)
endif()
queen_precompile("${PROJECT_SOURCE_DIR}")
