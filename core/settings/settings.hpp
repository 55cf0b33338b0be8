#pragma once
#include "base/result.hpp"
#include "model/subscription.hpp"
#include "settings/wait_targets.hpp"

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace queen::settings {

/// The position at which a value was set. Lines and columns start at 1. Line 0 means that the value
/// did not come from a file.
struct Place {
    std::string file; ///< "config/queen.yaml", "the built-in default", "environment PORT"
    int line = 0;
    int column = 0;
};

struct DatabaseSettings {
    bool embedded = true;
    std::string url;           ///< libpq URI or keyword list when not embedded; secrets resolved
    std::int64_t sessions = 0; ///< 0: 8 per core, 8 to 64
    std::chrono::milliseconds statement_timeout{30'000};
    bool apply_schema = true;
    std::string url_file;          ///< absolute path that `url` was read from; empty if none
    std::int64_t disk_reserve = 0; ///< bytes; 0: derived from the size of the volume
};

struct LimitSettings {
    std::int64_t head_bytes, uri_bytes, fields, body_bytes, bodies_in_flight_bytes, answer_bytes;
    std::int64_t connections, parked; ///< 0: derived from the file descriptor limit
    std::chrono::milliseconds head_time, body_progress_time, idle_time, write_time;
    std::chrono::milliseconds max_wait; ///< upper bound of `timeout`
    std::int64_t responses_in_flight_bytes;
};

struct AckSettings {
    bool registry = true;
    std::int64_t registry_bytes = 0;
};

struct DedupSettings {
    bool cache = true;
    std::int64_t cache_bytes = 0;
};

/// Intervals of the broker's periodic background tasks.
struct SystemSettings {
    std::chrono::milliseconds statistics_interval{10'000};
    std::chrono::milliseconds metrics_flush{60'000};
    std::chrono::milliseconds switches_refresh{60'000};
};

/// Limits on timer requests.
struct TimerSettings {
    std::int64_t max_payload = std::int64_t{1} << 20; ///< bytes, compressed or decompressed
    std::chrono::milliseconds max_horizon{7'776'000'000};
    std::int64_t max_ops = 256;
};

struct SpoolSettings {
    std::string directory;
    bool on_outage = false;
    std::int64_t max_bytes = 0;
};

struct AnalyticsSettings {
    bool enabled = false;
    std::chrono::milliseconds interval{0};
    std::chrono::milliseconds retention{0};
    std::int64_t max_rows = 0;
};

struct TraceSettings {
    std::chrono::milliseconds retention{0};
    std::int64_t max_rows = 0;
};

struct GroupSettings {
    std::chrono::milliseconds repair_interval{5'000};
};

struct EnqueueSettings {
    std::chrono::milliseconds poll_interval{50}; ///< 0: this broker does not relay
};

struct PopSettings {
    std::chrono::milliseconds default_timeout{30'000};
    std::chrono::milliseconds backoff_initial{100};
    std::int64_t backoff_threshold = 3;
    double backoff_multiplier = 2.0;
    std::chrono::milliseconds backoff_max{1'000};
    Subscription::Mode default_subscription = Subscription::Mode::all;
    std::int64_t default_batch = 200;
    bool pending_gate = true;
    std::chrono::milliseconds starvation_limit{60'000}; ///< 0: no limit
    std::chrono::milliseconds withhold_limit{600'000};
    std::chrono::milliseconds peer_poll_interval{1'000}; ///< 0: off
};

/// PEM text; empty if not set.
struct TlsSettings {
    std::string certificate{}, key{}, client_ca{};

    bool enabled() const noexcept { return !certificate.empty(); }
};

struct EncryptionSettings {
    std::string key;                            ///< 64 hex digits; "": none
    std::vector<std::string> decryption_keys{}; ///< further keys, which never encrypt
};

/// The requirements for a request's token. An optional string is "" if it is not set.
struct AuthSettings {
    bool enabled = false;
    std::string algorithm; ///< a JWS algorithm name, or auto
    std::string secret, public_key, jwks_url;
    std::chrono::milliseconds jwks_refresh{3'600'000}, jwks_timeout{5'000};
    std::string issuer, audience;
    std::chrono::milliseconds clock_skew{30'000};
    std::vector<std::string> skip_paths, allowed_origins;
    std::string audience_claim{"aud"}, role_claim, roles_claim;
    std::string role_admin, role_read_write, role_read_only, role_write_only;
    std::string role_produce_consume, role_metrics;
    std::string tenant_claim, queues_claim;
    bool require_tenant_claim = false, require_queues_claim = false;
};

struct TenancySettings {
    bool header = false;        ///< read the tenant from x-queen-tenant
    bool trusted_proxy = false; ///< a trusted proxy sets that header
};

/// Retention and cleanup, which one broker at a time runs for the whole cluster.
struct MaintenanceSettings {
    std::chrono::milliseconds retention_interval{5'000};
    std::int64_t retention_batch = 1000;
    std::int64_t retention_parallelism = 1;
    std::int64_t retention_due_cap = 0;                ///< 0: derived from batch and parallelism
    std::chrono::milliseconds safety_walk{86'400'000}; ///< 0: scan only after an upgrade
    bool partition_cleanup = true;
    std::int64_t partition_cleanup_days = 30;
    std::int64_t history_days = 90;
};

/// A plugin entry of the configuration. Option values are kept as text, with their positions,
/// because they can be validated only once the plugin's own option table has been loaded.
struct PluginSettings {
    struct Value {
        std::string text;
        bool scalar = true; ///< false: a list or a map
        Place place;        ///< position of the value
        Place key_place;
        /// Set for a list of scalars. `text` then holds the list as JSON.
        std::optional<std::vector<std::string>> items{};
    };
    std::string name;
    std::string path; ///< as written; a relative path is searched for in the plugin folders
    Place place;
    std::vector<std::pair<std::string, Value>> options; ///< in file order, including repeats
    /// Whether a candidate source runs in a child process. By default, that depends on its id.
    std::optional<bool> isolate{};
};

/// An entry of candidates.routes.
struct RouteSettings {
    std::string queue{};                ///< `*` matches any sequence of characters
    std::string tenant{};               ///< empty: all tenants
    std::vector<std::string> sources{}; ///< one plugin name, or arms a and b of a split
    int percent = 50;                   ///< the share of arm b
    std::chrono::nanoseconds period{0}; ///< if set, the arms take turns of this length
    Place place{};
    std::string decide{}; ///< the metric that alone decides an experiment; may be empty
    std::string keys{};   ///< a key or a prefix with `*`, whose wait decides; may be empty
    std::vector<WaitTarget> targets{}; ///< by which an experiment judges each customer
    bool guard = false;                ///< an experiment stops arm b if it is clearly worse
};

/// An entry of sqs.keys.
struct SqsKey {
    std::string id{}, secret{};
    std::string role{};   ///< admin, read-write, read-only or write-only
    std::string tenant{}; ///< a UUID in lower case
    Place place{};
    std::optional<std::vector<std::string>> queues{}; ///< patterns; nullopt: every queue
};

struct SqsSettings {
    bool enabled = true;
    std::vector<SqsKey> keys;
    std::chrono::milliseconds cooldown{60'000};
};

struct Settings {
    std::string listen_address = "127.0.0.1";
    std::uint16_t port = 6632;
    std::string data_directory;
    std::string server_id;
    DatabaseSettings database;
    LimitSettings limits;
    PopSettings pop;
    GroupSettings groups;
    EnqueueSettings enqueue;
    std::int64_t segment_cache_bytes = 0;
    std::int64_t zstd_level = 1;
    AckSettings ack;
    DedupSettings dedup;
    SystemSettings system;
    TimerSettings timers;
    SpoolSettings spool;
    AnalyticsSettings analytics;
    TraceSettings traces;
    MaintenanceSettings maintenance;
    bool configure_merges = false; ///< compat.configure_default: merge
    TlsSettings tls;
    EncryptionSettings encryption;
    AuthSettings auth;
    TenancySettings tenancy;
    SqsSettings sqs;
    std::string log_level = "information";
    bool log_json = false;
    std::vector<PluginSettings> plugins; ///< including extra_plugins
    std::string default_source;          ///< name of a plugin
    Place default_source_place;
    std::string keyed_source; ///< name of the plugin for keyed queues; empty: default_source
    Place keyed_source_place;
    std::vector<RouteSettings> routes;
    std::vector<std::string> plugin_folders; ///< searched in order for relative paths
};

/// One row of `queenctl config show`: an option's effective value and its origin. Secrets are
/// masked.
struct Effective {
    std::string name, value, source;
    std::size_t fingerprint = 0; ///< changes with the configured value, even if `value` masks it
    bool built_in = false;       ///< the default; false for plugins and routes
};

struct Loaded {
    Settings settings;
    std::vector<Effective> effective;
    std::vector<std::string> warnings;
    bool blank_file = false; ///< the file holds nothing but white space and comments
};

/// Error messages, each ready to print: `file:line:column: option: what is wrong, what is allowed`.
using Problems = std::vector<std::string>;

using Environment = std::map<std::string, std::string>;
Environment process_environment();

/// Loads the built-in defaults, the file (if any), the environment and `overrides`. Each overrides
/// the ones before it. An empty environment variable counts as unset. An invalid value is an error
/// and never falls back to the default. All errors are returned together, with their positions, and
/// none quotes a secret.
/// @param overrides the command line, as a map from option name to text; it also accepts `port` for
/// the port of `listen`, and `database` for database.url
std::expected<Loaded, Problems> load(const std::optional<std::string>& file, const Environment& env,
                                     const std::map<std::string, std::string>& overrides);
/// Like load(), but takes the content of the file. Messages use `name` as the file name.
std::expected<Loaded, Problems> load_text(const std::string& name, const std::string& yaml,
                                          const Environment& env,
                                          const std::map<std::string, std::string>& overrides);

/// The JSON Schema of the configuration file, generated from the option table.
std::string json_schema();

} // namespace queen::settings
