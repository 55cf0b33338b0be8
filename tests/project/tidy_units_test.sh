#!/usr/bin/env bash
# tidy_units_test.sh ROOT: `tools/tidy --units` on a small tree with a finding in every kind of file.
set -euo pipefail
root=$1
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
cd "$scratch"
mkdir core tests tools
cp "$root"/tools/{tidy,tidy_units.py,lib.sh} tools
cp "$root"/{.clang-tidy,CMakePresets.json} .
echo 'offers_package() { false; }' >>tools/lib.sh # install nothing
echo tests/exempt.cpp >tools/tidy-exempt.txt
cat >CMakeLists.txt <<TEXT
cmake_minimum_required(VERSION 3.25)
project(small CXX)
include("$root/cmake/QueenUnity.cmake")
add_library(small core/first.cpp core/second.cpp core/own_flags.cpp tests/user.cpp tests/exempt.cpp)
set_source_files_properties(core/own_flags.cpp PROPERTIES COMPILE_DEFINITIONS OWN)
queen_main_unit(small)
TEXT
reported=(core/{first,in_no_target,own_flags,second}.cpp tests/{alone.hpp,included.hpp,user.cpp})
for file in "${reported[@]}" tests/exempt.cpp; do
    echo "inline int ${file//[\/.]/_}() { return sizeof(sizeof(int)); }" >"$file"
done
echo '#include "included.hpp"' >>tests/user.cpp
sed -i '1i #ifdef OWN' core/own_flags.cpp
echo '#endif' >>core/own_flags.cpp
echo /build/ >.gitignore
git init --quiet

if tools/tidy --units >output 2>&1; then
    echo "the findings did not fail the run"
    exit 1
fi
cat output
grep -q '7 files, in 4 runs' output
diff <(printf '%s\n' "${reported[@]}") <(grep -oP '(core|tests)/\w+\.[ch]pp(?=:\d+:\d+: error: )' output | LC_ALL=C sort)
