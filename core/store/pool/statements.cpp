#include "store/pool/statements.hpp"

namespace queen::store::statements {

// A flush gives up on a lock after 100 ms, so that its other partitions can be sent again.
const Statement kPushMulti{"push_multi", R"sql(
select n, status, partition_id, base_offset, created_at, dedup_window, trusted, tip, tip_at, above,
       below, frames::bigint[], offsets
from queen.log_append_v1($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $13, '100ms', $12))sql" QUEEN_REPLICATED};

const Statement kSegmentAt{"segment_at", "select * from queen.log_segments_at_v1($1, $2)"};

#define QUEEN_SELECT_CLAIMS_FROM                                                                   \
    "select (claim).pop, (claim).candidate, (claim).queue, (claim).partition, "                    \
    "(claim).partition_id, (claim).verdict, (claim).lease_ms, (claim).last_offset, "               \
    "(claim).batch_start, (claim).batch_end, (claim).registered, (claim).conflates, "              \
    "(claim).conflict, (claim).delay_s, (claim).window_s, (claim).min_wait_ms, attempt, "          \
    "bases, ends, times, blobs from "

constexpr const char* kClaim = QUEEN_SELECT_CLAIMS_FROM
    "queen.log_claim_v1($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12, $13, "
    "array_replace($14, '', null)::boolean[], $15)";

const Statement kPopList{"pop_list", kClaim};

const Statement kPopSpecific{"pop_specific", kClaim};

// The first pop of a group seeds its cursors over the whole queue: a time-out of its own.
const Statement kPopWildcard{
    "pop_wildcard",
    QUEEN_SELECT_CLAIMS_FROM
    "queen.log_claim_queue_v1($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12, $13)",
    StatementClass::seed};

const Statement kPopDiscover{
    "pop_discover",
    QUEEN_SELECT_CLAIMS_FROM
    "queen.log_claim_labels_v1($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12, $13, $14)",
    StatementClass::seed};

const Statement kSubscribe{"subscribe",
                           "select queen.log_subscribe_v1($1, $2, $3, $4, $5, $6, $7, $8)",
                           StatementClass::seed};

const Statement kHasPending{"has_pending", "select queen.log_has_pending_v1($1, $2, $3)"};

const Statement kRecentHasPending{"recent_has_pending",
                                  "select queen.log_recent_has_pending_v1($1, $2, $3)"};

const Statement kAudit{"audit", "select * from queen.log_audit_v1($1, $2, $3, $4)"};

const Statement kPartitionHasPending{"partition_has_pending",
                                     "select queen.log_partition_has_pending_v1($1, $2, $3, $4)"};

const Statement kDiscoverHasPending{"discover_has_pending",
                                    "select queen.log_discover_has_pending_v1($1, $2, $3, $4)"};

const Statement kReleaseUndelivered{"release_undelivered",
                                    "select queen.log_release_batches_v1($1, $2, $3)"};

// A partition id comes from the client, so the procedures of acks are told the tenant. Without
// letters: those that are wanted are asked for.
const Statement kAckByHash{"ack_by_hash", "select queen.log_ack_by_hash_v1($1, $2, $3, $4, $5, $6, "
                                          "$7, '{}', p_offsets => $8)" QUEEN_REPLICATED};

const Statement kAckLetters{"ack_letters",
                            "select queen.log_ack_by_hash_v1($1, $2, $3, $4, $5, $6, $7, $8, $9, "
                            "$10, $11, $12, $13, $14, $15, $16, $17)" QUEEN_REPLICATED};

const Statement kAckMulti{"ack_multi",
                          "select * from queen.log_ack_batches_v1($1, $2, $3, $4, $5, $6)"};

const Statement kRenewLease{"renew_lease", "select queen.log_renew_lease_v1($1, $2, null, $3)"};

const Statement kConfigureQueue{"configure_queue",
                                "select queen.configure_queue_v1($1, $2, $3)" QUEEN_REPLICATED};

const Statement kDeleteQueue{"delete_queue",
                             "select queen.delete_queue_v1($1, $2)" QUEEN_REPLICATED,
                             StatementClass::maintenance};

const Statement kQueueDetail{"queue_detail", "select queen.queue_detail_v1($1, $2, $3, $4)"};

const Statement kQueueDepth{"queue_depth", "select queen.log_queue_depth_v1($1, $2, $3, $4, $5)"};

const Statement kQueueSizes{"queue_sizes", "select queen.queue_sizes_v1($1, $2, $3, $4)"};

const Statement kListQueues{"list_queues", "select queen.list_queues_v1($1)"};

const Statement kListLabels{"list_labels", "select queen.list_labels_v1($1, $2)"};

const Statement kOverview{"overview", "select queen.resources_overview_v1($1)"};

const Statement kAwaitReplication{"await_replication", "select queen._await_replication()"};

const Statement kQueuesEncrypted{"queues_encrypted",
                                 "select encrypted from queen.queues_encrypted_v1($1, $2)"};

const Statement kEncryptedQueueList{
    "encrypted_queue_list",
    "select tenant_id::text, name from queen.queues where encryption_enabled"};

// Whatever moves cursors may move those of a whole queue: a time-out of its own.
const Statement kDeleteGroup{"delete_group", R"sql(
select (r ->> 'deletedPartitions')::int8, (r ->> 'metadataDeleted')::boolean,
       array(select jsonb_array_elements_text(r -> 'queues'))
from queen.log_delete_consumer_group_v1($1, $2, $3, $4) r)sql" QUEEN_REPLICATED,
                             StatementClass::maintenance};

const Statement kGroupDetail{"group_detail",
                             "select queen.get_consumer_group_detail_v1($1, $2, $3)"};

const Statement kLagging{"lagging", "select queen.get_lagging_partitions_v1($1, $2, $3)"};

const Statement kListGroups{"list_groups", "select queen.get_consumer_groups_v4($1, $2, $3, $4)"};

const Statement kRepairs{"repairs", "select * from queen.log_hotlist_repairs_v1()"};

const Statement kSeekGroup{"seek_group", R"sql(
select r ->> 'error', (r ->> 'partitionsUpdated')::int8, null::uuid, (r ->> 'waits')::boolean
from queen.log_seek_consumer_group_v1($1, $2, $3, $4, $5) r)sql" QUEEN_REPLICATED,
                           StatementClass::maintenance};

const Statement kSeekPartition{"seek_partition", R"sql(
select r ->> 'error', (r ->> 'partitionsUpdated')::int8, (r ->> 'partitionId')::uuid,
       (r ->> 'waits')::boolean
from queen.log_seek_partition_v1($1, $2, $3, $4, $5, $6) r)sql" QUEEN_REPLICATED};

const Statement kSubscribeGroup{
    "subscribe_group",
    "select queen.update_consumer_group_subscription_v1($1, $2, $3)" QUEEN_REPLICATED};

// The select list is evaluated last, so key-value operations run after the pushes and acks.
const Statement kTransaction{
    "transaction",
    "select t -> 'pushes', t -> 'acks', t - 'pushes' - 'acks', queen.kv_apply_v1($1, $32) "
    "from queen.log_transaction_v1($1, "
    "$2, $3, $4, $5, $6, "
    "$7, $8, $9, $10, $11, $12, $13, $14, $15, $16, $17, $18, p_encrypted => $19, p_timer_kinds => "
    "$20, p_timer_queues => $21, p_timer_keys => $22, p_timer_txns => $23, p_timer_partitions => "
    "$24, p_timer_delays => $25, p_timer_ids => $26, p_timer_payloads => $27, p_timer_zstd => $28, "
    "p_timer_encrypted => $29, p_timer_producer => $30, p_suspects => $31, "
    "p_positions => $33, p_ack_offsets => $34) t" QUEEN_REPLICATED};

const Statement kTransactionLetters{
    "transaction_letters",
    "select t -> 'pushes', t -> 'acks', t - 'pushes' - 'acks', queen.kv_apply_v1($1, $42) "
    "from queen.log_transaction_v1($1, "
    "$2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12, $13, $14, $15, $16, $17, $18, $19, $20, $21, "
    "$22, $23, $24, $25, $26, $27, $28, $29, $30, $31, $32, $33, $34, $35, $36, $37, $38, $39, "
    "$40, $41, $43, $44) t" QUEEN_REPLICATED};
const Statement kDlqDelete{"dlq_delete",
                           "select queen.delete_message_v1($1, $2, $3, $4)" QUEEN_REPLICATED};

const Statement kDlqFind{"dlq_find", "select * from queen.log_dlq_find_v1($1, $2)"};

const Statement kDlqList{
    "dlq_list",
    "select * from queen.log_dlq_list_v1($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11)"};

const Statement kDlqMove{
    "dlq_move", "select queen.log_dlq_move_v1($1, $2, $3, $4, $5, $6, $7)" QUEEN_REPLICATED};

const Statement kDlqNewest{"dlq_newest", "select * from queen.log_dlq_newest_v1($1, $2, $3, $4)"};

const Statement kDlqPurge{"dlq_purge", "select queen.purge_dlq_v1($1, $2, $3)" QUEEN_REPLICATED,
                          StatementClass::maintenance};

const Statement kMessage{"message", "select * from queen.log_message_v1($1, $2, $3, $4)"};

const Statement kMessageSegments{"message_segments", "select * from queen.log_segments_v1($1, $2)"};

const Statement kMessages{
    "messages", "select queen.log_messages_v1($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12)"};

} // namespace queen::store::statements
