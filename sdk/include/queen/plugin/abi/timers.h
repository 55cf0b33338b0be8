/* Timer drivers: decide when scheduled messages are appended to the log. abi.h has the rules for
 * all calls. */
#ifndef QUEEN_PLUGIN_ABI_TIMERS_H
#define QUEEN_PLUGIN_ABI_TIMERS_H
#include <queen/plugin/abi/common.h>

#define QUEEN_TIMERS "queen.timers/1"
#define QUEEN_HOST_TIMERS "queen.host.timers/1"

#define QUEEN_TIMER_SHARDS 64u  /* fixed; shards reduce contention and have no owner */
#define QUEEN_TIMER_BATCHES 16u /* limit per driver, including claims in progress */

/* The outcome of a database call. */
enum queen_timer_outcome {
    QUEEN_TIMER_OK = 0,
    QUEEN_TIMER_TRANSIENT = 1, /* database unavailable, busy or interrupted; not an attempt */
    QUEEN_TIMER_PERMANENT = 2, /* a retry would fail too; counts as an attempt */
    QUEEN_TIMER_CONFIG = 3,    /* permanent, caused by the schema (SQLSTATE class 42) */
    QUEEN_TIMER_PAUSED = 4,    /* firing is disabled; nothing was done */
    QUEEN_TIMER_CONTENDED = 5  /* contention; not an attempt; other destinations can proceed */
};

enum queen_timer_result {
    QUEEN_TIMER_FIRED = 1,     /* appended and its rows deleted in one transaction */
    QUEEN_TIMER_DUPLICATE = 2, /* already in the log; its rows were deleted */
    QUEEN_TIMER_STALE = 3      /* a row was cancelled or reclaimed; released without firing */
};

/* Claimed timers that share a destination and become one log segment. */
typedef struct queen_timer_segment {
    queen_str tenant;
    uint32_t rows;
    int32_t attempts; /* maximum over its rows */
    uint64_t bytes;   /* packed size; 0 if packing failed, so firing will fail */
    int64_t late;     /* ns overdue, maximum over its rows */
} queen_timer_segment;

/* The result of one queen_host_timers call. Fields that belong to other calls are 0. */
typedef struct queen_timer_answer {
    uint32_t size;
    int32_t outcome; /* queen_timer_outcome */
    queen_str error; /* database error message; empty on success */
    /* due */
    int64_t next_in; /* ns until the next timer; negative if overdue; INT64_MAX if none */
    uint64_t due;    /* number of due timers, at most `cap` */
    int64_t late;    /* ns by which the oldest timer is overdue */
    int32_t capped;  /* 1: more are due than were counted */
    int32_t reserved;
    /* claim: `batch` identifies the rows until release() */
    uint64_t batch; /* 0: nothing was claimed */
    const queen_timer_segment* segments;
    size_t segment_count;
    /* fire: one result per requested segment */
    const int32_t* results; /* queen_timer_result */
    size_t result_count;
    /* fail, dead_letter */
    uint64_t rows;      /* rows requeued or dead-lettered */
    uint64_t exhausted; /* fail: rows with no attempts left; see dead_letter() */
} queen_timer_answer;

/* Database operations for timer drivers. Each call returns immediately. A worker delivers the
 * result through one answered(call), possibly before the call returns.
 *
 * A non-zero return value means that no result follows: the broker is shutting down, or the call is
 * invalid (an unknown batch or segment, too many batches, or a negative time). The host counts
 * invalid calls. Only the database's clock decides when a timer is due. Bit n of `shards` selects
 * shard n. */
typedef struct queen_host_timers {
    uint32_t size;
    uint32_t reserved;
    int32_t (*due)(const queen_host* host, uint64_t call, uint64_t shards, uint32_t cap);
    /* [any] Leases due timers for `lease` ns, oldest first within a shard and fairly across
     * tenants. */
    int32_t (*claim)(const queen_host* host, uint64_t call, uint64_t shards, int64_t lease,
                     uint32_t rows, uint32_t rows_per_tenant);
    /* [any] Fires the segments at the given indexes of a batch in one transaction. */
    int32_t (*fire)(const queen_host* host, uint64_t call, uint64_t batch, const uint32_t* segments,
                    size_t count);
    /* [any] Requeues rows so that they become visible after `backoff` ns. With 0, they are visible
     * immediately and keep their position. If `counted` is set, each row uses one of its `most`
     * attempts. */
    int32_t (*fail)(const queen_host* host, uint64_t call, uint64_t batch, const uint32_t* segments,
                    size_t count, int64_t backoff, queen_str error, int32_t counted, int32_t most);
    /* [any] Dead-letters the rows of this batch that fail() reported as exhausted. */
    int32_t (*dead_letter)(const queen_host* host, uint64_t call, uint64_t batch, int32_t most);
    /* [any] Releases a batch. The broker requeues its remaining rows without a backoff and without
     * counting an attempt. */
    void (*release)(const queen_host* host, uint64_t batch);
    /* [any] Moves the next tick() to `when` if that is earlier. */
    void (*tick_at)(const queen_host* host, int64_t when);
} queen_host_timers;

/* All functions except stats are required. */
typedef struct queen_timers {
    uint32_t size;
    uint32_t reserved;
    void* (*create)(const queen_host* host, queen_error* error); /* [main] NULL on failure */
    void (*destroy)(void* self); /* [main] after stop(); no other call runs or follows */
    /* [main] May run concurrently with other calls. Afterwards the driver must not start database
     * calls, but it still receives the results of calls in progress. */
    void (*stop)(void* self);
    /* [worker] Reports that this broker committed a timer that is due at `earliest`. */
    int32_t (*scheduled)(void* self, int64_t earliest);
    /* [worker] Delivers the result of an accepted call, exactly once. If this function fails, the
     * host releases any batch in the result and calls tick() within a second. */
    int32_t (*answered)(void* self, uint64_t call, const queen_timer_answer* answer);
    /* [ticker] Returns the time of the next tick, or INT64_MAX for none. */
    int64_t (*tick)(void* self, int64_t now);
    void (*stats)(void* self, void* sink, queen_stat_fn add); /* [any] */
} queen_timers;

#endif
