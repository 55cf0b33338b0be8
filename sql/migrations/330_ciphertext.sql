-- A pop with autoAck takes a lease on a queue that may hold ciphertext.
ALTER TABLE queen.queues ADD COLUMN has_ciphertext boolean NOT NULL DEFAULT false;
COMMENT ON COLUMN queen.queues.has_ciphertext IS
    'Encryption is or was on, or it is the redrive queue of such a queue, so it may hold encrypted messages';

-- @
-- Queues whose encryption has been switched off. with_functions/331_options.sql marks the others.
UPDATE queen.queues q SET has_ciphertext = true
WHERE q.id IN (SELECT d.queue_id FROM queen.log_dlq d WHERE d.encrypted
               UNION
               SELECT o.id FROM queen.log_timers t
               JOIN queen.queues o ON o.tenant_id = t.tenant_id AND o.name = t.queue COLLATE "default"
               WHERE t.encrypted);
