// The prepared statements of the messaging engine. Other features define theirs beside their store.
// Argument types come from the encoder (parameters.hpp), so the texts need no casts.
//
// Plans. Each text is one function call, so its own plan is trivial, and whether the server makes a
// custom or a generic plan of it does not matter: plan_cache_mode stays `auto`. It must not be
// forced per session: the setting would reach the statements inside the functions, where a generic
// plan of the candidate scan reads every partition of the database (F-54). A function that needs a
// mode sets it in its own definition.
#pragma once
#include "store/query.hpp"

namespace queen::store {

namespace statements {

extern const Statement kPushMulti;
extern const Statement kSegmentAt;
extern const Statement kSubscribe;
extern const Statement kPopList;
extern const Statement kPopWildcard;
extern const Statement kPopSpecific;
extern const Statement kPopDiscover;
extern const Statement kHasPending;
extern const Statement kRecentHasPending;
extern const Statement kAudit;
extern const Statement kPartitionHasPending;
extern const Statement kDiscoverHasPending;
extern const Statement kReleaseUndelivered;
extern const Statement kAckByHash;
extern const Statement kAckLetters;
extern const Statement kAckMulti;
extern const Statement kRenewLease;
extern const Statement kConfigureQueue;
extern const Statement kDeleteQueue;
extern const Statement kQueueDetail;
extern const Statement kQueueDepth;
extern const Statement kQueueSizes;
extern const Statement kListQueues;
extern const Statement kListLabels;
extern const Statement kOverview;

extern const Statement kAwaitReplication;
extern const Statement kQueuesEncrypted;
extern const Statement kEncryptedQueueList;
// Consumer groups.
extern const Statement kDeleteGroup;
extern const Statement kGroupDetail;
extern const Statement kLagging;
extern const Statement kListGroups;
extern const Statement kRepairs;
extern const Statement kSeekGroup;
extern const Statement kSeekPartition;
extern const Statement kSubscribeGroup;
extern const Statement kTransaction;
extern const Statement kTransactionLetters;

// Dead letters.
extern const Statement kDlqDelete;
extern const Statement kDlqFind;
extern const Statement kDlqList;
extern const Statement kDlqMove;
extern const Statement kDlqNewest;
extern const Statement kDlqPurge;

// Messages that are only looked at.
extern const Statement kMessage;
extern const Statement kMessageSegments;
extern const Statement kMessages;

// Timers.

} // namespace statements
} // namespace queen::store
