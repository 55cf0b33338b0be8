// The members of a recording's header that describe the queue. They have the names and shapes of
// the HTTP API, so the same code reads a broker's responses and configures a replay.
#pragma once
#include "base/json/json.hpp"
#include "replay/recording.hpp"

namespace queen::bench::replay {

// These throw Invalid.
void read_queue_options(json::Value options, conformance::QueueRules& rules);
/// @param keys has the arrays `overrides` and `weights`
void read_key_rules(json::Value keys, conformance::QueueRules& rules);
RecordedSource read_source(json::Value source);
void read_description(json::Value header, Recording& recording);

/// An affinity makes durations depend on the worker, which a recording does not show.
void note_affinity(Recording& recording);

// These write members of an open object.
void write_options(json::Writer& out, const conformance::QueueRules& rules);
void write_override(json::Writer& out, const conformance::QueueRules::Override& values);
void write_description(json::Writer& out, const Recording& recording);

} // namespace queen::bench::replay
