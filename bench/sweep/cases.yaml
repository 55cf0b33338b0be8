# The cases of `queen-bench sweep`. Every route needs at least one. A GET route whose parameters are
# all listed under `names` gets a flat case by default.
#
# For each dimension, the sweep builds the data at size ${n}, runs every case, and repeats both at
# ten times that size. A case's cost must stay flat unless `linear` lists the dimension.
#
# A step is `[COUNT x] [NAME =] METHOD TARGET [BODY]`. NAME saves the response. `SQS /Action BODY`
# calls an SQS action, and `IDLE SECONDS` sends nothing for that long. Templates can use:
#   <COUNT:TEXT>      TEXT, COUNT times, separated by commas; ${i} counts from 0
#   ${k}              the repetition of the step, from 0
#   ${request} ${run} a number unique to the request, and to one run of a case
#   ${items}          10, or the size of the `items` dimension
#   ${NAME.a.0.b}     a value of a saved response; an array index can also be i, k or last
#
# A case has a `request`, which is measured, and optionally:
#   variant           tells cases of one route apart
#   before, after     steps around each run, which are not measured
#   expect            text that "STATUS BODY" must contain; a leading status permits an error
#   linear            the dimensions in which the request's own work grows
#   linear_if_empty   further ones while the tables' statistics are those of empty ones, because only they tell the
#                     planner which of two indexes is the better one
#   max_items         the most ${items} it accepts; such a case may be linear in `items`
#   once              it destroys the data, so it belongs at the end; a further run rebuilds the data

config:
  tenancy: {header: true, trusted_proxy: true}
  dedup: {cache_size: 1MiB}
  analytics: {enabled: false}  # otherwise the reports would depend on when the recorder last ran
  statistics: {interval: 1h}
  maintenance: {retention_interval: 1h}
  sqs: {cooldown: 0s}
  # No timers plugin: a timer that a request makes due would fire during only some measurements.
  plugins: [{name: hotlist, path: hotlist.so}]

# The cases work on queue `main`, partition `p` and group `g`. Each dimension adds to those.
names: {queue: main, partition: p, group: g}
setup:
  - POST /api/v1/configure {"queue":"main","namespace":"shop","task":"bill","options":{}}
  - POST /api/v1/push {"items":[<10:{"queue":"main","partition":"p","transactionId":"first${i}","payload":${i}}>]}
  - first = GET /api/v1/pop/queue/main?consumerGroup=g&batch=10&wait=true
  - POST /api/v1/ack/batch {"consumerGroup":"g","acknowledgments":[<10:{"partitionId":"${first.partitionId}","transactionId":"first${i}","leaseId":"${first.leaseId}","status":"dlq"}>]}
  - query = POST /streams/v1/queries {"name":"totals","source_queue":"main","config_hash":"1"}
  - &trace POST /api/v1/traces {"partitionId":"${first.partitionId}","transactionId":"first0","traceNames":["order"],"data":1}
  - &put PUT /api/v1/kv/ns/key {"value":1,"forever":true}
  - &timer POST /api/v1/timers [{"op":"schedule","queue":"main","timerKey":"timer","delayMs":86400000,"txn":"t","payload":"MQ=="}]
  - POST /api/v1/configure {"queue":"work","options":{"ordering":"none","leaseTime":3600}}
  - fifo = SQS /CreateQueue {"QueueName":"orders.fifo","Attributes":{"FifoQueue":"true"}}

finish:
  - POST /api/v1/push {"items":[<200:{"queue":"main","partition":"p","transactionId":"last${i}","payload":${i}}>]}
  - &refresh POST /api/v1/stats/refresh {}

dimensions:
  # Segments of 100 messages in the partition. The group has consumed the older half.
  messages:
    quick: 30
    full: 500
    setup:
      - POST /api/v1/configure {"queue":"main","mode":"merge","options":{"dedupWindowSeconds":0}}
      - &segments ${n} x POST /api/v1/push {"items":[<100:{"queue":"main","partition":"p","transactionId":"${request}-${i}","payload":${i}}>]}
      - &seek POST /api/v1/consumer-groups/g/queues/main/partitions/p/seek {"toEnd":true}
      - *segments
  # Thousands of ids in the dedup window. The larger size does not fit in the cache.
  ids:
    quick: 10
    full: 50
    setup:
      - ${n} x POST /api/v1/push {"items":[<1000:{"queue":"main","partition":"p","transactionId":"${request}-${i}","payload":${i}}>]}
  # Messages in the request that the group is about to read.
  segment:
    quick: 2000
    full: 10000
    setup:
      - POST /api/v1/configure {"queue":"main","mode":"merge","options":{"dedupWindowSeconds":0}}
      - POST /api/v1/push {"items":[<${n}:{"queue":"main","partition":"p","payload":${i}}>]}
  # Other groups of the queue, each with a cursor in 20 partitions.
  groups:
    quick: 30
    full: 300
    setup:
      - POST /api/v1/push {"items":[<19:{"queue":"main","partition":"other${i}","payload":1}>]}
      - POST /api/v1/consumer-groups/g/queues/main/seek {"toEnd":true}
      - ${n} x GET /api/v1/pop/queue/main?consumerGroup=group${k}&batch=1&autoAck=true
  # Other partitions of the queue, which the group has consumed.
  partitions:
    quick: 190  # both sizes are on one side of 2,000, where the statistics change their method
    full: 2000
    setup:
      - POST /api/v1/push {"items":[<${n}:{"queue":"main","partition":"other${i}","payload":1}>]}
      - POST /api/v1/consumer-groups/g/queues/main/seek {"toEnd":true}
  # Message groups of a FIFO queue, each with a message that waits.
  waiting:
    quick: 200
    full: 2000
    setup:
      - &groups POST /api/v1/push {"items":[<${n}:{"queue":"orders.fifo","partition":"other${i}","payload":1}>]}
  # The same, after their messages were deleted.
  drained:
    quick: 200
    full: 2000
    setup:
      - *groups
      - ${n} x GET /api/v1/pop/queue/orders.fifo/partition/other${k}?autoAck=true
  # Other queues of the tenant, in another namespace and with another group.
  queues:
    quick: 100
    full: 1000
    setup:
      - POST /api/v1/push {"items":[<${n}:{"queue":"other.${i}","payload":1}>]}
      - GET /api/v1/pop?namespace=other&consumerGroup=other&batch=1&autoAck=true
  # Tens of traces, and hundreds of dead letters, timers, keys and stream state rows.
  records:
    quick: 3
    full: 30
    setup:
      - ${n} x POST /api/v1/push {"items":[<100:{"queue":"main","partition":"p","transactionId":"dead${k}-${i}","payload":${i}}>]}
      - ${n} x POST /api/v1/ack/batch {"consumerGroup":"g","acknowledgments":[<100:{"partitionId":"${first.partitionId}","transactionId":"dead${k}-${i}","status":"dlq"}>]}
      - ${n} x POST /api/v1/timers [<100:{"op":"schedule","queue":"main","timerKey":"z${k}-${i}","delayMs":86400000,"txn":"t","payload":"MQ=="}>]
      - ${n} x POST /api/v1/kv [<100:{"op":"put","ns":"ns","key":"z${k}-${i}","value":1,"forever":true}>]
      - ${n} x POST /streams/v1/cycle {"query_id":"${query.query_id}","partition_id":"${first.partitionId}","state_ops":[<100:{"type":"upsert","key":"z${k}-${i}","value":1}>]}
      - ${n}0 x POST /api/v1/traces {"partitionId":"${first.partitionId}","transactionId":"other${k}","traceNames":["other${k}"],"data":1}
  # Thousands of tracked jobs in the queue `work`, each in a back-off of its own.
  retries:
    quick: 1
    full: 20
    setup:
      - ${n} x POST /api/v1/push {"items":[<1000:{"queue":"work","transactionId":"w${k}-${i}","jobId":"w${k}-${i}","payload":1}>]}
      - ${n} x work = GET /api/v1/pop/queue/work?batch=1000&wait=true
      - ${n} x POST /api/v1/ack/batch {"acknowledgments":[<1000:{"partitionId":"${work.partitionId}","transactionId":"w${k}-${i}","status":"failed","delayMs":86400${i},"taskName":"mail","errorType":"Timeout"}>]}
  # Hundreds of tracked jobs in another queue, each with a key of its own, after jobs of `work` were cancelled.
  keys:
    quick: 1
    full: 10
    setup:
      - POST /api/v1/configure {"queue":"keyed","options":{"ordering":"none","keyed":true}}
      - ${n} x POST /api/v1/push {"items":[<190:{"queue":"keyed","partition":"k${k}-${i}","track":true,"payload":1}>]}
      - POST /api/v1/push {"items":[<1000:{"queue":"work","track":true,"payload":1}>]}
      - POST /api/v1/jobs/work {"action":"cancel","limit":1000}
  # Thousands of dead tracked jobs in the queue `work`.
  dead:
    quick: 1
    full: 2
    setup:
      - ${n} x POST /api/v1/push {"items":[<1000:{"queue":"work","transactionId":"w${k}-${i}","jobId":"w${k}-${i}","payload":1}>]}
      - ${n} x work = GET /api/v1/pop/queue/work?batch=1000&wait=true
      - ${n} x POST /api/v1/ack/batch {"acknowledgments":[<1000:{"partitionId":"${work.partitionId}","transactionId":"w${k}-${i}","status":"dlq"}>]}
  # Items in the request, or rows in the page.
  items:
    quick: 25
    full: 1000
    setup:
      - POST /api/v1/push {"items":[<${n}:{"queue":"main","partition":"p","payload":${i}}>]}

# Steps that several cases share.
steps:
  - &supply POST /api/v1/push {"items":[<${items}:{"queue":"main","partition":"p","payload":${i}}>]}
  - &pop batch = GET /api/v1/pop/queue/main/partition/p?consumerGroup=g&batch=${items}
  - &release POST /api/v1/ack {"consumerGroup":"g","partitionId":"${batch.partitionId}","transactionId":"${batch.messages.0.transactionId}","leaseId":"${batch.leaseId}","status":"retry"}
  - &complete POST /api/v1/ack {"consumerGroup":"g","partitionId":"${batch.partitionId}","transactionId":"${batch.messages.last.transactionId}","leaseId":"${batch.leaseId}"}
  - &bury POST /api/v1/ack/batch {"consumerGroup":"g","acknowledgments":[<${items}:{"partitionId":"${batch.partitionId}","transactionId":"${batch.messages.i.transactionId}","leaseId":"${batch.leaseId}","status":"dlq"}>]}
  - &letters letters = GET /api/v1/dlq?queue=main&limit=${items}
  - &join GET /api/v1/pop/queue/main?consumerGroup=new&batch=1&autoAck=true
  - &leave DELETE /api/v1/consumer-groups/new
  - &drop DELETE /api/v1/resources/queues/small
  - &small POST /api/v1/push {"items":[{"queue":"small","payload":1}]}
  - &jobs POST /api/v1/configure {"queue":"small","options":{"ordering":"none"}}
  - &job POST /api/v1/push {"items":[{"queue":"small","jobId":"j","payload":1}]}
  - &send SQS /SendMessage {"QueueUrl":"${fifo.QueueUrl}","MessageBody":"m","MessageGroupId":"g${run}","MessageDeduplicationId":"${request}"}
  - &receive got = SQS /ReceiveMessage {"QueueUrl":"${fifo.QueueUrl}","WaitTimeSeconds":20}
  - &delete SQS /DeleteMessage {"QueueUrl":"${fifo.QueueUrl}","ReceiptHandle":"${got.Messages.0.ReceiptHandle}"}

cases:
  # SQS
  - request: *send
  - request: SQS /SendMessageBatch {"QueueUrl":"${fifo.QueueUrl}","Entries":[<10:{"Id":"${i}","MessageBody":"m","MessageGroupId":"g","MessageDeduplicationId":"${request}-${i}"}>]}
  - {request: *receive, before: [*send, *receive, *delete, *send], after: [*delete]}
  - {request: *delete, before: [*send, *receive]}
  - request: SQS /ChangeMessageVisibility {"QueueUrl":"${fifo.QueueUrl}","ReceiptHandle":"${got.Messages.0.ReceiptHandle}","VisibilityTimeout":60}
    before: [*send, *receive]
    after: [*delete]
  - request: SQS /GetQueueUrl {"QueueName":"orders.fifo"}
  - request: SQS /ListQueues {"MaxResults":1}
  - request: SQS /SetQueueAttributes {"QueueUrl":"${fifo.QueueUrl}","Attributes":{"VisibilityTimeout":"60"}}
  - request: SQS /GetQueueAttributes {"QueueUrl":"${fifo.QueueUrl}","AttributeNames":["All"]}
    linear: [waiting, drained]
  - request: SQS /PurgeQueue {"QueueUrl":"${fifo.QueueUrl}"}
    linear: [waiting, drained]
    once: true

  # Jobs
  - {request: GET /api/v1/jobs/small/j, before: [*jobs, *job], after: [*drop]}
  - {variant: history, request: 'GET /api/v1/jobs/small/j?withHistory=true', before: [*jobs, *job], after: [*drop]}
  - {request: DELETE /api/v1/jobs/small/j, before: [*jobs, *job], after: [*drop]}
  - request: POST /api/v1/jobs/small/j/retry
    before: [*jobs, 'POST /api/v1/push {"items":[{"queue":"small","jobId":"j","delayMs":86400000,"payload":1}]}']
    after: [*drop]
  - request: 'POST /api/v1/jobs/small/j/reschedule {"delayMs":3600000}'
    before: [*jobs, 'POST /api/v1/push {"items":[{"queue":"small","jobId":"j","delayMs":86400000,"payload":1}]}']
    after: [*drop]
  - {request: GET /api/v1/jobs/small, before: [*jobs, *job], after: [*drop]}
  - request: &cancel POST /api/v1/jobs/small {"action":"cancel","limit":1000}
    before: [*jobs, &tracked 'POST /api/v1/push {"items":[<${items}:{"queue":"small","track":true,"payload":1}>]}']
    after: [*drop]
    max_items: 1000
  - variant: delete
    request: POST /api/v1/jobs/small {"action":"delete","limit":1000}
    before: [*jobs, *tracked, *cancel]
    after: [*drop]
    max_items: 1000
  - variant: retry
    request: POST /api/v1/jobs/small {"action":"retry","limit":1000}
    before: [*jobs, 'POST /api/v1/push {"items":[<${items}:{"queue":"small","track":true,"delayMs":86400000,"payload":1}>]}']
    after: [*drop]
    max_items: 1000
  - {request: GET /api/v1/jobs/small/j/steps, before: [*jobs, *job], after: [*drop]}
  - {variant: replay, request: 'GET /api/v1/jobs/small/j/steps?replay=true', before: [*jobs, *job], after: [*drop]}
  - {request: 'GET /api/v1/jobs/small/j/children?name=n', before: [*jobs, *job], after: [*drop]}
  - {request: 'POST /api/v1/jobs/small/j/messages/n {"value":1}', before: [*jobs, *job], after: [*drop]}
  - {request: 'POST /api/v1/jobs/small/j/start/n {"value":1,"start":{"payload":1}}', before: [*jobs], after: [*drop]}
  - {request: 'POST /api/v1/jobs/small/j/signals/n {"value":1}', before: [*jobs, *job], after: [*drop]}
  - request: POST /api/v1/steps {"items":[{"partitionId":"${held.partitionId}","leaseId":"${held.leaseId}","offset":0,"op":"await","suspend":true,"waits":[{"name":"n","signals":["n"]}]}]}
    before: [*jobs, *job, &hold 'held = GET /api/v1/pop/queue/small?wait=true']
    after: [*drop]
    expect: suspended
  - request: POST /api/v1/steps/children {"partitionId":"${held.partitionId}","leaseId":"${held.leaseId}","offset":0,"name":"n","items":[<${items}:{"queue":"small","payload":1}>]}
    before: [*jobs, *job, *hold]
    after: [*drop]
    expect: saved
    max_items: 1000
  - request: POST /api/v1/output {"items":[{"partitionId":"${held.partitionId}","leaseId":"${held.leaseId}","offset":0,"seq":1,"values":[<${items}:1>]}]}
    before: [*jobs, *job, *hold]
    after: [*drop]
    max_items: 1000
  - {request: 'POST /api/v1/output/read {"jobs":[{"queue":"small","jobId":"j"}]}', before: [*jobs, *job], after: [*drop]}
  - {request: GET /api/v1/jobs/small/j/output, before: [*jobs, *job], after: [*drop]}
  - {request: GET /api/v1/jobs/small/j/log, before: [*jobs, *job], after: [*drop]}
  - {request: 'POST /api/v1/lease/check {"leaseIds":["${held.leaseId}"]}', before: [*jobs, *job, *hold], after: [*drop]}
  - {request: 'GET /api/v1/tasks?queue=work'}
  - {variant: back-off, request: GET /api/v1/resources/queues/work, linear: [dead]}
  - {variant: back-off, request: GET /api/v1/resources/queues/work/depth, linear: [dead]}
  - {variant: back-off, request: GET /api/v1/resources/queues/work/conditions, linear: [dead]}
  - {variant: back-off, request: 'GET /api/v1/resources/queues/work/retrying?limit=10'}
  - {variant: back-off, request: GET /api/v1/pop/queue/work, expect: '204'}
  - {variant: back-off, request: 'GET /api/v1/jobs/work?limit=10&state=retrying'}
  - {variant: with untracked jobs, request: 'GET /api/v1/jobs/work?limit=10&all=true', linear: [retries, dead]}
  - {variant: back-off, request: 'POST /api/v1/resources/queues/work/retrying/run {"limit":100,"errorType":"Other"}'}
  - {request: GET /api/v1/resources/queues/main/failures, linear: [partitions, groups, records]}
  - {request: GET /api/v1/resources/queues/main/retrying, linear: [partitions, groups]}
  - {request: POST /api/v1/resources/queues/main/retrying/run, linear: [partitions, groups]}
  - {request: GET /api/v1/resources/queues/main/conditions, linear: [partitions, groups, records]}

  # Pops and acks
  - request: batch = GET /api/v1/pop/queue/main?consumerGroup=g&batch=${items}&wait=true
    after: [*release]
    max_items: 10000
  - variant: first pop of a group
    request: *join
    after: [*leave]
    linear: [partitions]
  - variant: first pop of a group that skips stored messages
    request: GET /api/v1/pop/queue/main?consumerGroup=new&batch=1&autoAck=true&subscriptionFrom=${recent.messages.0.createdAt}
    before:
      - *supply
      - recent = GET /api/v1/messages?queue=main&partition=p&limit=1
    after: [*leave]
    linear: [partitions]
  - request: *pop
    after: [*release]
    max_items: 10000
  - request: batch = GET /api/v1/pop?namespace=shop&consumerGroup=g&batch=${items}&wait=true
    before: ['POST /api/v1/push {"items":[{"queue":"main","partition":"new${run}","payload":1}]}']
    after: [*release]
    max_items: 10000
    linear_if_empty: [partitions]
  - variant: nothing pending
    request: GET /api/v1/pop?namespace=shop&consumerGroup=new&subscriptionMode=new
    before: ['GET /api/v1/pop?namespace=shop&consumerGroup=new&subscriptionMode=new']
    after: [*leave]
    expect: '204'
    linear: [partitions]  # it checks those that were written in the last two minutes
  - request: POST /api/v1/lease/${batch.leaseId}/extend {"seconds":60}
    before: [*pop]
    after: [*release]
  - request: POST /api/v1/lease/${job.leaseId}/messages {"messages":[{"partitionId":"${job.partitionId}","offset":0,"leaseMs":1000}]}
    before:
      - POST /api/v1/configure {"queue":"small","options":{"ordering":"none"}}
      - *small
      - job = GET /api/v1/pop/queue/small/partition/Default
    after: [*drop]
    expect: '"success":true'
  - {variant: last of a batch, request: *complete, before: [*supply, *pop], max_items: 10000}
  - {variant: retry, request: *release, before: [*pop], max_items: 10000}
  - variant: below the cursor
    request: POST /api/v1/ack {"consumerGroup":"g","partitionId":"${batch.partitionId}","transactionId":"${batch.messages.0.transactionId}","leaseId":"${batch.leaseId}"}
    before:
      - *supply
      - *pop
      - POST /api/v1/ack {"consumerGroup":"g","partitionId":"${batch.partitionId}","transactionId":"${batch.messages.8.transactionId}","leaseId":"${batch.leaseId}"}
    after: [*complete]
    expect: '"noop":true'
  - variant: resent
    request: *complete
    before: [*supply, *pop, *complete]
    expect: '"noop":true'
  - request: POST /api/v1/ack/batch {"consumerGroup":"g","acknowledgments":[<${items}:{"partitionId":"${batch.partitionId}","transactionId":"${batch.messages.i.transactionId}","leaseId":"${batch.leaseId}"}>]}
    before: [*supply, *pop]
    max_items: 10000
  - {variant: dead letters, request: *bury, before: [*supply, *pop], max_items: 1000}
  - variant: acks and pushes
    request: POST /api/v1/transaction {"operations":[<${items}:{"type":"ack","consumerGroup":"g","partitionId":"${batch.partitionId}","transactionId":"${batch.messages.i.transactionId}","leaseId":"${batch.leaseId}"},{"type":"push","queue":"main","partition":"p","payload":1}>]}
    before: [*pop]
    max_items: 5000
  - variant: positions
    request: POST /api/v1/transaction {"positions":[<${items}:{"queue":"small","partition":"${i}","consumerGroup":"g","offset":0}>]}
    before: [*small]
    after: [*drop]
    max_items: 10000
  - request: POST /streams/v1/cycle {"query_id":"${query.query_id}","partition_id":"${batch.partitionId}","consumer_group":"g","state_ops":[<${items}:{"type":"upsert","key":"${i}","value":1}>],"push_items":[<${items}:{"queue":"main","partition":"p","payload":1}>],"ack":{"transactionId":"${batch.messages.last.transactionId}","leaseId":"${batch.leaseId}"}}
    before: [*pop]
    max_items: 10000
  - request: POST /streams/v1/state/get {"query_id":"${query.query_id}","partition_id":"${first.partitionId}","keys":[<${items}:"${i}">]}
    max_items: 10000
  - request: POST /streams/v1/state/partitions {"query_id":"${query.query_id}","limit":1}
  - request: POST /streams/v1/claim {"query_id":"${query.query_id}","consumer_group":"g","partition_ids":["${first.partitionId}"]}
    expect: backlog
  - request: POST /streams/v1/queries {"name":"totals","source_queue":"main","config_hash":"1"}

  # Pushes
  - {request: *supply, max_items: 10000}
  - variant: with ids
    request: POST /api/v1/push {"items":[<${items}:{"queue":"main","partition":"p","transactionId":"${run}/${i}","payload":1}>]}
    max_items: 2000  # more would overflow the cache, which is what `ids` measures
  - variant: duplicates
    before: [&again 'POST /api/v1/push {"items":[<${items}:{"queue":"main","partition":"p","transactionId":"${run}/${i}","payload":1}>]}']
    request: *again
    max_items: 2000
  - variant: new partitions
    request: POST /api/v1/push {"items":[<${items}:{"queue":"small","partition":"${i}","payload":1}>]}
    after: [*drop]
    max_items: 10000

  # Reading by offset
  - request: POST /api/v1/fetch {"entries":[<${items}:{"queue":"main","partition":"p","offset":10,"maxBytes":1000}>]}
    expect: '"payload"'
    max_items: 1000
  - request: POST /api/v1/partitions/changed {"entries":[{"queue":"main","limit":1}]}
    expect: '"lastOffset"'
  - request: POST /api/v1/consumer-groups/positions {"consumerGroup":"g","entries":[<${items}:{"queue":"main","partition":"p"}>]}
    max_items: 10000
  - variant: all
    request: POST /api/v1/consumer-groups/positions {"consumerGroup":"g"}
    linear: [partitions, queues, waiting, drained, keys]

  # Messages and dead letters. A message's status comes from the cursors of all groups.
  - {request: 'GET /api/v1/messages?queue=main&partition=p&limit=${items}', max_items: 1000, linear: [groups]}
  - variant: all queues
    request: GET /api/v1/messages?limit=10
    linear: [groups, partitions, queues, waiting, drained, keys]
  - variant: by status
    request: GET /api/v1/messages?queue=main&status=pending&limit=10
    linear: [groups, partitions]
  - variant: by offset
    request: GET /api/v1/messages/${first.partitionId}/first0?offset=0
    linear: [groups]
  - variant: by id  # it searches the partition from the newest message backwards
    request: GET /api/v1/messages/${first.partitionId}/first0
    linear: [groups, messages, ids, segment, records]
  - {request: *letters, max_items: 1000, linear: [records]}  # `total` counts them all
  - request: DELETE /api/v1/messages/${batch.partitionId}/${batch.messages.0.transactionId}
    before: [*supply, *pop, *bury]
  - request: POST /api/v1/messages/${batch.partitionId}/${batch.messages.0.transactionId}/retry
    before: [*pop, *bury]
  - request: POST /api/v1/messages/${batch.partitionId}/${batch.messages.0.transactionId}/dead-letter?offset=${batch.messages.0.offset} {"consumerGroup":"g"}
    before: [*supply, *pop]
    linear: [groups]  # it first reads the message, with the progress of every group
  - request: POST /api/v1/dlq/${letters.messages.0.id}/replay
    before: [*letters]
  - request: POST /api/v1/dlq/replay {"queue":"main","limit":${items}}
    before: [*pop, *bury]
    max_items: 100
  - request: POST /api/v1/dlq/delete {"queue":"main","limit":${items}}
    before: [*pop, *bury]
    max_items: 100
  - request: DELETE /api/v1/dlq?queue=small
    before: [*small]
    after: [*drop]

  # Queues. Live counts read each partition, cursor and dead letter of the queues that they cover.
  - request: POST /api/v1/configure {"queue":"main","mode":"merge","options":{"retryLimit":3}}
  - {request: GET /api/v1/resources/queues, linear: &tenant [queues, partitions, groups, records, waiting, drained, keys, dead]}
  - {variant: cached, request: 'GET /api/v1/resources/queues?stats=cached', linear: [queues]}
  - {request: GET /api/v1/resources/queues/main, linear: &queue [partitions, groups, records]}
  - {request: GET /api/v1/resources/queues/main/depth, linear: *queue}
  - {variant: of a group, request: 'GET /api/v1/resources/queues/main/depth?group=g', linear: [partitions]}
  - {request: GET /api/v1/resources/queues/main/sizes, linear: [partitions]}
  - {request: GET /api/v1/resources/overview, linear: *tenant}
  - {variant: cached, request: 'GET /api/v1/resources/overview?stats=cached', linear: [queues]}
  - {request: GET /api/v1/resources/namespaces, linear: *tenant}
  - {request: GET /api/v1/resources/tasks, linear: *tenant}
  - {variant: queues, request: 'GET /api/v1/resources/search/queues?sort=pending', linear: [queues]}
  - {variant: partitions, request: 'GET /api/v1/resources/search/partitions?queue=main&sort=pending', linear: *queue}
  - {variant: groups, request: 'GET /api/v1/resources/search/groups?sort=lag', linear: [queues, groups]}
  - {variant: timers, request: GET /api/v1/resources/search/timers, linear: [records]}
  - {request: *refresh, before: [*supply], linear: *tenant}

  # Groups
  - {request: GET /api/v1/consumer-groups, linear: [queues, partitions, groups, waiting, drained, keys]}
  - {variant: one page, request: 'GET /api/v1/consumer-groups?limit=10', linear: [queues, partitions, waiting, drained, keys]}
  - {request: 'GET /api/v1/consumer-groups/lagging?minLagSeconds=0', linear: [queues, partitions, groups, waiting, drained, keys]}
  - {request: GET /api/v1/consumer-groups/g, linear: [queues, partitions, waiting, drained, keys]}
  - {variant: in one queue, request: 'GET /api/v1/consumer-groups/g?queue=main', linear: [partitions]}
  - {request: *leave, before: [*join], linear: [queues, partitions, waiting, drained, keys]}
  - {request: DELETE /api/v1/consumer-groups/new/queues/main, before: [*join], linear: [partitions]}
  - request: POST /api/v1/consumer-groups/new/subscription {"subscriptionTimestamp":"2020-01-01T00:00:00Z"}
    before: [*join]
    after: [*leave]
  - request: POST /api/v1/consumer-groups/new/queues/main/seek {"timestamp":"${recent.messages.0.createdAt}"}
    after: [*leave]
    before: ['recent = GET /api/v1/messages?queue=main&partition=p&limit=1']
    linear: [partitions]
  - request: POST /api/v1/consumer-groups/g/queues/main/seek-preview {"toEnd":true,"partition":"p"}
  - request: POST /api/v1/consumer-groups/new/queues/main/partitions/p/seek {"toEnd":true}
    after: [*leave]

  # Timers, keys, locks and traces
  - request: POST /api/v1/timers [<${items}:{"op":"schedule","queue":"main","timerKey":"t${i}","delayMs":86400000,"txn":"t","payload":"MQ=="}>]
    max_items: 250
  - {request: 'GET /api/v1/timers/main?limit=${items}', max_items: 250}
  - {variant: by due time, request: 'GET /api/v1/timers/main?order=due&limit=10', linear: [records]}
  - request: GET /api/v1/timers/main/timer
  - {request: DELETE /api/v1/timers/main/timer, after: [*timer]}
  - request: POST /api/v1/kv [<${items}:{"op":"incr","ns":"ns","key":"k${i}","delta":1,"forever":true}>]
    max_items: 250
  - request: GET /api/v1/kv/ns/key
  - request: *put
  - {request: DELETE /api/v1/kv/ns/key, after: [*put]}
  - {request: GET /api/v1/resources/kv/namespaces, linear: [records]}
  - request: POST /api/v1/resources/kv/list {"namespace":"ns","limit":${items}}
    max_items: 250
  - request: POST /api/v1/locks [<${items}:{"op":"acquire","name":"${run}-${i}","ttlSeconds":60}>]
    max_items: 60
  - request: *trace
  - {request: GET /api/v1/traces/names, linear: [records], linear_if_empty: [queues]}
  - request: GET /api/v1/traces/by-name/order
  - request: GET /api/v1/traces/${first.partitionId}/first0

  # Status and analytics. Each report first lists the queues that it covers.
  - {request: GET /api/v1/status, linear: *tenant}
  - {request: 'GET /api/v1/status/queues?limit=1', linear: *tenant}
  - {request: GET /api/v1/status/queues/main, linear: *queue}
  - {request: GET /api/v1/status/analytics, linear: [queues]}
  - {variant: worker-metrics, request: GET /api/v1/analytics/worker-metrics, linear: [queues]}
  - {variant: queue-ops, request: GET /api/v1/analytics/queue-ops, linear: [queues, partitions]}
  - {variant: queue-lag, request: GET /api/v1/analytics/queue-lag, linear: [queues]}
  - {variant: queue-parked-replicas, request: GET /api/v1/analytics/queue-parked-replicas, linear: [queues]}
  - {variant: workload, request: GET /api/v1/analytics/workload, linear: [queues]}
  - {variant: system-metrics, request: GET /api/v1/analytics/system-metrics, linear: [queues]}
  - {variant: retention, request: GET /api/v1/analytics/retention, linear: [queues]}
  - {variant: dlq-signatures, request: 'GET /api/v1/analytics/dlq-signatures?queue=main', linear: [records]}
  - {variant: partition-liveness, request: GET /api/v1/analytics/partition-liveness, linear: *tenant}
  - {variant: postgres-stats, request: GET /api/v1/analytics/postgres-stats, linear: [queues]}

  # System
  - {request: GET /metrics/prometheus, linear: [queues, groups]}
  - {request: GET /console/missing.js, expect: '404'}
  - request: POST /auth/logout
  - request: POST /api/v1/system/kv-timers {"kv":true}
  - request: POST /api/v1/system/maintenance {"enabled":false}
  - request: POST /api/v1/system/maintenance/pop {"enabled":false}
  - request: POST /api/v1/system/reload
  - {request: DELETE /api/v1/system/stops/none, expect: '404'}

  # These leave queues behind, so they come late.
  - variant: new queues
    request: POST /api/v1/push {"items":[<${items}:{"queue":"pushed${run}-${i}","payload":1}>]}
    max_items: 2000
  - variant: new queues
    request: POST /api/v1/transaction {"operations":[<${items}:{"type":"push","queue":"new${run}-${i}","payload":1}>]}
    max_items: 2000

  # Deletion
  - request: POST /api/v1/resources/queues/small/pause
    before: [*small]
    after: [*drop]
  - request: POST /api/v1/resources/queues/small/resume
    before: [*small, POST /api/v1/resources/queues/small/pause]
    after: [*drop]
  - request: POST /api/v1/resources/queues/small/purge
    before: [*small]
    after: [*drop]
  - request: POST /api/v1/timers/declare {"owner":"shop","timers":[{"queue":"main","timerKey":"timer"}],"queues":["main"],"removeAfterMs":300000}
  - {request: GET /api/v1/resources/conditions, linear: *tenant}
  - {request: GET /api/v1/resources/queues/main/limits, linear: [partitions]}
  - {request: GET /api/v1/resources/queues/main/top-keys, linear: [partitions]}  # up to 2,000 of them
  - {request: &override 'PUT /api/v1/resources/queues/small/limits/a {"running":1}', before: [*jobs], after: [*drop]}
  - {request: DELETE /api/v1/resources/queues/small/limits/a, before: [*jobs, *override], after: [*drop]}
  - {request: &weight 'PUT /api/v1/resources/queues/small/weights/a {"weight":2}', before: [*jobs], after: [*drop]}
  - {request: DELETE /api/v1/resources/queues/small/weights/a, before: [*jobs, *weight], after: [*drop]}
  - {request: &hold_key PUT /api/v1/resources/queues/small/holds/a, before: [*jobs], after: [*drop]}
  - {request: DELETE /api/v1/resources/queues/small/holds/a, before: [*jobs, *hold_key], after: [*drop]}
  - {request: 'POST /api/v1/resources/queues/small/purge-key {"key":"Default"}', before: [*small], after: [*drop]}
  - {request: POST /api/v1/resources/queues/small/remove-waiting, before: [*jobs, *job], after: [*drop]}
  - {request: POST /api/v1/resources/queues/small/find-jobs, before: [*jobs, *job], after: [*drop]}
  - request: 'POST /api/v1/resources/queues/small/remove-matching {"taskName":""}'
    before: [*jobs, *job]
    after: [*drop]
  - {request: GET /api/v1/resources/queues/main/counts, linear: *queue}
  - request: &declaration POST /api/v1/declarations {"queue":"small","owner":"shop","worker":"00000000-0000-4000-8000-000000000001","options":{"retryLimit":3}}
    before: [*jobs]
    after: [*drop, *jobs, *drop]  # creating the queue with configure forgets its declaration
  - {request: DELETE /api/v1/declarations/small/shop, before: [*jobs, *declaration], after: [*drop, *jobs, *drop]}
  - {request: POST /api/v1/resources/queues/small/unthrottle, before: [*jobs], after: [*drop]}
  - {request: POST /api/v1/resources/queues/small/notices, before: [*jobs], after: [*drop]}
  - request: POST /api/v1/workers {"id":"w","queues":[{"name":"work","tasks":["t"]}]}
  - request: POST /api/v1/schedules/small/pause/daily
    before: [*jobs, 'POST /api/v1/timers [{"op":"schedule","queue":"small","timerKey":"daily","everyMs":86400000,"txn":"t","payload":"MQ=="}]']
    after: [DELETE /api/v1/timers/small/daily, *drop]
  - {request: GET /api/v1/resources/tenant/freeze, linear: &frozen [queues, partitions, groups, waiting, drained, keys]}
  - {request: &freeze POST /api/v1/resources/tenant/freeze, after: [&thaw DELETE /api/v1/resources/tenant/freeze], linear: *frozen}
  - {request: *thaw, before: [*freeze], linear: *frozen}

  - {variant: a small queue, request: *drop, before: [*small]}
  - request: DELETE /api/v1/resources/queues/main
    linear: [messages, ids, segment, groups, partitions, records]
    once: true
  - {request: DELETE /api/v1/resources/tenant, linear: [queues, records, waiting, drained, retries, keys, dead], once: true}
