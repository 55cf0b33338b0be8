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
 * Memory. Arguments are valid until the callee returns, so it must copy anything that it keeps.
 * Only `cookie` changes owner: take() creates it and settle() receives it exactly once.
 *
 * Times are int64 nanoseconds on the host's steady clock. Names are UTF-8, contain no NUL and are
 * not NUL-terminated: use `size`.
 *
 * Compatibility. Within an ABI major version, a struct that begins with `size` may gain fields at
 * its end. Read a field only if it lies within `size`. All other structs (views and array elements)
 * are frozen. A change of meaning requires a new extension id ("queen.candidates/2"), and a change
 * of layout requires a new QUEEN_ABI_MAJOR.
 *
 * Return values. Unless noted, an int32_t result of 0 means success. The host counts any other
 * value as a contract violation and keeps running. */
#ifndef QUEEN_PLUGIN_ABI_H
#define QUEEN_PLUGIN_ABI_H
#include <stddef.h>
#include <stdint.h>

#define QUEEN_ABI_MAGIC 0x4E455551u /* the bytes "QUEN" on a little-endian machine */
#define QUEEN_ABI_MAJOR 1u
#define QUEEN_ABI_MINOR 6u

/* The lowest ABI minor version that supports each plugin kind. A plugin declares this version
 * unless it uses newer features. */
#define QUEEN_CANDIDATES_MINOR 0u
#define QUEEN_MESH_MINOR 1u
#define QUEEN_TIMERS_MINOR 1u

/* The platform of this build. A plugin and its host must have the same one. */
#if defined(__x86_64__)
#define QUEEN_PLATFORM "linux-x86_64"
#elif defined(__aarch64__)
#define QUEEN_PLATFORM "linux-aarch64"
#elif defined(__riscv)
#define QUEEN_PLATFORM "linux-riscv64"
#elif defined(__powerpc64__)
#define QUEEN_PLATFORM "linux-ppc64le"
#else
#define QUEEN_PLATFORM "linux" /* the host still compares the machine in the ELF header */
#endif

#define QUEEN_BUILD_ASAN 0x1u
#define QUEEN_BUILD_TSAN 0x2u

#define QUEEN_ENTRY_SYMBOL "queen_plugin"
#define QUEEN_STAMP_SECTION ".queen.stamp"

/* ABI metadata. The host reads it from the file before loading the library, so an incompatible
 * plugin never runs. This layout will never change. */
typedef struct queen_build_stamp {
    uint32_t magic;
    uint32_t size; /* sizeof(queen_build_stamp) when the plugin was built */
    uint16_t abi_major;
    uint16_t abi_minor;      /* lowest host minor version that the plugin requires */
    uint32_t build;          /* QUEEN_BUILD_*; must equal the host's */
    char platform[32];       /* QUEEN_PLATFORM */
    char exact_host[32];     /* required host version, or "" for any with this ABI */
    char plugin_id[48];      /* reverse-DNS for vendors: "com.acme.priority" */
    char plugin_version[16]; /* version of the plugin itself */
} queen_build_stamp;

typedef struct queen_str {
    const char* data;
    size_t size;
} queen_str;

typedef struct queen_uuid {
    uint8_t bytes[16]; /* all zero: not known */
} queen_uuid;

typedef struct queen_error {
    uint32_t size;
    int32_t code;      /* 0 = ok, else a queen_error_code */
    char option[48];   /* the invalid option, or ""; the host adds file:line:column */
    char message[256]; /* one sentence, no trailing newline */
} queen_error;

enum queen_error_code { QUEEN_OK = 0, QUEEN_FAILED = 1, QUEEN_BAD_OPTION = 2 };

enum queen_option_type {
    QUEEN_OPTION_INT = 1,
    QUEEN_OPTION_DURATION = 2, /* YAML "30s", "250ms"; a bare number is an error */
    QUEEN_OPTION_STRING = 3,
    QUEEN_OPTION_BOOL = 4,
    QUEEN_OPTION_LIST = 5 /* ABI 1.2. option_str() returns the items, each followed by a NUL */
};

/* One row of a plugin's option table. The host validates the configuration against the table before
 * it creates an instance. */
typedef struct queen_option {
    const char* name;
    int32_t type;         /* queen_option_type */
    int32_t reserved;     /* 0 */
    const char* unit;     /* "partitions", "ns"; "" for none */
    const char* fallback; /* YAML text of the default; NULL = the option is required */
    int64_t min, max;     /* inclusive, in `unit`; durations in ns; ignored for strings and bools */
    const char* doc;      /* one line */
    const char* env;      /* environment variable that overrides YAML, or NULL */
    const char* inherits; /* core setting used when the option is absent, or NULL */
} queen_option;

enum queen_log_level { QUEEN_LOG_ERROR = 1, QUEEN_LOG_WARNING, QUEEN_LOG_INFO, QUEEN_LOG_DEBUG };

/* Broker services for all plugins. Each instance has its own queen_host, which is valid until
 * destroy() returns. */
typedef struct queen_host {
    uint32_t size;
    uint32_t reserved;
    void* self;
    int64_t (*now)(const struct queen_host* host); /* [any] monotonic clock */
    void (*log)(const struct queen_host* host, int32_t level, queen_str text); /* [any] */
    /* [main] Reads the effective value of an option. Returns non-zero if no option has that name
     * and type. Durations are in ns, and booleans are 0 or 1. */
    int32_t (*option_int)(const struct queen_host* host, const char* name, int64_t* out);
    int32_t (*option_str)(const struct queen_host* host, const char* name, queen_str* out);
    /* [any] Returns NULL if the host does not support the extension. */
    const void* (*extension)(const struct queen_host* host, const char* id);
} queen_host;

typedef struct queen_plugin_entry {
    uint32_t size;
    uint32_t option_count;
    const queen_option* options; /* static data, used to validate the configuration */
    /* [any] Returns the function table for an id such as QUEEN_CANDIDATES, or NULL if the plugin is
     * of another kind. A plugin implements exactly one kind. */
    const void* (*get_factory)(const char* extension_id);
} queen_plugin_entry;

/* ---- Candidate sources: select the partitions for a pop ---- */

#define QUEEN_CANDIDATES "queen.candidates/1"
#define QUEEN_HOST_CANDIDATES "queen.host.candidates/1"

/* `key` is the tenant, the byte 0x1f and the name. The wake gate uses the same key. */
typedef struct queen_queue {
    queen_str key, tenant, name;
} queen_queue;

typedef struct queen_scope {
    queen_queue queue;
    queen_str group;
} queen_scope;

enum queen_ready_state {
    QUEEN_NOTHING = 0,  /* nothing is pending: the pop parks without a query */
    QUEEN_READY = 1,    /* take() has candidates */
    QUEEN_COLD = 2,     /* no state yet: take() will return QUEEN_PICK_SCAN or QUEEN_LOADING */
    QUEEN_ASK_STORE = 3 /* unknown: the host checks the database, once per scope */
};

typedef struct queen_readiness {
    int32_t state; /* queen_ready_state */
    int32_t reserved;
    uint64_t partitions; /* estimates, biased low; 0 when not known */
    uint64_t messages;
    int64_t next_due; /* when a partition may become ready; INT64_MAX if unknown */
} queen_readiness;

typedef struct queen_take {
    queen_scope scope;
    uint32_t round;      /* starts at 0; a pop has at most 4 rounds */
    uint32_t partitions; /* maximum number of partitions to claim */
    uint64_t messages;   /* maximum number of messages to deliver */
    uint64_t limit;      /* maximum number of names: clamp(8 x partitions, 16, 256) */
} queen_take;

/* Valid only during take(). A duplicate name or a name over the limit is ignored and counted as a
 * contract violation. */
typedef struct queen_name_sink {
    void* self;
    int32_t (*add)(void* self, queen_str partition, uint64_t token); /* 0: room for more */
} queen_name_sink;

enum queen_pick {
    QUEEN_PICK_NONE = 0,  /* no candidates; this is the last round */
    QUEEN_PICK_NAMES = 1, /* claim among the names given to the sink */
    QUEEN_PICK_SCAN = 2   /* let the database select the partitions */
};

#define QUEEN_HOLDS_WINDOW 0x1u /* the source has already applied windowBuffer */
/* ABI 1.2, with QUEEN_PICK_NONE: the source is loading the scope and will call wake(). Even a
 * non-waiting pop waits for that, for up to 2 s, before the database selects the partitions. */
#define QUEEN_LOADING 0x2u
/* ABI 1.6, with counts: a higher priority in one partition does not displace another's count. */
#define QUEEN_OVERRIDES_PRIORITIES 0x4u
#define QUEEN_USES_WEIGHTS 0x8u /* ABI 1.6: the source follows the weights of the keys */

typedef struct queen_selection {
    int32_t pick; /* queen_pick */
    uint32_t flags;
    int64_t window; /* with QUEEN_HOLDS_WINDOW: the windowBuffer applied, in ns */
    void* cookie;   /* passed to settle() exactly once, even if the pop fails; may be NULL */
} queen_selection;

enum queen_verdict_kind {
    QUEEN_TOOK_LEASED = 1, /* delivered under a lease until `until` */
    QUEEN_TOOK_ACKED = 2,  /* delivered and committed; with `until`, from an unordered queue */
    QUEEN_EMPTY = 3,       /* nothing deliverable */
    QUEEN_LEASED = 4,      /* another consumer holds the lease until `until` */
    QUEEN_REQUEUE = 5      /* not evaluated: the pop was full, failed or was abandoned */
};

typedef struct queen_verdict {
    uint64_t token; /* from take(); 0 if the database selected the partition */
    queen_str partition;
    queen_uuid partition_id; /* zero if unknown */
    int32_t kind;            /* queen_verdict_kind */
    int32_t drained;         /* 1: the claim reached the partition's end */
    uint64_t frames;
    int64_t until; /* steady ns; 0 when it does not apply */
} queen_verdict;

enum queen_origin {
    QUEEN_ORIGIN_PUSH = 1,
    QUEEN_ORIGIN_TRANSACTION = 2, /* also dead-letter replay */
    QUEEN_ORIGIN_PEER = 3,
    QUEEN_ORIGIN_TIMER = 4
};

typedef struct queen_mark {
    queen_str partition;
    queen_uuid partition_id; /* zero when not known */
    uint64_t frames;
} queen_mark;

typedef struct queen_queue_config {
    int64_t delay;   /* delayedProcessing, ns */
    int64_t window;  /* windowBuffer, ns */
    int64_t read_at; /* when the configuration was read from the database */
} queen_queue_config;

typedef struct queen_reseed_row {
    queen_str partition;
    queen_uuid partition_id;
} queen_reseed_row;

/* ABI 1.2. The messages of a partition that a group has not consumed. */
typedef struct queen_backlog {
    int64_t messages; /* -1 if not known */
    int64_t oldest;   /* when the first of them was stored; can be negative */
} queen_backlog;

/* ABI 1.4 */
typedef struct queen_waiting_priority {
    queen_str partition;
    queen_uuid partition_id; /* all zero if unknown */
    int32_t priority;        /* 1 to 5; higher first */
    uint32_t reserved;
} queen_waiting_priority;

/* ABI 1.5. The leased messages of a partition in a queue without ordering. */
typedef struct queen_running {
    queen_uuid partition_id;
    uint64_t jobs;
    uint64_t finished; /* unless 0, the number has fallen by this much, and `jobs` is not set */
} queen_running;

/* ABI 1.6. What else the broker knows with a queen_running. A time is -1 if it is not known. */
typedef struct queen_usage {
    int64_t duration;   /* with `finished`: the sum of the durations that their acks state, in ns */
    int64_t leased_for; /* with `finished`: the time since this broker delivered them, in ns */
    uint32_t weight;    /* of the key; 0 if not known */
    uint32_t limit;     /* with a weight: of the key's running jobs; 0 for none */
} queen_usage;

/* ABI 1.6. The queue of a take, as far as its claims have shown. */
#define QUEEN_QUEUE_UNORDERED 0x1u /* counts apply, and pops may share a partition */
#define QUEEN_QUEUE_KEYED 0x2u
#define QUEEN_QUEUE_RATED 0x4u /* a rate limits the starts of the whole queue */

/* ABI 1.6. Valid only during take_v3(). */
typedef struct queen_counts {
    uint64_t batch;       /* the messages that the pop asks for */
    uint32_t queue_flags; /* QUEEN_QUEUE_... */
    uint32_t reserved;
    /* Like the sink's add(), whose `self` it takes, with the number of messages to take from the
     * partition. 0 offers a spare one. PostgreSQL grants the counts as far as messages and limits
     * allow, and deals the remainder in the offered order. */
    int32_t (*add)(void* self, queen_str partition, uint64_t token, uint32_t count);
} queen_counts;

#define QUEEN_RESEED_ENOUGH 2 /* returned by reseed_page() to stop the scan */
#define QUEEN_MISSED_FORGET 2 /* returned by missed() to request a state reset */

typedef void (*queen_stat_fn)(void* self, queen_str name, double value);

/* Broker services for candidate sources. */
typedef struct queen_host_candidates {
    uint32_t size;
    uint32_t reserved;
    /* [any, no plugin lock held] Wakes pops parked on the queue. A NULL `group` means all
     * groups. */
    void (*wake)(const queen_host* host, const queen_queue* queue, const queen_str* group,
                 uint64_t ready);
    /* [any] Starts a partition scan and returns immediately. A worker calls configured(), then
     * reseed_page() for each page, then reseed_done() exactly once. A page covers up to 10,000
     * partitions and lists those that may have messages, so it can be empty. Several pages indicate
     * a large queue. A non-zero `window` limits the scan to partitions written in the last `window`
     * ns. */
    void (*reseed)(const queen_host* host, const queen_scope* scope, uint64_t ticket,
                   int64_t window);
    /* [any] Moves the next tick() to `when` if that is earlier. */
    void (*tick_at)(const queen_host* host, int64_t when);

    /* ABI 1.3. [any, no plugin lock held] Wakes one waiting pop of the scope that carries this
     * consumer id, if there is one. */
    void (*wake_consumer)(const queen_host* host, const queen_scope* scope, queen_str consumer);

    /* ABI 1.4. [any, plugin locks may be held] Divides a limit among the brokers of a database.
     * `demand` is the part of the limit `name` that this broker would use, from 0 to 1. Returns the
     * part that it may use, which is above 0. It does not wait, so the result reflects earlier
     * calls. Call it once a second; a demand that is not repeated lapses in three seconds. */
    double (*cluster_share)(const queen_host* host, const queen_scope* scope, queen_str name,
                            double demand);
} queen_host_candidates;

/* The first five functions are required. The rest may be NULL. */
typedef struct queen_candidates {
    uint32_t size;
    uint32_t reserved;
    void* (*create)(const queen_host* host, queen_error* error); /* [main] NULL on failure */
    /* [main, or the worker that makes the last settle() call] No other call on this instance runs
     * concurrently or afterwards. */
    void (*destroy)(void* self);
    /* [worker] Reports whether the scope has candidates. Must not create or change state. */
    int32_t (*peek)(void* self, const queen_scope* scope, queen_readiness* out);
    /* [worker] Offers candidate partitions to `sink`. */
    int32_t (*take)(void* self, const queen_take* take, const queen_name_sink* sink,
                    queen_selection* out);
    /* [worker] Reports the claim results. Called exactly once for each successful take() that
     * returned a cookie or offered names. Treat a name without a verdict as QUEEN_REQUEUE. */
    int32_t (*settle)(void* self, const queen_scope* scope, void* cookie,
                      const queen_verdict* verdicts, size_t count);
    /* [worker] Reports new messages after their commit. A NULL `group` means all groups. */
    int32_t (*mark)(void* self, const queen_queue* queue, const queen_str* group, int32_t origin,
                    const queen_mark* marks, size_t count);
    /* [worker] Reports the end of a lease. `covered` is set if the whole batch was completed. */
    int32_t (*released)(void* self, const queen_queue* queue, queen_str group,
                        const queen_uuid* partition_id, int32_t covered);
    /* [worker] Reports the id of a partition. */
    int32_t (*learn)(void* self, const queen_queue* queue, queen_str partition,
                     const queen_uuid* partition_id);
    /* [worker] Discards cached state. A NULL `queue` or `group` matches all. */
    int32_t (*forget)(void* self, queen_str tenant, const queen_str* queue, const queen_str* group);
    /* [worker] Reports the configuration of a queue. */
    int32_t (*configured)(void* self, const queen_queue* queue, const queen_queue_config* config);
    /* [worker] Delivers one page of a scan. Return QUEEN_RESEED_ENOUGH to stop the scan. Any other
     * non-zero value also stops it, but counts as a contract violation. */
    int32_t (*reseed_page)(void* self, const queen_scope* scope, uint64_t ticket,
                           const queen_reseed_row* rows, size_t count);
    /* [worker] Called exactly once for each reseed() request. */
    int32_t (*reseed_done)(void* self, const queen_scope* scope, uint64_t ticket, int32_t complete);
    /* [ticker] Returns the time of the next tick, or INT64_MAX for none. */
    int64_t (*tick)(void* self, int64_t now);
    /* [any] */
    void (*stats)(void* self, void* sink, queen_stat_fn add);
    /* [worker] Reports that marks from other brokers may have been lost in any scope. The source
     * should soon recheck every scope that it reported as empty. If this function is NULL, fails or
     * returns QUEEN_MISSED_FORGET (which is not an error), the host instead discards the state of
     * each scope at its next pop. */
    int32_t (*missed)(void* self);

    /* ABI 1.2. [main] Called once, after create(). If it returns non-zero, the host reads backlogs
     * and calls the functions below in place of settle(), reseed_page() and configured(). */
    int32_t (*wants_backlog)(void* self);
    /* [worker] backlogs[i] belongs to verdicts[i] and excludes the batch that the pop took. */
    int32_t (*settle_v2)(void* self, const queen_scope* scope, void* cookie,
                         const queen_verdict* verdicts, const queen_backlog* backlogs,
                         size_t count);
    /* [worker] backlogs[i] belongs to rows[i] and includes leased messages. */
    int32_t (*reseed_page_v2)(void* self, const queen_scope* scope, uint64_t ticket,
                              const queen_reseed_row* rows, const queen_backlog* backlogs,
                              size_t count);
    /* [worker] Scans report the queue's `priority`. It is NULL in other calls. */
    int32_t (*configured_v2)(void* self, const queen_queue* queue, const queen_queue_config* config,
                             const int32_t* priority);

    /* ABI 1.3. [worker] Called in place of take(). `consumer` is the pop's consumerId, or empty.
     * `*max_messages` is 0 on entry. With QUEEN_PICK_NAMES, another value limits the claim to that
     * many messages. */
    int32_t (*take_v2)(void* self, const queen_take* take, queen_str consumer,
                       const queen_name_sink* sink, queen_selection* out, uint64_t* max_messages);
    /* [main] Called once, after create(). A non-zero result declares that the source withholds
     * claimable partitions on purpose. A pop that gets no candidates from it then does not search
     * the database, and the host calls withheld_until() before it overrides the source. */
    int32_t (*withholds)(void* self);
    /* [worker] Called for a claimable partition that has had no delivery for a long time. Set
     * `*until`, which is INT64_MIN on entry, to the time until which the partition is or was
     * withheld. Only a wait after that time counts as starvation, up to the broker's
     * pop.withhold_limit. To wake waiting pops, report the same time in `next_due`. */
    int32_t (*withheld_until)(void* self, const queen_scope* scope, queen_str partition,
                              int64_t* until);

    /* ABI 1.4. [worker] Reports partitions in which messages with a priority above 0 are waiting.
     * A NULL `group` means all groups: the messages are new, and older ones may have a higher
     * priority. Otherwise the priority is the partition's highest. A claim that reaches a partition
     * reports it again before settle(), unless only priority 0 is left. */
    int32_t (*prioritized)(void* self, const queen_queue* queue, const queen_str* group,
                           const queen_waiting_priority* partitions, size_t count);

    /* ABI 1.5. [worker] Tells a source that wants backlogs how many jobs of some partitions are
     * running on all brokers. It follows each settle() and reseed_page() with the partitions that
     * they have named, and each ack that this broker has applied. */
    int32_t (*running)(void* self, const queen_scope* scope, const queen_running* partitions,
                       size_t count);

    /* ABI 1.6. [worker] Called in place of take_v2(). A source that gives counts may offer an
     * unordered partition to several pops at once, and no pop then shares it without the source. */
    int32_t (*take_v3)(void* self, const queen_take* take, queen_str consumer,
                       const queen_name_sink* sink, const queen_counts* counts,
                       queen_selection* out, uint64_t* max_messages);
    /* [worker] Called in place of running(). usages[i] belongs to partitions[i]. */
    int32_t (*running_v2)(void* self, const queen_scope* scope, const queen_running* partitions,
                          const queen_usage* usages, size_t count);
} queen_candidates;

/* ---- Mesh: carries hints between brokers that share a database ---- */

#define QUEEN_MESH "queen.mesh/1"
#define QUEEN_HOST_MESH "queen.host.mesh/1"
#define QUEEN_HOST_DATABASE "queen.host.database/1"

enum queen_hint_kind {
    QUEEN_HINT_STORED = 1,     /* messages were stored in `partition` */
    QUEEN_HINT_MOVED = 2,      /* cursors of `group` were moved or deleted; partition empty: all */
    QUEEN_HINT_CONFIGURED = 3, /* the queue's configuration changed */
    QUEEN_HINT_DELETED = 4,    /* the queue was deleted */
    QUEEN_HINT_SWITCHED = 5    /* the cluster-wide switch `subject` was set */
};

/* Notifies other brokers of a change. A hint is advisory: the receiver reads the actual state from
 * the database. Fields that do not apply are empty. */
typedef struct queen_hint {
    int32_t kind;     /* queen_hint_kind */
    int32_t enabled;  /* QUEEN_HINT_SWITCHED: the new value */
    queen_str tenant; /* UUID string; empty means all tenants */
    queen_str queue;
    queen_str partition;
    queen_str group;
    /* QUEEN_HINT_SWITCHED: "maintenance" (pushes), "pop_maintenance", "timers_schedule" or
     * "timers_fire". A mesh must also carry values that it does not know.
     * QUEEN_HINT_STORED: the highest priority in decimal, or empty for 0. A mesh may drop it. */
    queen_str subject;
} queen_hint;

/* The status of a peer. The strings are valid only during the call. */
typedef struct queen_peer {
    queen_str address;                /* configured or remote address; may repeat */
    queen_str server_id;              /* empty until the handshake */
    int32_t connected;                /* 1: hints can be sent to it */
    int32_t alive;                    /* 1: it sent data within the dead threshold */
    int64_t silent;                   /* ns since it last sent data; INT64_MAX: never */
    uint64_t sent, received, dropped; /* frames */
    uint64_t queued;                  /* frames waiting to be sent */
} queen_peer;

typedef void (*queen_peer_fn)(void* self, const queen_peer* peer);

/* Broker services for mesh plugins. */
typedef struct queen_host_mesh {
    uint32_t size;
    uint32_t reserved;
    /* [any, including mesh threads] Delivers hints received from a peer. Copies them and returns
     * immediately. Call it only between the call to start() and the return of stop(). */
    void (*heard)(const queen_host* host, const queen_hint* hints, size_t count);
    /* [any, including mesh threads] Reports that hints may have been lost, because an inbound
     * connection was established or received hints were dropped. Returns immediately. The broker
     * then queries the database, so call it once per event rather than once per hint. It may be
     * called during the same period as heard(). */
    void (*missed)(const queen_host* host);
} queen_host_mesh;

/* For plugins that open their own connections to the broker's database. */
typedef struct queen_host_database {
    uint32_t size;
    uint32_t reserved;
    /* [any] Returns a libpq connection string that is valid until destroy() returns. It includes
     * credentials, so never log it. */
    queen_str (*conninfo)(const queen_host* host);
} queen_host_database;

/* All functions except stats and peers are required. */
typedef struct queen_mesh {
    uint32_t size;
    uint32_t reserved;
    void* (*create)(const queen_host* host, queen_error* error); /* [main] NULL on failure */
    void (*destroy)(void* self); /* [main] after stop(); no other call runs or follows */
    /* [main] Called once, when the broker is ready to receive hints. If the port is in use, log and
     * count the problem and return 0; the broker continues without peers. A non-zero result aborts
     * startup, and stop() is not called. */
    int32_t (*start)(void* self, queen_error* error);
    /* [main] Stops the mesh's threads. Called once, possibly during [worker] calls. */
    void (*stop)(void* self);
    /* [worker] Returns non-zero if any peer would receive hints. Called for every push, so it must
     * not take a lock. */
    int32_t (*listened)(void* self);
    /* [worker] Queues hints for every peer, or drops and counts them. Must not block. */
    int32_t (*publish)(void* self, const queen_hint* hints, size_t count);
    void (*stats)(void* self, void* sink, queen_stat_fn add); /* [any] */
    void (*peers)(void* self, void* sink, queen_peer_fn add); /* [any] */
} queen_mesh;

/* ---- Timer drivers: decide when scheduled messages are appended to the log ---- */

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
