// pluginhost/isolation/process.hpp - starts and ends one child process of an isolated source.
#pragma once
#include "base/descriptor.hpp"
#include "pluginhost/plugin_call.hpp"

#include <sys/types.h>

#include <memory>
#include <string>

namespace queen::pluginhost::isolation {

/// The first argument of a child. The second is the plugin's name, for `ps`.
inline constexpr std::string_view kChildFlag = "--plugin-process";

struct Unmap {
    void operator()(CallRecord* record) const noexcept;
};
/// Maps the shared memory of a descriptor, or with -1 new memory that a fork shares.
/// @errors throws std::system_error
std::unique_ptr<CallRecord, Unmap> map_call_record(int descriptor);

/// A size from a status file of /proc, such as "RssAnon". 0 if it is missing.
std::uint64_t status_bytes(pid_t process, std::string_view field);

/// This program's own executable as a child, with the descriptors of wire.hpp. It inherits no other
/// descriptor, and only the variables that the dynamic loader and the sanitizers read.
///
/// The kernel kills it when the thread that has started it ends.
class Process {
public:
    /// @errors throws std::system_error
    Process(const std::string& name, int library);
    Process(const Process&) = delete;
    Process& operator=(const Process&) = delete;
    ~Process();

    int calls() const noexcept { return calls_.get(); }
    int events() const noexcept { return events_.get(); }
    /// Its standard output and error. Reading does not block.
    int output() const noexcept { return output_.get(); }
    const CallRecord& record() const noexcept { return *record_; }
    /// Its anonymous and shared memory. The kernel can drop the pages of a mapped file.
    std::uint64_t resident_bytes() const;
    bool has_ended() const;
    /// Kills it and the processes that it has started, and waits for it. Call it at most once.
    /// @return how it has ended, such as "crashed with SIGSEGV"
    std::string end();

private:
    Descriptor calls_, events_, output_;
    Descriptor output_writer_; ///< keeps `output_` open, whatever the child closes
    std::unique_ptr<CallRecord, Unmap> record_;
    pid_t pid_ = 0;
};

} // namespace queen::pluginhost::isolation
