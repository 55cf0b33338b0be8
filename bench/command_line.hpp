// Option handling that several commands share. A usage error is a std::invalid_argument.
#pragma once
#include "base/json/json.hpp"
#include "cli/arguments.hpp"
#include "load/deployment.hpp"
#include "load/workload.hpp"

#include <filesystem>
#include <iostream>

namespace queen::bench {

inline constexpr ctl::Flag kCommonFlags[] = {
    {"queend", "PATH", "broker program to start (the queend beside queen-bench)"},
    {"json", "", "print the results as JSON"},
    {"quiet", "", "do not print progress to standard error"},
    {"help", "", "show this help"},
};

std::vector<ctl::Flag> join(std::initializer_list<std::span<const ctl::Flag>> lists);

/// Unwraps a result that depends on the user's input.
template <class T>
T valid(Result<T> result) {
    return require<T, std::invalid_argument>(std::move(result));
}

void check_usage(bool ok, const std::string& message);
std::string read_file(const std::string& path, std::size_t max_bytes = 1U << 20U);
/// Finds a bad path before a measurement, without touching an existing file.
void check_writable(const std::filesystem::path& file);
void save(const std::filesystem::path& file, const std::string& content);
std::string queend_path(const ctl::Arguments& arguments);

/// The workloads in --file, or the built-in ones.
std::vector<Workload> known_workloads(const ctl::Arguments& arguments);
Workload find_workload(const std::vector<Workload>& all, const std::string& name);
using Overrides = std::vector<std::pair<std::string, std::string>>;
/// The keys and values of --duration and --set.
Overrides overrides_of(const ctl::Arguments& arguments);
void apply_overrides(const Overrides& overrides, Workload& workload);
/// Prints the table for --list. @return the exit status
int list(const std::vector<Workload>& workloads);

/// Standard error, unless --quiet is given.
std::ostream& progress(const ctl::Arguments& arguments);

template <class Results>
void report(const ctl::Arguments& arguments, const Results& results) {
    if (arguments.has("json")) {
        std::string text;
        json::Writer writer(text);
        write(writer, results);
        std::cout << text << "\n";
    } else {
        print(std::cout, results);
    }
}

} // namespace queen::bench
