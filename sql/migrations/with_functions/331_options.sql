-- The earlier functions switch encryption on without setting has_ciphertext.
WITH RECURSIVE marked AS (
    SELECT q.id, q.tenant_id, q.redrive_queue FROM queen.queues q WHERE q.encryption_enabled OR q.has_ciphertext
    UNION
    SELECT q.id, q.tenant_id, q.redrive_queue FROM marked m
    JOIN queen.queues q ON q.tenant_id = m.tenant_id AND q.name = m.redrive_queue)
UPDATE queen.queues q SET has_ciphertext = true FROM marked m WHERE q.id = m.id AND NOT q.has_ciphertext;

-- An operator's layer had null for a ttl that was not set.
UPDATE queen.queue_declarations d SET overrides = d.overrides || '{"ttl": 0}' WHERE d.overrides @> '{"ttl": null}';
