// Runs programs under Valgrind's callgrind, and reads their counts while they run.
#pragma once
#include "harness/sql_session.hpp"
#include "harness/temp_directory.hpp"

#include <sys/types.h>

#include <cstdint>
#include <filesystem>
#include <string>

namespace queen::bench {

/// Its functions throw std::runtime_error. It must outlive the programs that it has wrapped.
class Callgrind {
public:
    Callgrind();

    /// A program that runs this broker under callgrind.
    std::string wrap_broker(const std::string& queend) const;
    /// The same for the newest PostgreSQL, as a value of EmbeddedPostgres::Options::server_root.
    std::string wrap_postgres() const;

    /// These return the instructions since the previous call.
    /// @param profile unless it is empty, receives them by function, for callgrind_annotate
    std::int64_t count_broker(pid_t broker, std::uint16_t port,
                              const std::filesystem::path& profile) const;
    std::int64_t count_backend(pid_t backend, test::SqlSession& sql,
                               const std::filesystem::path& profile) const;

private:
    void wrap(const std::string& program, std::string_view trigger,
              const std::filesystem::path& wrapper) const;
    std::int64_t collect(pid_t process, const std::filesystem::path& profile, bool waits) const;

    const test::TempDirectory directory_;
    const std::filesystem::path output_; ///< PostgreSQL may run as another user
};

} // namespace queen::bench
