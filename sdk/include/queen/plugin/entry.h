/* queen/plugin/entry.h - exports a plugin that is written in C11. C++ plugins use entry.hpp. */
#ifndef QUEEN_PLUGIN_ENTRY_H
#define QUEEN_PLUGIN_ENTRY_H
#include <queen/plugin/abi.h>

#include <stdio.h>
#include <string.h>

/* GCC defines a macro for each sanitizer, and Clang has __has_feature. */
#if defined(__has_feature)
#define QUEEN_HAS_FEATURE(feature) __has_feature(feature)
#else
#define QUEEN_HAS_FEATURE(feature) 0
#endif
#if defined(__SANITIZE_ADDRESS__) || QUEEN_HAS_FEATURE(address_sanitizer)
#define QUEEN_BUILD_FLAGS QUEEN_BUILD_ASAN
#elif defined(__SANITIZE_THREAD__) || QUEEN_HAS_FEATURE(thread_sanitizer)
#define QUEEN_BUILD_FLAGS QUEEN_BUILD_TSAN
#else
#define QUEEN_BUILD_FLAGS 0u
#endif

/* A view of a NUL-terminated string. */
static inline queen_str queen_text(const char* text) {
    const queen_str view = {text, strlen(text)};
    return view;
}

/* Reports a failure from create(). @return NULL */
static inline void* queen_fail(queen_error* error, const char* message) {
    error->code = QUEEN_FAILED;
    snprintf(error->message, sizeof error->message, "%s", message);
    return NULL;
}

/* Defines the two symbols that a plugin exports. OPTIONS is an array of queen_option. TABLE has the
 * functions of its KIND, as a queen_candidates has for QUEEN_CANDIDATES. */
#define QUEEN_C_PLUGIN(ID, VERSION, OPTIONS, KIND, TABLE)                                          \
    __attribute__((visibility("default"), section(QUEEN_STAMP_SECTION)))                           \
    const queen_build_stamp queen_plugin_stamp = {.magic = QUEEN_ABI_MAGIC,                        \
                                                  .size = sizeof(queen_build_stamp),               \
                                                  .abi_major = QUEEN_ABI_MAJOR,                    \
                                                  .abi_minor = QUEEN_ABI_MINOR,                    \
                                                  .build = QUEEN_BUILD_FLAGS,                      \
                                                  .platform = QUEEN_PLATFORM,                      \
                                                  .plugin_id = ID,                                 \
                                                  .plugin_version = VERSION,                       \
                                                  .kind = KIND};                                   \
    __attribute__((visibility("default"))) const queen_plugin_entry queen_plugin = {               \
        .size = sizeof(queen_plugin_entry),                                                        \
        .option_count = sizeof(OPTIONS) / sizeof(queen_option),                                    \
        .options = OPTIONS,                                                                        \
        .table = &(TABLE)};

#endif
