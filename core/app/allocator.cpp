// The broker's jemalloc options. The environment variable MALLOC_CONF overrides them.
#include <jemalloc/jemalloc.h>

// A thread cannot reuse memory that is free in another arena, so many arenas raise the resident
// size. The background thread returns free pages to the kernel while the broker is idle.
__attribute__((visibility("default"))) const char* malloc_conf =
    "narenas:4,background_thread:true,max_background_threads:1";
