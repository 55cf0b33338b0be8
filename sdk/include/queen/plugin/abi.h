/* queen/plugin/abi.h - the binary interface between the broker and a plugin.
 *
 * This header is plain C11, so a plugin's compiler, standard library and exception model need not
 * match the broker's. candidates.hpp, mesh.hpp, timers.hpp and entry.hpp wrap it for C++.
 *
 * Threads. Each function pointer is tagged with the threads that may call it:
 *   [main]    startup and shutdown; not concurrent with the plugin's other calls unless noted
 *   [worker]  any worker thread; calls may run concurrently
 *   [ticker]  a single thread that runs concurrently with the workers
 *   [any]     any of the above
 * The network thread never calls a plugin. Calls must not block on I/O. Each call has a budget of
 * 1 ms of CPU time, or 1 ms per thousand marks or rows passed to it, and 100 times that in elapsed
 * time. Only the elapsed time is limited for mark(), forget(), publish() and stats().
 *
 * An isolated source runs in a child process of the broker, where one thread makes all calls.
 *
 * Memory. Arguments are valid until the callee returns, so it must copy anything that it keeps.
 * Only `cookie` changes owner: take() creates it and settle() receives it exactly once.
 *
 * Times are int64 nanoseconds on the host's steady clock. Names are UTF-8, contain no NUL and are
 * not NUL-terminated: use `size`.
 *
 * Compatibility. A plugin loads into a broker with the major version of these headers, and at least
 * their minor version. A minor version may add fields at the end of a struct that begins with
 * `size`, or that the host passes alone by pointer. Any other change needs a new major version.
 *
 * Return values. Unless noted, an int32_t result of 0 means success. The host counts any other
 * value as a contract violation and keeps running. */
#ifndef QUEEN_PLUGIN_ABI_H
#define QUEEN_PLUGIN_ABI_H
#include <queen/plugin/abi/candidates.h>
#include <queen/plugin/abi/common.h>
#include <queen/plugin/abi/mesh.h>
#include <queen/plugin/abi/timers.h>

#endif
