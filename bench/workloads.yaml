# The built-in workloads of `queen-bench load`, `suite` and `ab`. Use --file to run your own.
# Every message has a unique transaction id and a 256-byte JSON payload with 96 random hex digits.
#
#   option              default  meaning
#   description                  Shown in the report.
#   duration            8s       Length of the timed phase.
#   target              0        Puts the workload in the suite. The unit is U, or delivered/pushed
#                                if the workload has both producers and consumers.
#   partitions          1        Partitions per queue. They are created before the timed phase.
#   active_partitions   0        Partitions that receive messages; 0 means all.
#   recent_percent      0        For `ab`: percentage of the partitions that count as recently
#                                written, in addition to the active ones.
#   zipf                0        Zipf exponent for choosing a partition; 0 means uniform.
#   queue_options                A map that is sent to POST /api/v1/configure.
#   delivery            cumulative  Or individual (ackMode), or unordered (ordering: none; one stage).
#   sqs                 false    Uses the SQS API: a FIFO queue with individual delivery, and a standard
#                                queue with unordered delivery.
#   hold_snapshot       false    Holds a database snapshot open after the first tenth of the run.
#   producers           0        Connections that push.
#   kv_put              false    The producers put one new key per request instead of pushing.
#   push_batch          1        Messages per push.
#   scatter             false    Chooses a partition for each message instead of each push.
#   rate                0        Messages per second over all producers; 0 means a closed loop.
#   max_backlog         0        A producer pauses while this many of its messages are undelivered;
#                                0 means no limit.
#   noisy_partitions    0        Adds a producer that keeps a backlog of 10 messages per partition in
#                                this many partitions, named noisy-pN. The others are named pN, and
#                                delivery latency covers only them.
#   backlog_per_second  0        Messages stored in advance, per second of duration. A run without
#                                producers ends early if they run out.
#   backlog_segment     100      Messages per segment of that backlog.
#   priorities          1        Neighbouring messages take this many priorities in rotation.
#   tracked_every       0        Every n-th message is a tracked job, and the first group is queue
#                                mode. 0 tracks none.
#   consumers           0        Connections that pop and acknowledge, per group and stage.
#   pop_batch           1        Maximum messages per pop.
#   pop_partitions      1        Maximum partitions per pop.
#   gather              0s       The longest hold that a waiting pop allows.
#   poll_interval       0s       If set, pops do not wait, and a consumer pauses this long after an
#                                empty one.
#   work_time           0s       Time that a consumer holds each batch before it acknowledges it.
#   noisy_work_time     0s       Is added to that for each noisy message of the batch.
#   ack_last_only       false    Acknowledges only the last message of each partition in a batch.
#   ack_each            false    Acknowledges each message in a request of its own.
#   ack_next            false    Each ack also asks for the next batch.
#   groups              1        Consumer groups. Each receives every message.
#   stages              1        Queues in a chain. The first group of a stage pushes each batch to
#                                the next queue and then acknowledges it.
#   transact            false    That push and ack are one transaction, and the last queue is read only
#                                after the timed phase.

push-1:
  description: push 1, 64 connections, 100 partitions
  target: 0.6
  partitions: 100
  producers: 64

push-1-hot:
  description: push 1, 64 connections, one partition
  target: 0.8
  producers: 64

push-100:
  description: push 100 to one of 1,000 partitions, 16 connections
  target: 10
  partitions: 1000
  producers: 16
  push_batch: 100

push-scatter:
  description: push 100, each item to a random one of 1,000 partitions
  target: 1.5
  partitions: 1000
  producers: 16
  push_batch: 100
  scatter: true

pop-1:
  description: pop 1 and ack, 64 connections
  target: 0.3
  partitions: 1000
  backlog_per_second: 20000
  consumers: 64

unordered-1:
  description: pop 1 and ack, 64 connections, one partition without ordering
  delivery: unordered
  backlog_per_second: 20000
  consumers: 64

pop-1-next:
  description: ack 1 and pop the next in one request, 64 connections
  partitions: 1000
  backlog_per_second: 40000
  consumers: 64
  ack_next: true

pop-100:
  description: pop 100 and ack, 16 connections
  target: 8
  partitions: 1000
  backlog_per_second: 250000
  consumers: 16
  pop_batch: 100

ack-each:
  description: pop 10 and ack each message separately, 64 connections
  target: 0.55
  partitions: 1000
  backlog_per_second: 30000
  consumers: 64
  pop_batch: 10
  ack_each: true

# The next five compare with pop-100, ack-each, pop-1, ack-each and pop-1.
unordered-100:
  description: pop 100 and ack, 16 connections, one partition without ordering
  target: 6.4
  delivery: unordered
  queue_options: {maxDeliveries: 5, retryDelay: 10000, retryBackoff: 2, retryDelayMax: 600000}
  backlog_per_second: 250000
  consumers: 16
  pop_batch: 100

unordered-each:
  description: pop 10 and ack each, 64 connections, one partition without ordering
  target: 0.5
  delivery: unordered
  queue_options: {maxDeliveries: 5, retryDelay: 10000, retryBackoff: 2, retryDelayMax: 600000}
  backlog_per_second: 30000
  consumers: 64
  pop_batch: 10
  ack_each: true

individual-1:
  description: pop 1 and ack, 64 connections, ackMode individual
  target: 0.21
  delivery: individual
  partitions: 1000
  backlog_per_second: 20000
  consumers: 64

individual-each:
  description: pop 10 and ack each, 64 connections, ackMode individual
  target: 0.39
  delivery: individual
  partitions: 1000
  backlog_per_second: 30000
  consumers: 64
  pop_batch: 10
  ack_each: true

limited-1:
  description: pop 1 and ack, 64 connections, with maxDeliveries
  target: 0.27
  queue_options: {maxDeliveries: 5}
  partitions: 1000
  backlog_per_second: 20000
  consumers: 64

# The next two compare with unordered-100.
priority-100:
  description: as unordered-100, with two priorities in each segment
  target: 5.1
  delivery: unordered
  queue_options: {maxDeliveries: 5, retryDelay: 10000, retryBackoff: 2, retryDelayMax: 600000}
  priorities: 2
  backlog_per_second: 200000
  consumers: 16
  pop_batch: 100

tracked-100:
  description: as unordered-100, with a job id for each message
  target: 1.6
  delivery: unordered
  queue_options: {maxDeliveries: 5, retryDelay: 10000, retryBackoff: 2, retryDelayMax: 600000}
  tracked_every: 1
  backlog_per_second: 80000
  consumers: 16
  pop_batch: 100

transaction:
  description: pop 1, then a transaction with its ack and a push, 64 connections
  target: 0.2
  partitions: 1000
  backlog_per_second: 15000
  consumers: 64
  stages: 2
  transact: true

mixed:
  description: 32 producers and 32 consumers, batch 1
  target: 0.4
  partitions: 100
  producers: 32
  consumers: 32

kv-put:
  description: put 1 key, 64 connections
  target: 0.25
  producers: 64
  kv_put: true

latency-push:
  description: push 1, one connection
  producers: 1

latency-pop:
  description: pop 1 and ack, one connection
  partitions: 10
  backlog_per_second: 5000
  consumers: 1

latency-unordered:
  description: pop 1 and ack, one connection, one partition without ordering
  delivery: unordered
  backlog_per_second: 5000
  consumers: 1

latency-tracked:
  description: as latency-unordered, with tracked jobs
  delivery: unordered
  tracked_every: 1
  backlog_per_second: 5000
  consumers: 1

latency-next:
  description: ack 1 and pop the next in one request, one connection
  partitions: 10
  backlog_per_second: 5000
  consumers: 1
  ack_next: true

latency-delivery:
  description: single messages to one waiting consumer
  producers: 1
  rate: 200
  consumers: 1

backlog:
  description: consumers catch up on a backlog while producers continue
  partitions: 1000
  backlog_per_second: 250000
  producers: 4
  push_batch: 10
  rate: 5000
  consumers: 8
  pop_batch: 500
  pop_partitions: 10

sparse:
  description: 10 active partitions out of 100,000
  partitions: 100000
  active_partitions: 10
  producers: 4
  rate: 500
  consumers: 4
  pop_batch: 100

# The next five are meant for `ab`. The hot-list reseeds at least once in 48 s.
polling:
  description: non-waiting pops at a fixed message rate, with many recently written partitions
  duration: 48s
  partitions: 50000
  active_partitions: 100
  recent_percent: 10
  producers: 4
  rate: 200
  consumers: 4
  pop_batch: 100
  pop_partitions: 10
  poll_interval: 20ms

waiting:
  description: long polls at a fixed message rate, with many recently written partitions
  duration: 24s
  partitions: 50000
  active_partitions: 100
  recent_percent: 10
  producers: 4
  rate: 200
  consumers: 4
  pop_batch: 100
  pop_partitions: 10

saturated:
  description: producers push as fast as the consumers can follow, to all partitions
  duration: 24s
  partitions: 5000
  producers: 4
  push_batch: 10
  scatter: true
  max_backlog: 100
  consumers: 16
  pop_batch: 100
  pop_partitions: 10

noisy:
  description: one customer keeps the consumers busy while the others push at a low rate
  duration: 24s
  partitions: 20
  noisy_partitions: 200
  producers: 2
  rate: 100
  consumers: 4
  pop_batch: 10
  work_time: 5ms

slow-customer:
  description: two customers have a backlog, one with jobs of 20 ms and one with jobs of 200 ms
  duration: 24s
  delivery: unordered
  queue_options: {keyed: true}
  partitions: 1
  noisy_partitions: 1
  producers: 1
  max_backlog: 10
  consumers: 8
  work_time: 20ms
  noisy_work_time: 180ms

many-keys:
  description: a backlog in 1,000 keys, to compare the cost of policies with --config
  delivery: unordered
  queue_options: {keyed: true}
  partitions: 1000
  backlog_per_second: 12000
  backlog_segment: 30
  consumers: 2
  pop_batch: 24
  pop_partitions: 24

partitions:
  description: non-waiting pops at a fixed message rate; a fixed share of the partitions is recent
  duration: 48s
  partitions: 1000
  active_partitions: 100
  recent_percent: 10
  producers: 16
  rate: 100
  consumers: 4
  pop_batch: 100
  pop_partitions: 10
  poll_interval: 50ms

zipf:
  description: 10,000 partitions with Zipf-distributed traffic
  partitions: 10000
  zipf: 1.1
  producers: 16
  push_batch: 10
  consumers: 16
  pop_batch: 200
  pop_partitions: 10

fan-out:
  description: 8 consumer groups read the same queue
  partitions: 100
  producers: 4
  push_batch: 100
  rate: 10000
  groups: 8
  consumers: 4
  pop_batch: 200

pipeline:
  description: four stages over 1,000 partitions
  partitions: 1000
  queue_options: {retentionEnabled: true, completedRetentionSeconds: 30, dedupWindowSeconds: 300}
  producers: 4
  push_batch: 100
  rate: 25000
  stages: 4
  consumers: 4
  pop_batch: 1000
  pop_partitions: 10
  gather: 25ms

soak:
  description: a fixed rate for 20 minutes with retention on
  duration: 20m
  partitions: 1000
  queue_options: {retentionEnabled: true, completedRetentionSeconds: 30, dedupWindowSeconds: 60}
  producers: 8
  push_batch: 10
  rate: 2000
  consumers: 8
  pop_batch: 100
  pop_partitions: 10

snapshot:
  description: 10 hot partitions while another connection holds a snapshot for two minutes
  duration: 135s
  partitions: 10
  hold_snapshot: true
  producers: 16
  consumers: 10
  pop_batch: 100

# Compare these two with pop-1.
work-queue:
  description: pop 1 and ack, 64 connections, one partition without ordering
  delivery: unordered
  backlog_per_second: 20000
  consumers: 64

work-queue-snapshot:
  description: the same for two minutes, while another session holds a snapshot
  duration: 120s
  hold_snapshot: true
  delivery: unordered
  backlog_per_second: 10000
  consumers: 64

# Each pair compares the SQS API with the native API on the same kind of queue.
sqs-native-1:
  description: push, pop and ack 1 on one unordered partition
  delivery: unordered
  producers: 16
  push_batch: 1
  max_backlog: 1000
  consumers: 32
  pop_batch: 1

sqs-1:
  description: send, receive and delete 1 on one unordered partition
  delivery: unordered
  sqs: true
  producers: 16
  push_batch: 1
  max_backlog: 1000
  consumers: 32
  pop_batch: 1

sqs-native-10:
  description: push, pop and ack 10 on one unordered partition
  delivery: unordered
  producers: 16
  push_batch: 10
  max_backlog: 1000
  consumers: 32
  pop_batch: 10

sqs-10:
  description: send, receive and delete 10 on one unordered partition
  delivery: unordered
  sqs: true
  producers: 16
  push_batch: 10
  max_backlog: 1000
  consumers: 32
  pop_batch: 10
