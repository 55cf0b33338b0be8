-- The key-value store.

CREATE SEQUENCE IF NOT EXISTS queen.kv_version MAXVALUE 9007199254740991; -- exact in JavaScript

-- @
DO $$
BEGIN
    IF to_regclass('queen.kv') IS NULL THEN
        CREATE TABLE queen.kv (
            tenant_id  uuid NOT NULL,
            version    bigint NOT NULL,
            expires_at timestamptz NOT NULL, -- infinity if the key never expires
            updated_at timestamptz NOT NULL,
            namespace  text COLLATE "C" NOT NULL,
            key        text COLLATE "C" NOT NULL,
            value      text NOT NULL, -- compact JSON; jsonb would reject \u0000 and reorder members
            PRIMARY KEY (tenant_id, namespace, key)
        ) WITH (fillfactor = 85, autovacuum_vacuum_scale_factor = 0.05, vacuum_truncate = false);
        CREATE INDEX kv_expiry ON queen.kv (expires_at) WHERE expires_at < 'infinity';
    END IF;
END $$;
