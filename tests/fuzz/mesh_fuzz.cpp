// The mesh wire protocol: length-prefixed frames and the JSON inside them.
#include "mesh/wire.hpp"
#include "shared/hint_json.hpp"
#include "target.hpp"

#include <algorithm>

namespace queen::fuzz {
namespace {

/// Copies every view, so that the sanitizer detects a dangling one.
std::string read_hints(std::string_view json) {
    hint_json::Reading reading;
    std::string text;
    if (!reading.read(json)) {
        return text;
    }
    text.append(reading.server_id()).append(reading.nonce()).append(reading.mac());
    text.append(reading.instance());
    auto items = reading.items();
    items.push_back(reading.top());
    for (const auto& item : items) {
        text.append(item.queue).append(item.partition).append(item.group).append(item.kind);
        text.append(item.subject).append(hint_json::tenant_of(item.tenant));
        text.append(hint_json::is_name(item.queue) ? "valid" : "invalid");
    }
    return text;
}

std::string read_stream(std::string_view input, std::size_t packet) {
    using State = mesh::FrameReader::State;
    mesh::FrameReader reader(mesh::kMaxUnproven);
    std::string hints, encoded;
    auto state = State::more;
    for (std::size_t at = 0; at < input.size() && state == State::more;) {
        const auto room = reader.room();
        const auto count = input.copy(room.data(), std::min(room.size(), packet), at);
        reader.take(count);
        at += count;
        for (mesh::FrameReader::Frame frame; (state = reader.next(frame)) == State::frame;) {
            encoded += mesh::make_frame(static_cast<mesh::FrameType>(frame.type), frame.json);
            hints += read_hints(frame.json);
        }
    }
    QUEEN_ASSERT(input.starts_with(encoded), "frames round-trip");
    return encoded + hints;
}

} // namespace

std::vector<std::string> examples() {
    const std::string json =
        R"({"server_id":"a","nonce":"00","mac":"11","instance":"i","challenge":true,"items":[)"
        R"({"queue":"q\u00e9","partition":"p","group":"g","kind":"k","subject":"s","enabled":true,)"
        R"("tenant":"00000000-0000-0000-0000-000000000001","other":[1.5,null]}]})";
    return {json,
            mesh::heartbeat_frame("a") + mesh::make_frame(mesh::FrameType::dirty_batch, json)};
}

void test_input(std::string_view input) {
    read_hints(input); // reaches the JSON reader without a matching length prefix
    QUEEN_ASSERT(read_stream(input, input.size()) == read_stream(input, 1 + input.size() % 7),
                 "packet boundaries do not matter");
}

} // namespace queen::fuzz
