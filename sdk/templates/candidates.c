/* Serves recently written partitions with an urgent prefix first, and lets the database find the
 * rest. This source never reports that nothing is pending, so it may forget whatever it likes. */
#include <queen/plugin/entry.h>

#include <pthread.h>
#include <stdlib.h>

enum { SLOTS = 16, MAX_TEXT = 512 };

struct text {
    char data[MAX_TEXT];
    size_t size;
};

struct slot {
    struct text queue; /* empty if the slot is free */
    struct text partition;
};

struct source {
    struct text prefix;
    pthread_mutex_t lock;
    struct slot slots[SLOTS];
    size_t next; /* the slot that is overwritten next */
};

static const queen_option options[] = {
    {.name = "prefix",
     .type = QUEEN_OPTION_STRING,
     .unit = "",
     .fallback = "urgent-",
     .doc = "Partitions whose names start with this go first."},
};

static void assign(struct text* to, queen_str from) {
    to->size = from.size < MAX_TEXT ? from.size : MAX_TEXT;
    memcpy(to->data, from.data, to->size);
}

static int starts_with(queen_str text, const struct text* start) {
    return text.size >= start->size && memcmp(text.data, start->data, start->size) == 0;
}

static int equals(queen_str text, const struct text* other) {
    return text.size == other->size && starts_with(text, other);
}

static struct slot* find(struct source* self, queen_str queue, queen_str partition) {
    for (struct slot* slot = self->slots; slot != self->slots + SLOTS; ++slot) {
        if (equals(queue, &slot->queue) && equals(partition, &slot->partition)) {
            return slot;
        }
    }
    return NULL;
}

static void* create(const queen_host* host, queen_error* error) {
    queen_str prefix;
    if (host->option_str(host, "prefix", &prefix) != 0) {
        return queen_fail(error, "cannot read the option prefix");
    }
    struct source* self = calloc(1, sizeof *self);
    if (self == NULL) {
        return queen_fail(error, "out of memory");
    }
    assign(&self->prefix, prefix);
    pthread_mutex_init(&self->lock, NULL);
    return self;
}

static void destroy(void* instance) {
    struct source* self = instance;
    pthread_mutex_destroy(&self->lock);
    free(self);
}

static int32_t peek(void* instance, const queen_scope* scope, queen_readiness* out) {
    (void)instance, (void)scope;
    out->state = QUEEN_ASK_STORE;
    return 0;
}

/* The first round of a pop tries the urgent partitions, and the next one scans. */
static int32_t take(void* instance, const queen_take* pop, const queen_name_sink* sink,
                    queen_selection* out) {
    struct source* self = instance;
    out->pick = QUEEN_PICK_SCAN;
    pthread_mutex_lock(&self->lock);
    for (size_t i = 0; i < SLOTS && pop->round == 0; ++i) {
        const struct slot* slot = &self->slots[i];
        if (equals(pop->scope.queue.key, &slot->queue)) {
            out->pick = QUEEN_PICK_NAMES;
            const queen_str name = {slot->partition.data, slot->partition.size};
            if (sink->add(sink->self, name, i + 1) != 0) {
                break;
            }
        }
    }
    pthread_mutex_unlock(&self->lock);
    return 0;
}

/* The consumer groups share the slots, so a partition is urgent until one group finds it empty. */
static int32_t settle(void* instance, const queen_scope* scope, void* cookie,
                      const queen_verdict* verdicts, size_t count) {
    struct source* self = instance;
    (void)cookie;
    pthread_mutex_lock(&self->lock);
    for (size_t i = 0; i < count; ++i) {
        struct slot* slot = find(self, scope->queue.key, verdicts[i].partition);
        if (slot != NULL && verdicts[i].kind == QUEEN_EMPTY) {
            slot->queue.size = 0;
        }
    }
    pthread_mutex_unlock(&self->lock);
    return 0;
}

static int32_t mark(void* instance, const queen_queue* queue, const queen_str* group,
                    int32_t origin, const queen_mark* marks, size_t count) {
    struct source* self = instance;
    (void)group, (void)origin;
    pthread_mutex_lock(&self->lock);
    for (size_t i = 0; i < count; ++i) {
        const queen_str name = marks[i].partition;
        if (starts_with(name, &self->prefix) && find(self, queue->key, name) == NULL) {
            struct slot* slot = &self->slots[self->next++ % SLOTS];
            assign(&slot->queue, queue->key);
            assign(&slot->partition, name);
        }
    }
    pthread_mutex_unlock(&self->lock);
    return 0;
}

static const queen_candidates table = {
    .size = sizeof(queen_candidates),
    .create = create,
    .destroy = destroy,
    .peek = peek,
    .take = take,
    .settle = settle,
    .mark = mark,
};

QUEEN_C_PLUGIN("com.example.mine", "0.1.0", options, QUEEN_CANDIDATES, table)
