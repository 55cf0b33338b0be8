/* The weights of a keyed queue's keys. */
#ifndef QUEEN_PLUGIN_ABI_WEIGHTS_H
#define QUEEN_PLUGIN_ABI_WEIGHTS_H
#include <queen/plugin/abi/common.h>

#include <string.h>

/* One rule of a table. A table is sorted by `is_prefix`, and then by the bytes of `key`. */
typedef struct queen_weight {
    queen_str key;
    int32_t is_prefix; /* 1: the rule applies to every key that begins with `key` */
    uint32_t weight;
} queen_weight;

/* The number of rules that do not sort after `wanted`. */
static inline size_t queen_weights_up_to(const queen_weight* rules, size_t count,
                                         queen_weight wanted) {
    size_t low = 0;
    while (low < count) {
        const size_t middle = low + ((count - low) / 2);
        const queen_str key = rules[middle].key;
        const size_t size = key.size < wanted.key.size ? key.size : wanted.key.size;
        int order = rules[middle].is_prefix - wanted.is_prefix;
        if (order == 0 && size > 0) {
            order = memcmp(key.data, wanted.key.data, size);
        }
        if (order > 0 || (order == 0 && key.size > wanted.key.size)) {
            count = middle;
        } else {
            low = middle + 1;
        }
    }
    return low;
}

/* The weight of the key's own rule, or else that of its longest prefix, or else 1. */
static inline uint32_t queen_weight_of(const queen_weight* rules, size_t count, queen_str key) {
    queen_weight wanted = {key, 0, 0};
    for (;;) {
        const size_t end = queen_weights_up_to(rules, count, wanted);
        if (end > 0 && rules[end - 1].is_prefix == wanted.is_prefix) {
            const queen_weight* nearest = &rules[end - 1];
            size_t shared = 0;
            while (shared < nearest->key.size && shared < wanted.key.size &&
                   nearest->key.data[shared] == key.data[shared]) {
                ++shared;
            }
            if (shared == nearest->key.size && (nearest->is_prefix != 0 || shared == key.size)) {
                return nearest->weight;
            }
            if (wanted.is_prefix != 0) { /* a matching prefix is a prefix of `nearest` too */
                wanted.key.size = shared;
            }
        } else if (wanted.is_prefix != 0) {
            return 1;
        }
        wanted.is_prefix = 1;
    }
}

#endif
