#include "broker/pop/held_messages.hpp"

#include <utility>

namespace queen::broker {

void HeldMessages::add(Key key, const Frame& frame) {
    if (frame.payload.size() > kMaxPayload) {
        return;
    }
    auto entry = std::make_unique<Entry>(Entry{std::move(key),
                                               {frame.message_id, std::string(frame.producer_sub),
                                                std::string(frame.payload), frame.encrypted}});
    const std::lock_guard lock(mutex_);
    place_of(entry->key).swap(entry);
}

std::optional<HeldMessages::Message> HeldMessages::take(const Key& key) {
    const std::lock_guard lock(mutex_);
    std::unique_ptr<Entry>& entry = place_of(key);
    if (!entry || entry->key != key) {
        return std::nullopt;
    }
    return std::move(std::exchange(entry, nullptr)->message);
}

/// The messages of one pop mostly have consecutive offsets, and so do not replace each other.
std::unique_ptr<HeldMessages::Entry>& HeldMessages::place_of(const Key& key) {
    const std::size_t first =
        std::hash<std::string>()(key.lease) ^ std::hash<Uuid>()(key.partition_id);
    return places_[(first + static_cast<std::size_t>(key.offset.value())) % kPlaces];
}

} // namespace queen::broker
