/* Candidate sources: select the partitions for a pop. abi.h has the rules for all calls. */
#ifndef QUEEN_PLUGIN_ABI_CANDIDATES_H
#define QUEEN_PLUGIN_ABI_CANDIDATES_H
#include <queen/plugin/abi/common.h>
#include <queen/plugin/abi/weights.h>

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

/* The queue of a take, as far as its claims have shown. */
#define QUEEN_QUEUE_UNORDERED 0x1u /* counts apply, and pops may share a partition */
#define QUEEN_QUEUE_KEYED 0x2u
#define QUEEN_QUEUE_RATED 0x4u /* a rate limits the starts of the whole queue */

typedef struct queen_take {
    queen_scope scope;
    uint32_t round;       /* starts at 0; a pop has at most 4 rounds */
    uint32_t partitions;  /* maximum number of partitions to claim */
    uint64_t messages;    /* maximum number of messages to deliver; no bound in a keyed queue */
    uint64_t limit;       /* maximum number of names to offer, from 16 to 256 */
    uint64_t batch;       /* the messages that the pop asks for */
    queen_str consumer;   /* the pop's consumerId, or empty */
    queen_str labels;     /* the pop's consumerLabels, such as "gpu=yes,region=eu", or empty */
    uint32_t queue_flags; /* QUEEN_QUEUE_... */
    uint32_t reserved;

    /* The rest is zero unless the queue is keyed and the source wants backlogs. */
    uint64_t slots;              /* of the workers that report; 0 if not known */
    uint64_t weights_version;    /* changes with `weights`; 0 while none are known */
    const queen_weight* weights; /* see queen_weight_of(); they can be a few seconds old */
    size_t weight_count;
} queen_take;

/* Valid only during take(). A duplicate name or a name over the limit is ignored and counted as a
 * contract violation. */
typedef struct queen_name_sink {
    void* self;
    int32_t (*add)(void* self, queen_str partition, uint64_t token); /* 0: room for more */
    /* Like add(), with the number of messages to take from the partition; 0 offers a spare one.
     * PostgreSQL grants the counts as far as messages and limits allow, and deals the remainder in
     * the offered order. A source that gives counts may offer an unordered partition to several
     * pops at once, and no pop then shares it without the source. */
    int32_t (*add_counted)(void* self, queen_str partition, uint64_t token, uint32_t count);
    /* Asks for a later call of running() with the partition's count. NULL unless the queue is keyed
     * and the source wants backlogs. */
    void (*recount)(void* self, const queen_uuid* partition_id);
} queen_name_sink;

enum queen_pick {
    QUEEN_PICK_NONE = 0,  /* no candidates; this is the last round */
    QUEEN_PICK_NAMES = 1, /* claim among the names given to the sink */
    QUEEN_PICK_SCAN = 2   /* let the database select the partitions */
};

#define QUEEN_HOLDS_WINDOW 0x1u /* the source has already applied windowBuffer */
/* With QUEEN_PICK_NONE: the source is loading the scope and will call wake(). Even a
 * non-waiting pop waits for that, for up to 2 s, before the database selects the partitions.
 * It does not select them for a source that withholds partitions: the pop then gets nothing. */
#define QUEEN_LOADING 0x2u
/* With counts: a higher priority in one partition does not displace another's count. */
#define QUEEN_OVERRIDES_PRIORITIES 0x4u
#define QUEEN_USES_WEIGHTS 0x8u /* the source follows the weights of the keys */
/* With counts: that of a locked partition goes to no other, however long the lock lasts.
 * The first round then ends with QUEEN_STALLED, and a later one waits for up to a second. */
#define QUEEN_KEEPS_COUNTS 0x10u

typedef struct queen_selection {
    int32_t pick; /* queen_pick */
    uint32_t flags;
    int64_t window;        /* with QUEEN_HOLDS_WINDOW: the windowBuffer applied, in ns */
    void* cookie;          /* passed to settle() exactly once, even if the pop fails; may be NULL */
    uint64_t max_messages; /* with QUEEN_PICK_NAMES: unless 0, the claim delivers no more */
} queen_selection;

/* The messages of a partition that a group has not consumed. */
typedef struct queen_backlog {
    int64_t messages; /* -1 if not known, as for a source without QUEEN_WANTS_BACKLOG */
    int64_t oldest;   /* when the first of them was stored; can be negative */
} queen_backlog;

enum queen_verdict_kind {
    QUEEN_TOOK_LEASED = 1, /* delivered under a lease until `until` */
    QUEEN_TOOK_ACKED = 2,  /* delivered and committed; with `until`, from an unordered queue */
    QUEEN_EMPTY = 3,       /* nothing deliverable */
    QUEEN_LEASED = 4,      /* another consumer holds the lease until `until` */
    QUEEN_REQUEUE = 5,     /* not evaluated: the pop was full, failed or was abandoned */
    QUEEN_STALLED = 6      /* after QUEEN_KEEPS_COUNTS: a requeue that was locked for over 100 ms */
};

typedef struct queen_verdict {
    uint64_t token; /* from take(); 0 if the database selected the partition */
    queen_str partition;
    queen_uuid partition_id; /* zero if unknown */
    int32_t kind;            /* queen_verdict_kind */
    int32_t drained;         /* 1: the claim reached the partition's end */
    uint64_t frames;
    /* Steady ns; 0 when it does not apply. With QUEEN_REQUEUE, a time says that the claim did not
     * fail, so the partition should keep its turn. */
    int64_t until;
    queen_backlog backlog; /* excludes the batch that the pop took */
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
    int64_t delay;        /* delayedProcessing, ns */
    int64_t window;       /* windowBuffer, ns */
    int64_t read_at;      /* when the configuration was read from the database */
    int32_t has_priority; /* 1 in the scans of a source that wants backlogs */
    int32_t priority;
} queen_queue_config;

typedef struct queen_reseed_row {
    queen_str partition;
    queen_uuid partition_id;
    queen_backlog backlog; /* includes leased messages */
} queen_reseed_row;

typedef struct queen_waiting_priority {
    queen_str partition;
    queen_uuid partition_id; /* all zero if unknown */
    int32_t priority;        /* 1 to 5; higher first */
    uint32_t reserved;
} queen_waiting_priority;

/* The leased messages of a partition in a queue without ordering. */
typedef struct queen_running {
    queen_uuid partition_id;
    uint64_t jobs;
    uint64_t finished; /* unless 0, the number has fallen by this much, and `jobs` is not set */
    /* With `finished`, in ns, or -1 if not known. `duration` is 0 for jobs that never started. */
    int64_t duration;   /* the sum of the durations that their acks state */
    int64_t leased_for; /* the time since this broker delivered them */
    uint32_t weight;    /* of the key; 0 if not known */
    uint32_t limit;     /* with a weight: of the key's running jobs; 0 for none */
} queen_running;

/* The source receives backlogs, running jobs and weights, at the cost of a few index lookups. */
#define QUEEN_WANTS_BACKLOG 0x1u
/* The source withholds claimable partitions on purpose. A pop that gets no candidates from it does
 * not search the database, and the host calls withheld_until() before it overrides the source. */
#define QUEEN_WITHHOLDS 0x2u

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
    /* [any, no plugin lock held] Wakes one waiting pop of the scope that carries this
     * consumer id, if there is one. */
    void (*wake_consumer)(const queen_host* host, const queen_scope* scope, queen_str consumer);
    /* [any, plugin locks may be held] Divides a limit among the brokers of a database.
     * `demand` is the part of the limit `name` that this broker would use, from 0 to 1. Returns the
     * part that it may use, which is above 0. It does not wait, so the result reflects earlier
     * calls. Call it once a second; a demand that is not repeated lapses in three seconds. */
    double (*cluster_share)(const queen_host* host, const queen_scope* scope, queen_str name,
                            double demand);
    /* [any, plugin locks may be held] Reports an error from which the source has
     * recovered. The queue gets a condition with the text. */
    void (*scope_error)(const queen_host* host, const queen_scope* scope, queen_str text);
} queen_host_candidates;

/* The first five functions are required. The rest may be NULL. */
typedef struct queen_candidates {
    uint32_t size;
    uint32_t reserved;
    void* (*create)(const queen_host* host, queen_error* error); /* [main] NULL on failure */
    /* [main, or the worker that makes the last settle() call] No other call on this instance runs
     * concurrently or afterwards. */
    void (*destroy)(void* self);
    /* [worker] Reports whether the scope has candidates. Must not create or change state. For an
     * isolated source, the host asks after each take(), and reuses QUEEN_READY for 5 ms. */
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
    /* [main] Called once, after create(). Returns QUEEN_WANTS_BACKLOG, QUEEN_WITHHOLDS or both. */
    uint32_t (*traits)(void* self);
    /* [worker] Called for a claimable partition that has had no delivery for a long time. Set
     * `*until`, which is INT64_MIN on entry, to the time until which the partition is or was
     * withheld. Only a wait after that time counts as starvation, up to the broker's
     * pop.withhold_limit. To wake waiting pops, report the same time in `next_due`. */
    int32_t (*withheld_until)(void* self, const queen_scope* scope, queen_str partition,
                              int64_t* until);
    /* [worker] Reports partitions in which messages with a priority above 0 are waiting.
     * A NULL `group` means all groups: the messages are new, and older ones may have a higher
     * priority. Otherwise the priority is the partition's highest. A claim that reaches a partition
     * reports it again before settle(), unless only priority 0 is left. */
    int32_t (*prioritized)(void* self, const queen_queue* queue, const queen_str* group,
                           const queen_waiting_priority* partitions, size_t count);
    /* [worker] Tells a source that wants backlogs how many jobs of some partitions are
     * running on all brokers. It follows each settle() and reseed_page() with the partitions that
     * they have named, and each ack that this broker has applied. */
    int32_t (*running)(void* self, const queen_scope* scope, const queen_running* partitions,
                       size_t count);
    /* [worker] Reports that the worker with this consumer id has stopped. */
    int32_t (*consumer_stopped)(void* self, const queen_queue* queue, queen_str consumer);
} queen_candidates;

#endif
