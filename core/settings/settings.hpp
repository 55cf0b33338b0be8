#pragma once
#include "base/result.hpp"
#include "model/subscription.hpp"

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace queen::settings {

/// Where a value was written. Lines and columns from 1; line 0: not from a file.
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
    std::int64_t connections, parked; ///< 0: what the descriptor limit allows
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

/// What the broker does for itself now and then.
struct SystemSettings {
    std::chrono::milliseconds statistics_interval{10'000};
    std::chrono::milliseconds metrics_flush{60'000};
    std::chrono::milliseconds switches_refresh{60'000};
};

/// What a request may ask for.
struct TimerSettings {
    std::int64_t max_payload = std::int64_t{1} << 20; ///< bytes of a message, packed and unpacked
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

/// What a request's token must be. Texts that may be absent are "" then.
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
    std::string tenant_claim, queues_claim;
};

struct TenancySettings {
    bool header = false;        ///< tenants come in x-queen-tenant
    bool trusted_proxy = false; ///< and somebody trusted sets it
};

/// What one broker at a time does for all of them.
struct MaintenanceSettings {
    std::chrono::milliseconds retention_interval{5'000};
    std::int64_t retention_batch = 1000;
    std::int64_t retention_parallelism = 1;
    std::int64_t retention_due_cap = 0;                ///< 0: derived
    std::chrono::milliseconds safety_walk{86'400'000}; ///< 0: only the first one
    bool partition_cleanup = true;
    std::int64_t partition_cleanup_days = 30;
    std::int64_t history_days = 90;
};

/// A plugin named in YAML. Values are kept as text with their places until the plugin's own option
/// table is known.
struct PluginSettings {
    struct Value {
        std::string text;
        bool scalar = true; ///< false: a list or a map
        Place place;        ///< of the value
        Place key_place;
        /// Set for a list of scalars. `text` then holds the list as JSON.
        std::optional<std::vector<std::string>> items{};
    };
    std::string name;
    std::string path; ///< as written; relative ones are looked up in the plugin folders
    Place place;
    std::vector<std::pair<std::string, Value>> options; ///< in order, repeated ones included
};

/// An entry of candidates.routes.
struct RouteSettings {
    std::string queue{};                ///< `*` matches any sequence of characters
    std::string tenant{};               ///< empty: all tenants
    std::vector<std::string> sources{}; ///< one plugin name, or arms a and b of a split
    int percent = 50;                   ///< the share of arm b
    std::chrono::nanoseconds period{0}; ///< if set, the arms take turns of this length
    Place place{};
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
    std::vector<RouteSettings> routes;
    std::vector<std::string> plugin_folders; ///< searched in order for relative paths
};

/// What `queenctl config show` prints: effective value and where it came from, secrets masked.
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

/// One problem, ready to print: `file:line:column: option: what is wrong, what is allowed`.
using Problems = std::vector<std::string>;

using Environment = std::map<std::string, std::string>;
Environment process_environment();

/// Built-in defaults, then the file (if any), then the environment, then `overrides` (command line:
/// option name to its text; also `port` for the port of `listen`, `database` for database.url). All
/// problems at once.
/// @source CFG-1 to CFG-6, ENV-1 to ENV-6
tl::expected<Loaded, Problems> load(const std::optional<std::string>& file, const Environment& env,
                                    const std::map<std::string, std::string>& overrides);
/// The same over text, `name` standing for the file in messages.
tl::expected<Loaded, Problems> load_text(const std::string& name, const std::string& yaml,
                                         const Environment& env,
                                         const std::map<std::string, std::string>& overrides);

/// JSON Schema of the file, from the same table.
std::string json_schema();

} // namespace queen::settings
