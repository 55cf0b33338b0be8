// Prints results as text for people and as JSON for programs.
#pragma once
#include "base/json/json.hpp"
#include "load/ratios.hpp"
#include "load/suite.hpp"

namespace queen::bench {

void print(std::ostream& out, const Verification& verification);
void print(std::ostream& out, const Measurement& measurement);
void print(std::ostream& out, const Suite& suite);
void print(std::ostream& out, const Comparison& comparison);

void write(json::Writer& json, const Verification& verification);
void write(json::Writer& json, const Measurement& measurement);
void write(json::Writer& json, const Suite& suite);
void write(json::Writer& json, const Comparison& comparison);

template <class T>
void print(std::ostream& out, const std::vector<T>& results) {
    for (const T& result : results) {
        print(out, result);
    }
}

template <class T>
void write(json::Writer& json, const std::vector<T>& results) {
    json.begin_array();
    for (const T& result : results) {
        write(json, result);
    }
    json.end_array();
}

} // namespace queen::bench
