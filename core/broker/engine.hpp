#pragma once
#include <stop_token>

namespace queen {
class Clock;
class Ticker;
class Workers;
} // namespace queen

namespace queen::store {
class Database;
}

namespace queen::broker {

class Acks;
class Announcer;
class DeadLetterBrowser;
class Encryption;
class EventReporter;
class Fetcher;
class KeyValues;
class MessageBrowser;
class Originals;
class PendingLimits;
class Pop;
class QueueLookup;
class QueueModes;
class Readiness;
class Replayer;
class Segments;
class SharedReads;
class Spool;
class Statistics;
class Switches;
class Timers;
class Transactions;
class WorkerReports;

/// What the broker offers to its protocols. A feature with state is a member; a feature without
/// state is a set of functions that take the engine. Callers include the headers of what they use.
struct Engine {
    store::Database& database; ///< for the features; a protocol runs no statement itself
    SharedReads& reads;
    Segments& segments;
    Encryption& encryption;
    const Clock& clock;
    Ticker& ticker;
    Workers& workers;
    std::stop_token stopping; ///< requests that wait should end
    Announcer& announcer;

    Spool& spool; ///< every push goes through it
    Originals& originals;
    PendingLimits& pending_limits;
    QueueModes& queue_modes;

    Pop& pop;

    Acks& acks;
    Transactions& transactions;

    Timers& timers;
    KeyValues& kv;

    DeadLetterBrowser& dead_letters;
    Replayer& replayer;
    MessageBrowser& messages;
    Fetcher& fetcher;
    QueueLookup& queue_lookup;

    Readiness& readiness;
    Statistics& statistics;
    EventReporter& events;
    WorkerReports& worker_reports;
    Switches& switches;
};

} // namespace queen::broker
