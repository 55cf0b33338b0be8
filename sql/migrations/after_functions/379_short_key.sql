DROP TYPE IF EXISTS queen.short_key;
