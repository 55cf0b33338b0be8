/* A mesh whose transport is a list of the instances in this process. That is enough for the
 * conformance checks, but it connects no brokers: replace the list with your network. */
#include <queen/plugin/entry.h>

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>

struct mesh {
    const queen_host* host;
    const queen_host_mesh* services;
    int64_t cluster;
    int running; /* this and `next` require `lock` */
    struct mesh* next;
    atomic_int peers;
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct mesh* started;

static const queen_option options[] = {
    {.name = "cluster",
     .type = QUEEN_OPTION_INT,
     .unit = "",
     .fallback = "1",
     .min = 1,
     .max = 1000,
     .doc = "Instances with the same value are peers."},
};

static int is_peer(const struct mesh* self, const struct mesh* other) {
    return self->running && other != self && other->cluster == self->cluster;
}

static void* create(const queen_host* host, queen_error* error) {
    const queen_host_mesh* services = host->extension(host, QUEEN_HOST_MESH);
    int64_t cluster = 0;
    if (services == NULL || host->option_int(host, "cluster", &cluster) != 0) {
        return queen_fail(error, "this broker does not support the plugin");
    }
    struct mesh* self = calloc(1, sizeof *self);
    if (self == NULL) {
        return queen_fail(error, "out of memory");
    }
    self->host = host;
    self->services = services;
    self->cluster = cluster;
    return self;
}

/* Open connections here. Hints from before a connection are lost, so both sides report that. */
static int32_t start(void* instance, queen_error* error) {
    struct mesh* self = instance;
    (void)error;
    pthread_mutex_lock(&lock);
    self->running = 1;
    self->next = started;
    started = self;
    for (struct mesh* other = started; other != NULL; other = other->next) {
        if (is_peer(self, other)) {
            ++self->peers;
            ++other->peers;
            self->services->missed(self->host);
            other->services->missed(other->host);
        }
    }
    pthread_mutex_unlock(&lock);
    return 0;
}

/* Join your threads here. The host must receive nothing afterwards. */
static void stop(void* instance) {
    struct mesh* self = instance;
    pthread_mutex_lock(&lock);
    for (struct mesh** link = &started; *link != NULL;) {
        if (*link == self) {
            *link = self->next;
        } else {
            (*link)->peers -= is_peer(self, *link);
            link = &(*link)->next;
        }
    }
    self->running = 0;
    self->peers = 0;
    pthread_mutex_unlock(&lock);
}

static int32_t listened(void* instance) {
    struct mesh* self = instance;
    return self->peers > 0;
}

/* This must not block. Copy the hints to a bounded queue, and send them from your own thread. The
 * receiving side passes them to heard(). */
static int32_t publish(void* instance, const queen_hint* hints, size_t count) {
    pthread_mutex_lock(&lock);
    for (struct mesh* other = started; other != NULL; other = other->next) {
        if (is_peer(instance, other)) {
            other->services->heard(other->host, hints, count);
        }
    }
    pthread_mutex_unlock(&lock);
    return 0;
}

static void peers(void* instance, void* sink, queen_peer_fn add) {
    struct mesh* self = instance;
    const queen_peer peer = {.address = queen_text("this process"), .connected = 1, .alive = 1};
    for (int left = self->peers; left > 0; --left) {
        add(sink, &peer);
    }
}

static const queen_mesh table = {
    .size = sizeof(queen_mesh),
    .create = create,
    .destroy = free,
    .start = start,
    .stop = stop,
    .listened = listened,
    .publish = publish,
    .peers = peers,
};

QUEEN_C_PLUGIN("com.example.mine", "0.1.0", options, QUEEN_MESH, table)
