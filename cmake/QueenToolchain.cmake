# Compiler and linker settings shared by every target of the tree.
set(queen_oldest_GNU 16)
set(queen_oldest_Clang 22)
if(CMAKE_CXX_COMPILER_VERSION VERSION_LESS "${queen_oldest_${CMAKE_CXX_COMPILER_ID}}")
  message(FATAL_ERROR "Queen broker needs GCC 16 or Clang 22, but ${CMAKE_CXX_COMPILER} is version "
                      "${CMAKE_CXX_COMPILER_VERSION}. Remove ${CMAKE_BINARY_DIR}, and set CC and CXX to a newer one.")
endif()

set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF) # there are none, and a scanned file cannot join a unity unit
set(CMAKE_C_STANDARD 23)
set(CMAKE_C_EXTENSIONS OFF)
# One code model for programs and plugins, so that they share a precompiled header.
add_compile_options(-fPIC -fno-semantic-interposition)
set(CMAKE_CXX_FLAGS_RELWITHDEBINFO "-O2 -g1")
set(CMAKE_C_FLAGS_RELWITHDEBINFO "-O2 -g1")
set(CMAKE_CXX_FLAGS_DEBUG "-O1 -g1")
set(CMAKE_C_FLAGS_DEBUG "-O1 -g1")

# Headers are found as "cli/file.hpp". Only quoted includes search the root, whose folder `compare`
# has the name of a standard header.
add_compile_options(-iquote${PROJECT_SOURCE_DIR})

# The broker finds its plugins beside itself: bin/ and plugins/ in the build tree,
# bin/ and lib/queen/plugins/ when installed.
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY "${CMAKE_BINARY_DIR}/bin")
set(QUEEN_PLUGIN_OUTPUT_DIRECTORY "${CMAKE_BINARY_DIR}/plugins")

find_program(QUEEN_CCACHE ccache)
if(QUEEN_CCACHE)
  # base_dir and the prefix map make objects of two clones equal, so that the cache hits across them.
  set(CMAKE_CXX_COMPILER_LAUNCHER
      env CCACHE_BASEDIR=${CMAKE_SOURCE_DIR} CCACHE_NOHASHDIR=1 CCACHE_DEPEND=1 CCACHE_PCH_EXTSUM=1
      CCACHE_SLOPPINESS=pch_defines,time_macros,include_file_mtime,include_file_ctime ${QUEEN_CCACHE})
  set(CMAKE_C_COMPILER_LAUNCHER ${CMAKE_CXX_COMPILER_LAUNCHER})
endif()
# ccache passes paths relative to the build folder. Either way, __FILE__ is relative to the root.
cmake_path(RELATIVE_PATH CMAKE_SOURCE_DIR BASE_DIRECTORY "${CMAKE_BINARY_DIR}" OUTPUT_VARIABLE queen_relative_root)
add_compile_options(-ffile-prefix-map=${CMAKE_SOURCE_DIR}/= -ffile-prefix-map=${queen_relative_root}/=)

find_program(QUEEN_LLD ld.lld)
if(QUEEN_LLD)
  set(CMAKE_LINKER_TYPE LLD)
endif()

if(QUEEN_SANITIZE)
  add_compile_options(-fsanitize=${QUEEN_SANITIZE} -fno-omit-frame-pointer -fno-sanitize-recover=all)
  add_link_options(-fsanitize=${QUEEN_SANITIZE})
endif()

# Warnings are errors in our code; headers of dependencies are SYSTEM and stay silent.
add_library(queen_warnings INTERFACE)
target_compile_options(queen_warnings INTERFACE -Wall -Wextra -Wpedantic -Werror -Wno-missing-field-initializers)
if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
  # With no timestamp and no absolute header path, ccache shares objects between checkouts.
  set(CMAKE_CXX_COMPILE_OPTIONS_USE_PCH -Xclang -include-pch -Xclang <PCH_FILE>)
  add_compile_options("SHELL:-Xclang -fno-pch-timestamp")
  target_compile_options(queen_warnings INTERFACE -Wno-overlength-strings) # embedded files
  target_compile_options(queen_warnings INTERFACE -Wno-c2y-extensions) # __COUNTER__
  if(QUEEN_SANITIZE MATCHES "address")
    add_compile_options(-g1)
    # ccache hashes the file only under the option's older name, and does not make its path relative.
    add_compile_options(-fsanitize-blacklist=${queen_relative_root}/tests/fuzz/sanitizer_ignorelist.txt)
  endif()
  return()
endif()
# GCC otherwise starts to collect garbage at 128 MiB, which takes several percent of a large unit's time.
add_compile_options(--param=ggc-min-heapsize=524288)
if(CMAKE_UNITY_BUILD) # GCC takes the files of a unit for headers, which may not use file-local types
  target_compile_options(queen_warnings INTERFACE $<$<COMPILE_LANGUAGE:CXX>:-Wno-subobject-linkage>)
endif()
if(QUEEN_SANITIZE)
  # GCC sees through a sanitizer's checks worse and calls what is initialised uninitialised (its manual says
  # so of -fsanitize). The release build, with the same sources and more optimisation, keeps the warning.
  target_compile_options(queen_warnings INTERFACE -Wno-maybe-uninitialized)
endif()
