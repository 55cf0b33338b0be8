# Queen broker configuration: every option with its default value. The defaults are built in,
# so your file needs only the options that you change. Environment variables override the file,
# and the command line overrides both.
#
# Durations (250ms, 30s, 5m, 1h) and sizes (512B, 16KiB, 64MiB, 1GiB) require a unit.
# Check a file:      queenctl config check FILE
# Effective values:  queenctl config show FILE
# For editors:       queenctl config schema

# Address and port of the HTTP server. For IPv6, write [::1]:6632.
# Environment: PORT (port only)
listen: 127.0.0.1:6632

# Directory for the embedded database and other files. With auto, root uses /var/lib/queen and other
# users use $XDG_DATA_HOME/queen or ~/.local/share/queen.
data: auto

# Name that identifies this broker to its peers. With auto, it is $HOSTNAME, or queen- followed by 8
# hex digits if that is not set.
# Environment: QUEEN_SERVER_ID
server_id: auto

database:
  # PostgreSQL connection string (postgresql://... or host=... dbname=...), or file:PATH to read it
  # from a file. With embedded, the broker runs a private server in the data directory.
  # Environment: PG_HOST, PG_PORT, PG_USER, PG_PASSWORD, PG_DATABASE, PG_USE_SSL,
  # PG_SSL_REJECT_UNAUTHORIZED, PG_SSL_ROOT_CERT
  url: embedded
  # Number of pooled database connections, each with its own worker thread. With 0, the broker opens
  # 8 per core, up to 64. [0 to 1000 connections]
  # Environment: DB_POOL_SIZE
  sessions: 0
  # Time after which a running SQL statement is cancelled. [10ms to 1h]
  # Environment: QUEEN_STMT_TIMEOUT_MS (ms)
  statement_timeout: 30s
  # Create or upgrade the queen schema at startup.
  # Environment: QUEEN_APPLY_SCHEMA
  apply_schema: true
  # Free disk space below which the embedded database rejects new data. With 0B, it is derived from
  # the size of the volume. [0B to 1TiB]
  disk_reserve: 0B

limits:
  # Maximum combined size of the request line and headers. [1KiB to 1MiB]
  head: 16KiB
  # Maximum size of the request path and query string. [256B to 1MiB]
  uri: 8KiB
  # Maximum number of request headers. [8 to 10000 fields]
  fields: 100
  # Maximum size of a request body. A larger request is rejected with status 413. [1KiB to 1GiB]
  # Environment: QUEEN_MAX_BODY_BYTES (bytes)
  body: 64MiB
  # Maximum total size of the request bodies being received or processed. [1KiB to 64GiB]
  bodies_in_flight: 512MiB
  # Maximum size of the messages in one pop response. [1KiB to 1GiB]
  answer: 64MiB
  # Maximum total size of the responses being read or sent. A pop or fetch gets at most a quarter of
  # what is free. [1MiB to 64GiB]
  responses_in_flight: 256MiB
  # Maximum number of open client connections. With 0, it is derived from the file descriptor limit.
  # [0 to 1048576 connections]
  connections: 0
  # Maximum number of pops waiting for messages. With 0, it equals the connection limit. [0 to
  # 1048576 pops]
  parked: 0
  # Timeout for receiving the request headers, counted from the first byte. [10ms to 1h]
  head_time: 10s
  # Close the connection if a request body makes no progress for this long. [10ms to 1h]
  body_progress_time: 30s
  # Close a connection that has been idle for this long. [10ms to 1d]
  idle_time: 75s
  # Close the connection if the client reads none of a response for this long. [10ms to 1h]
  write_time: 60s
  # Maximum timeout of a waiting pop. [1ms to 1h]
  max_wait: 60s

pop:
  # Timeout of a waiting pop that does not specify one. [1ms to 1h]
  # Environment: DEFAULT_TIMEOUT, POP_DEFAULT_TIMEOUT_MS (ms)
  default_timeout: 30s
  # Batch size of a pop that does not specify one. [1 to 10000 messages]
  default_batch: 200
  # Starting point of a new consumer group: all stored messages, or new messages only. [all, new]
  # Environment: DEFAULT_SUBSCRIPTION_MODE
  default_subscription: all
  # Initial polling interval of a waiting pop that receives no wake-up. [1ms to 1m]
  # Environment: POP_WAIT_INITIAL_INTERVAL_MS (ms)
  backoff_initial: 100ms
  # Number of polls before the interval starts to grow. [0 to 1000 polls]
  # Environment: POP_WAIT_BACKOFF_THRESHOLD
  backoff_threshold: 3
  # After the threshold, the interval is the initial one times the number of polls times this
  # factor. [1 to 100]
  # Environment: POP_WAIT_BACKOFF_MULTIPLIER
  backoff_multiplier: 2.0
  # Maximum polling interval. [1ms to 1m]
  # Environment: POP_WAIT_MAX_INTERVAL_MS (ms)
  backoff_max: 1s
  # Time within which the broker serves a partition that its source skips; 0s: never. [0s to 1h]
  starvation_limit: 1m
  # How often a broker checks for other brokers' messages while pops wait, also with a mesh. 0 turns
  # this off. [0s to 1h]
  peer_poll_interval: 1s
  # Longest time for which a source may withhold a partition on purpose. [0s to 1d]
  withhold_limit: 10m
  # Check the database for pending messages before a waiting pop attempts a claim.
  # Environment: QUEEN_POP_PENDING_GATE
  pending_gate: true

groups:
  # Interval between checks for consumer groups that another broker has moved or deleted. [10ms to
  # 1h]
  repair_interval: 5s

enqueue:
  # Interval between checks for messages from queen.enqueue. With 0s, this broker leaves them to
  # other brokers. [0s to 1h]
  poll_interval: 50ms

statistics:
  # Interval between refreshes of the queue statistics. Only one broker runs each refresh. [1s to
  # 1h]
  # Environment: STATS_INTERVAL_MS (ms)
  interval: 10s

metrics:
  # Interval at which this broker adds its counters to the cluster totals. [1s to 1h]
  # Environment: METRICS_FLUSH_MS (ms)
  flush: 60s

switches:
  # Interval between reloads of the maintenance and timer switches. A change made on another broker
  # takes effect here within this time at the latest, and usually within a second. [100ms to 1h]
  # Environment: QUEEN_CACHE_REFRESH_INTERVAL_MS (ms)
  refresh: 60s

maintenance:
  # Interval between retention runs, which remove expired messages and their metadata. Each broker
  # waits at least one second between runs. [100ms to 1h]
  # Environment: RETENTION_INTERVAL (ms)
  retention_interval: 5s
  # Maximum number of rows that one retention step removes. Larger steps block pushes to the
  # partition for longer. [1 to 10000 rows]
  # Environment: RETENTION_BATCH_SIZE
  retention_batch: 1000
  # Number of concurrent retention steps, each on different partitions. [1 to 16 steps]
  # Environment: RETENTION_PARALLELISM
  retention_parallelism: 1
  # Maximum number of partitions that one retention run checks. With 0, it is 5 * retention_batch *
  # retention_parallelism. [0 to 1000000 partitions]
  # Environment: QUEEN_RETENTION_DUE_CAP
  retention_due_cap: 0
  # Interval between full partition scans that recompute the retention watermarks. With 0s, the scan
  # runs only after an upgrade. [0s to 365d]
  # Environment: QUEEN_RETENTION_SAFETY_WALK_MS (ms)
  safety_walk: 1d
  # Remove partitions that are empty and unused.
  # Environment: QUEEN_PARTITION_CLEANUP_ENABLED
  partition_cleanup: true
  # How long an empty partition must be unused before it is removed. [1 to 36500 days]
  # Environment: PARTITION_CLEANUP_DAYS
  partition_cleanup_days: 30
  # How long the retention history is kept. [1 to 36500 days]
  # Environment: METRICS_RETENTION_DAYS
  history_days: 90

compat:
  # Mode of a configure request that does not specify one: replace resets omitted queue options, and
  # merge keeps them. [replace, merge]
  configure_default: replace

segments:
  # Compression level of stored segments: 1 is fastest, 19 is smallest. [1 to 19]
  # Environment: QUEEN_V2_ZSTD_LEVEL
  zstd_level: 1
  # Memory limit for the segments that pops are about to read. 0 turns the cache off. [0B to 1TiB]
  cache_size: 64MiB

ack:
  # Cache the contents of leased batches so that acks need not search for their messages.
  # Environment: QUEEN_ACK_REGISTRY
  registry: true
  # Memory limit of the ack registry. It uses 20 bytes per message and about 300 per batch. [1MiB to
  # 1TiB]
  # Environment: QUEEN_ACK_REGISTRY_MB (MiB)
  registry_size: 64MiB

dedup:
  # Check for duplicate transaction ids in memory. Without the cache, the database indexes the whole
  # deduplication window.
  # Environment: QUEEN_DEDUP_CACHE
  cache: true
  # Memory limit of the cache. It uses about 16 bytes per message in a deduplication window. [1MiB
  # to 1TiB]
  # Environment: QUEEN_DEDUP_CACHE_MB (MiB)
  cache_size: 512MiB

log:
  # Minimum severity of logged messages. [fatal, critical, error, warning, notice, information,
  # debug, trace]
  # Environment: LOG_LEVEL
  level: information
  # Write log lines as JSON objects instead of key=value pairs.
  # Environment: QUEEN_LOG_JSON
  json: false

# Plugins to load. Each entry has a unique name, the path of the library and, optionally, options. A
# script, or a source from outside this package, runs in a child process. `isolate: false` runs it
# inside the broker, and `isolate: true` isolates one of ours.
plugins:
  - {name: hotlist, path: hotlist.so}
  - {name: sqlscan, path: sqlscan.so}
  - {name: timers, path: timers.so}

# Plugins to load in addition. An entry replaces the entry of the same name in plugins.
extra_plugins: []

candidates:
  # Name of the plugin that selects the partitions for a pop if no route matches.
  default: hotlist
  # The same for keyed queues. auto means fairshare if candidates.default is hotlist, and otherwise
  # candidates.default.
  keyed: auto
  # Candidate sources by queue name. The first match wins. An entry has a queue pattern, optionally
  # a tenant, and either source: NAME or split: {a: NAME, b: NAME} with period: TIME for an
  # experiment or percent: SHARE_OF_B for a canary. An experiment may have targets and a guard.
  routes: []

# Directories searched, in order, for relative plugin paths. An empty list means ../plugins and
# ../lib/queen/plugins, relative to the executable.
plugin_folders: []

timers:
  # Maximum size of a timer payload, both as sent and after decompression. [1KiB to 64MiB]
  # Environment: QUEEN_TIMERS_MAX_PAYLOAD_BYTES (bytes)
  max_payload: 1MiB
  # Maximum delay of a timer. [1s to 3650d]
  # Environment: QUEEN_TIMERS_MAX_HORIZON_S (s)
  max_horizon: 90d
  # Maximum number of timer operations in one request or transaction. Their locks are held until it
  # ends. [1 to 10000 operations]
  # Environment: QUEEN_TIMERS_MAX_OPS_PER_CALL
  max_ops: 256

spool:
  # Directory for spooled pushes, one per broker. auto means DATA/spool.
  # Environment: FILE_BUFFER_DIR
  directory: auto
  # Spool pushes while the database is unavailable. Requires a persistent disk. If this option is
  # omitted, setting FILE_BUFFER_DIR enables it.
  on_outage: false
  # Size at which the spool rejects pushes with status 429. [1KiB to 1TiB]
  max_size: 1GiB

analytics:
  # Record this broker's traffic for the time series of the analytics routes.
  # Environment: QUEEN_ANALYTICS
  enabled: true
  # Interval at which the current minute is updated in the database. [100ms to 1m]
  interval: 15s
  # How long the time series are kept. [5m to 365d]
  retention: 7d
  # Number of rows above which the oldest minutes are deleted. Each broker stores one row per minute
  # and active queue. [1 to 1000000000]
  max_rows: 2000000

traces:
  # How long message traces are kept. [1m to 365d]
  retention: 7d
  # Number of traces above which the oldest are deleted. [1 to 1000000000]
  max_rows: 1000000

tls:
  # PEM certificate chain of the listener, or file:PATH. With a certificate, the broker serves only
  # HTTPS.
  # Environment: QUEEN_TLS_CERTIFICATE
  certificate: none
  # Unencrypted PEM private key of the certificate, or file:PATH.
  # Environment: QUEEN_TLS_KEY
  key: none
  # PEM certificate authorities, or file:PATH. If set, every client needs a certificate from one of
  # them.
  # Environment: QUEEN_TLS_CLIENT_CA
  client_ca: none

encryption:
  # Key for the payloads of encrypted queues: 64 hex digits (256 bits), or file:PATH.
  # Environment: QUEEN_ENCRYPTION_KEY
  key: none
  # Further keys that only decrypt, for key rotation: separated by commas or white space, or
  # file:PATH.
  # Environment: QUEEN_DECRYPTION_KEYS
  decryption_keys: none

auth:
  # Require a JSON Web Token (JWT) on requests. Also set secret, public_key or jwks_url. auto means
  # false, but the broker does not start with it if a key is set, or if listen is not a loopback
  # address and clients need no certificate.
  # Environment: JWT_ENABLED
  enabled: auto
  # Token signature algorithm. With auto, the broker accepts every algorithm for which it has a key.
  # [HS256, HS384, HS512, RS256, RS384, RS512, PS256, PS384, PS512, ES256, ES384, ES512, EdDSA,
  # auto]
  # Environment: JWT_ALGORITHM
  algorithm: HS256
  # Shared secret of at least 32 bytes for HS256, HS384 and HS512, or file:PATH.
  # Environment: JWT_SECRET
  secret: none
  # PEM public key for the RS, PS, ES and EdDSA algorithms, or file:PATH.
  # Environment: JWT_PUBLIC_KEY
  public_key: none
  # URL of the JSON Web Key Set (JWKS). Use https:// unless the network is private.
  # Environment: JWT_JWKS_URL
  jwks_url: none
  # Interval between JWKS downloads. An unknown key id triggers an immediate download, at most once
  # a minute. [10s to 7d]
  # Environment: JWT_JWKS_REFRESH_INTERVAL (s)
  jwks_refresh: 1h
  # Timeout for one JWKS download. [100ms to 1m]
  # Environment: JWT_JWKS_TIMEOUT_MS (ms)
  jwks_timeout: 5s
  # Required token issuer. With none, any issuer is accepted.
  # Environment: JWT_ISSUER
  issuer: none
  # Required token audience. With none, any audience is accepted. jwks_url needs one.
  # Environment: JWT_AUDIENCE
  audience: none
  # Token claim that must contain the audience, such as client_id for Amazon Cognito access tokens.
  # Environment: JWT_AUDIENCE_CLAIM
  audience_claim: aud
  # Allowed clock difference between this broker and the token issuer. [0s to 1h]
  # Environment: JWT_CLOCK_SKEW (s)
  clock_skew: 30s
  # Paths that are served without a token. Each must match exactly. The metrics cannot be listed.
  # Environment: JWT_SKIP_PATHS (separated by commas)
  skip_paths: [/health]
  # Web origins that may use the API without a token, such as http://queen.example:6632.
  # Environment: QUEEN_ALLOWED_ORIGINS (separated by commas)
  allowed_origins: []
  # Token claim that contains a single role.
  # Environment: JWT_ROLES_CLAIM
  role_claim: role
  # Token claim that contains a list of roles: a name, a path such as realm_access.roles, or scope.
  # Environment: JWT_ROLES_ARRAY_CLAIM
  roles_claim: roles
  # Name of the role that has full access.
  # Environment: JWT_ROLE_ADMIN
  role_admin: admin
  # Name of the role that can produce and consume messages, and configure queues.
  # Environment: JWT_ROLE_READ_WRITE
  role_read_write: read-write
  # Name of the role that has read-only access.
  # Environment: JWT_ROLE_READ_ONLY
  role_read_only: read-only
  # Name of the role that can push messages but cannot read them.
  # Environment: JWT_ROLE_WRITE_ONLY
  role_write_only: write-only
  # Name of the role that can produce and consume messages, but cannot change an existing queue or a
  # group's position.
  # Environment: JWT_ROLE_PRODUCE_CONSUME
  role_produce_consume: produce-consume
  # Name of the role that can read only the metrics.
  # Environment: JWT_ROLE_METRICS
  role_metrics: metrics
  # Token claim that binds a token to the tenant with this UUID. auto means queen_tenant.
  # Environment: JWT_TENANT_CLAIM
  tenant_claim: auto
  # Token claim that limits a token to a list of queue patterns, such as orders.*. auto means
  # queen_queues.
  # Environment: JWT_QUEUES_CLAIM
  queues_claim: auto
  # Reject tokens without the tenant claim, which otherwise reach every tenant. The value * then
  # grants all. auto means true if tenant_claim is set.
  # Environment: JWT_REQUIRE_TENANT_CLAIM
  require_tenant_claim: auto
  # Reject tokens without the queues claim, which otherwise reach every queue. The value * then
  # grants all. auto means true if queues_claim is set.
  # Environment: JWT_REQUIRE_QUEUES_CLAIM
  require_queues_claim: auto

tenancy:
  # Read the tenant from the x-queen-tenant request header. Requires trusted_proxy.
  # Environment: QUEEN_TENANCY_HEADER
  header: false
  # Confirm that clients can reach this broker only through a proxy that sets x-queen-tenant.
  # Environment: QUEEN_KV_TRUSTED_PROXY
  trusted_proxy: false

sqs:
  # Serve the Amazon SQS API on the main listener.
  # Environment: QUEEN_SQS_ENABLED
  enabled: true
  # Wait before a deleted queue can be created again, and between two purges. Test suites want 0.
  # [0s to 1m]
  # Environment: QUEEN_SQS_COOLDOWN (ms)
  cooldown: 60s
  # Access keys that may sign SQS requests when authentication is on.
  keys: []
