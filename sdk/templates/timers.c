/* A timer driver that makes one database call at a time: tick() starts it, and answered() chooses
 * the next. It fires one segment per call, so a bad timer delays no other. */
#include <queen/plugin/entry.h>

#include <pthread.h>
#include <stdlib.h>

#define MILLISECOND INT64_C(1000000)
#define SECOND (1000 * MILLISECOND)
enum { MAX_ATTEMPTS = 5 };

enum step { POLL, CLAIM, FIRE, FAIL, POSTPONE, DEAD_LETTER };

struct state {
    enum step step;
    uint64_t batch;
    uint32_t segment;
    size_t segments;
};

struct driver {
    const queen_host* host;
    const queen_host_timers* services;
    int64_t interval;
    pthread_mutex_t call_lock; /* keeps stop() from returning while a call starts */
    uint64_t calls;
    pthread_mutex_t lock;
    struct state state;
    int waiting;
    int stopped;
};

static const queen_option options[] = {
    {.name = "interval",
     .type = QUEEN_OPTION_DURATION,
     .unit = "ns",
     .fallback = "1s",
     .min = 10 * MILLISECOND,
     .max = 60 * SECOND,
     .doc = "Longest time between two polls."},
};

static void* create(const queen_host* host, queen_error* error) {
    const queen_host_timers* services = host->extension(host, QUEEN_HOST_TIMERS);
    int64_t interval = 0;
    if (services == NULL || host->option_int(host, "interval", &interval) != 0) {
        return queen_fail(error, "this broker does not support the plugin");
    }
    struct driver* self = calloc(1, sizeof *self);
    if (self == NULL) {
        return queen_fail(error, "out of memory");
    }
    self->host = host;
    self->services = services;
    self->interval = interval;
    pthread_mutex_init(&self->call_lock, NULL);
    pthread_mutex_init(&self->lock, NULL);
    return self;
}

static void destroy(void* instance) {
    struct driver* self = instance;
    pthread_mutex_destroy(&self->lock);
    pthread_mutex_destroy(&self->call_lock);
    free(self);
}

/* Returns 0 if a result will follow. */
static int32_t call(struct driver* self, struct state state) {
    const queen_host_timers* store = self->services;
    const uint64_t id = ++self->calls;
    switch (state.step) {
    case POLL:
        return store->due(self->host, id, UINT64_MAX, 1);
    case CLAIM:
        return store->claim(self->host, id, UINT64_MAX, 30 * SECOND, 200, 50);
    case FIRE:
        return store->fire(self->host, id, state.batch, &state.segment, 1);
    case FAIL:
    case POSTPONE:
        return store->fail(self->host, id, state.batch, &state.segment, 1, SECOND,
                           queen_text("the timer could not be fired"), state.step == FAIL,
                           MAX_ATTEMPTS);
    case DEAD_LETTER:
        return store->dead_letter(self->host, id, state.batch, MAX_ATTEMPTS);
    }
    return 1;
}

/* Chooses the next step, and returns how long to wait before it. */
static int64_t advance(struct state* state, const queen_timer_answer* answer, int64_t interval) {
    const int32_t outcome = answer->outcome;
    const enum step done = state->step;
    state->step = POLL;
    if (done == FIRE && (outcome == QUEEN_TIMER_PERMANENT || outcome == QUEEN_TIMER_CONFIG)) {
        state->step = FAIL;
    } else if (done == FIRE && outcome == QUEEN_TIMER_CONTENDED) {
        state->step = POSTPONE;
    } else if (outcome != QUEEN_TIMER_OK || (done == CLAIM && answer->batch == 0)) {
        return interval;
    } else if (done == POLL && answer->due == 0) {
        const int64_t pause = answer->next_in < interval ? answer->next_in : interval;
        return pause > MILLISECOND ? pause : MILLISECOND;
    } else if (done == POLL) {
        state->step = CLAIM;
    } else if (done == CLAIM) {
        *state = (struct state){FIRE, answer->batch, 0, answer->segment_count};
    } else if (done == FAIL && answer->exhausted > 0) {
        state->step = DEAD_LETTER;
    } else if (++state->segment < state->segments) {
        state->step = FIRE;
    }
    return 0;
}

/* Unlocks, and releases a batch that is no longer needed. The broker requeues the timers that have
 * not fired. */
static void unlock(struct driver* self) {
    uint64_t batch = 0;
    if (!self->waiting && (self->stopped || self->state.step == POLL)) {
        batch = self->state.batch;
        self->state = (struct state){.step = POLL};
    }
    pthread_mutex_unlock(&self->lock);
    if (batch != 0) {
        self->services->release(self->host, batch);
    }
}

static int64_t tick(void* instance, int64_t now) {
    struct driver* self = instance;
    pthread_mutex_lock(&self->call_lock);
    pthread_mutex_lock(&self->lock);
    if (!self->stopped && !self->waiting) {
        self->waiting = 1;
        const struct state state = self->state;
        pthread_mutex_unlock(&self->lock); /* the result may arrive before the call returns */
        const int32_t rejected = call(self, state);
        pthread_mutex_lock(&self->lock);
        if (rejected) {
            self->waiting = 0;
            self->state.step = POLL;
        }
    }
    unlock(self);
    pthread_mutex_unlock(&self->call_lock);
    return now + self->interval;
}

static int32_t answered(void* instance, uint64_t id, const queen_timer_answer* answer) {
    struct driver* self = instance;
    (void)id;
    pthread_mutex_lock(&self->lock);
    self->waiting = 0;
    const int64_t pause = advance(&self->state, answer, self->interval);
    unlock(self);
    self->services->tick_at(self->host, self->host->now(self->host) + pause);
    return 0;
}

static int32_t scheduled(void* instance, int64_t earliest) {
    struct driver* self = instance;
    self->services->tick_at(self->host, earliest);
    return 0;
}

static void stop(void* instance) {
    struct driver* self = instance;
    pthread_mutex_lock(&self->call_lock);
    pthread_mutex_lock(&self->lock);
    self->stopped = 1;
    unlock(self);
    pthread_mutex_unlock(&self->call_lock);
}

static const queen_timers table = {
    .size = sizeof(queen_timers),
    .create = create,
    .destroy = destroy,
    .stop = stop,
    .scheduled = scheduled,
    .answered = answered,
    .tick = tick,
};

QUEEN_C_PLUGIN("com.example.mine", "0.1.0", options, QUEEN_TIMERS, table)
