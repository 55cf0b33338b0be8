/* Mesh: carries hints between brokers that share a database. abi.h has the rules for all calls. */
#ifndef QUEEN_PLUGIN_ABI_MESH_H
#define QUEEN_PLUGIN_ABI_MESH_H
#include <queen/plugin/abi/common.h>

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

#endif
