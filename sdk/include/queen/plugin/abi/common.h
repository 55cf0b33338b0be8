/* Versions, metadata, options and host services. abi.h has the rules for all calls. */
#ifndef QUEEN_PLUGIN_ABI_COMMON_H
#define QUEEN_PLUGIN_ABI_COMMON_H
#include <stddef.h>
#include <stdint.h>

#define QUEEN_ABI_MAGIC 0x4E455551u /* the bytes "QUEN" on a little-endian machine */
#define QUEEN_ABI_MAJOR 2u
#define QUEEN_ABI_MINOR 0u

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
 * plugin never runs. Every major version has the fields before `kind`. */
typedef struct queen_build_stamp {
    uint32_t magic;
    uint32_t size; /* sizeof(queen_build_stamp) when the plugin was built */
    uint16_t abi_major;
    uint16_t abi_minor;      /* of the headers with which the plugin was built */
    uint32_t build;          /* QUEEN_BUILD_*; must equal the host's */
    char platform[32];       /* QUEEN_PLATFORM */
    char exact_host[32];     /* required host version, or "" for any with this ABI */
    char plugin_id[48];      /* reverse-DNS for vendors: "com.acme.priority" */
    char plugin_version[16]; /* version of the plugin itself */
    char kind[32];           /* QUEEN_CANDIDATES, QUEEN_MESH or QUEEN_TIMERS */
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
    QUEEN_OPTION_LIST = 5 /* option_str() returns the items, each followed by a NUL */
};

/* As the `unit` of a string option: the value is the path of a text file, or empty. The
 * host reads the file, and a reload replaces the instance if its content has changed. option_str()
 * returns the path, a NUL and the content, as UTF-8 with LF line endings. */
#define QUEEN_UNIT_TEXT_FILE "queen.text_file"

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
    const void* table;           /* the functions of its kind, such as a queen_candidates */
} queen_plugin_entry;

#endif
