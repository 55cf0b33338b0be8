// mesh/wire.hpp - the frame format: a big-endian u32 length, a u8 type, and JSON. The length covers
// the type and the JSON.
#pragma once
#include <queen/plugin/mesh.hpp>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace queen::mesh {

/// Types below 64 belong to the old protocol, that of Queen MQ. Types may be added but never
/// changed, so that brokers of different versions stay compatible.
enum class FrameType : std::uint8_t {
    message_available = 1,
    message_available_batch = 2,
    heartbeat = 3,
    hello = 4,
    dirty_batch = 5,
    config_set = 10,
    config_deleted = 11,
    maintenance = 40,
    pop_maintenance = 41,
    // Extensions, which brokers of the old protocol skip.
    group_moved = 64,
    challenge = 65,
    answer = 66,
    switched = 67,
    missed = 68 ///< hints before this frame were dropped
};

inline constexpr std::size_t kMaxFrame = std::size_t{16} << 20; ///< maximum of the length field
inline constexpr std::size_t kMaxUnproven = 4096; ///< the maximum before the handshake completes
inline constexpr std::size_t kFrameTarget = std::size_t{4} << 20; ///< a batch ends at this size

std::string make_frame(FrameType type, std::string_view json);
std::string heartbeat_frame(std::string_view server_id);

/// A frame that several peers' queues share.
using SharedFrame = std::shared_ptr<const std::string>;
struct OutFrame {
    SharedFrame bytes;
    std::size_t hints = 0;
};

/// Encodes hints for immediate sending. `stored` hints are batched, and every other hint gets its
/// own frame. Hints without a frame type are omitted.
std::vector<OutFrame> frames_of(std::span<const plugin::Hint> hints);

/// Collects items into one frame, up to a count and about kFrameTarget bytes.
class BatchFrame {
public:
    BatchFrame(FrameType type, std::size_t most);
    void add(const plugin::Hint& hint);
    bool full() const noexcept { return items_ >= most_ || bytes_.size() >= kFrameTarget; }
    bool empty() const noexcept { return items_ == 0; }
    OutFrame finish(); ///< returns the frame and starts a new one

private:
    void begin();
    FrameType type_;
    std::size_t most_;
    std::size_t items_ = 0;
    std::string bytes_;
};

/// Splits a byte stream into frames. The buffer grows with the bytes received, never with an
/// announced length.
class FrameReader {
public:
    enum class State { more, frame, empty_frame, too_long };
    struct Frame {
        std::uint8_t type = 0;
        std::string_view json; ///< valid until the next call of room() or next()
    };

    explicit FrameReader(std::size_t limit) : limit_(limit) {}
    void set_limit(std::size_t limit) noexcept { limit_ = limit; }

    /// Returns space for at least one byte. Receive into it, then call take() with the byte count.
    std::span<char> room();
    void take(std::size_t size) noexcept { end_ += size; }
    /// Reads the next complete frame. Any result other than `more` or `frame` ends the stream.
    State next(Frame& out);
    std::size_t memory() const noexcept { return buffer_.size(); }

private:
    std::vector<char> buffer_;
    std::size_t begin_ = 0, end_ = 0; ///< the received bytes that are not yet parsed
    std::size_t limit_;
};

} // namespace queen::mesh
