# Debian packages only; docs/dependencies.md says what each is for.
find_package(Threads REQUIRED)
find_package(Poco REQUIRED COMPONENTS Foundation Net NetSSL Crypto Util DataPostgreSQL)
# With _DEBUG, Poco's headers declare std::format before they call their own format(), which is then ambiguous.
get_target_property(poco_macros Poco::Foundation INTERFACE_COMPILE_DEFINITIONS)
list(FILTER poco_macros EXCLUDE REGEX ":_DEBUG>$")
set_property(TARGET Poco::Foundation PROPERTY INTERFACE_COMPILE_DEFINITIONS ${poco_macros})
find_package(OpenSSL 3.0 REQUIRED)
find_package(PostgreSQL REQUIRED)
find_package(yaml-cpp REQUIRED)
find_package(ZLIB REQUIRED)
find_package(PkgConfig REQUIRED)
pkg_check_modules(zstd REQUIRED IMPORTED_TARGET libzstd)
pkg_check_modules(xxhash REQUIRED IMPORTED_TARGET libxxhash)
pkg_check_modules(jemalloc REQUIRED IMPORTED_TARGET jemalloc)
pkg_check_modules(lua REQUIRED IMPORTED_TARGET lua5.4-c++)
# Its own CMake package wants curl and a web server for parts that are not used.
pkg_check_modules(prometheus REQUIRED IMPORTED_TARGET prometheus-cpp-core)
find_library(CSV_LIBRARY csv REQUIRED) # it has no package file
find_package(Boost 1.74 CONFIG REQUIRED COMPONENTS filesystem system)
if(QUEEN_BUILD_TESTS)
  find_package(GTest REQUIRED)
  find_package(rapidcheck REQUIRED)
  # It uses std::aligned_storage, which Clang reports even in a system header.
  target_compile_options(rapidcheck INTERFACE $<$<CXX_COMPILER_ID:Clang>:-Wno-deprecated-declarations>)
endif()
