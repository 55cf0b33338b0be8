#include "model/names.hpp"
#include "replay/recording.hpp"

#include <Poco/HMACEngine.h>
#include <Poco/SHA1Engine.h>

#include <algorithm>

namespace queen::bench::replay {
namespace {

constexpr std::size_t kHashDigits = 16;

bool starts_with_hash(const std::string& name) {
    return std::min(name.find_first_not_of("0123456789abcdef"), name.size()) == kHashDigits;
}

/// A prefix may end anywhere, so it cannot be hashed. Each key that it matches gets its own entry.
template <class Value>
void rename_keys(conformance::ByKey<Value>& values, const std::vector<std::string>& from,
                 const std::vector<std::string>& to) {
    conformance::ByKey<Value> renamed;
    for (std::size_t i = 0; i < from.size(); ++i) {
        if (const auto* match = conformance::best_match(values, from[i])) {
            renamed[to[i]] = match->second;
        }
    }
    values = std::move(renamed);
}

} // namespace

bool Recording::has_hashed_names() const {
    return starts_with_hash(queue) && std::ranges::all_of(partitions, starts_with_hash);
}

void hash_names(Recording& recording, const std::string& key) {
    Poco::HMACEngine<Poco::SHA1Engine> hmac(key);
    const auto hash = [&](const std::string& name) {
        hmac.update(name);
        return Poco::DigestEngine::digestToHex(hmac.digest()).substr(0, kHashDigits);
    };
    recording.queue = hash(recording.queue);
    for (std::string& group : recording.groups) {
        group = group == kQueueModeGroup ? group : hash(group);
    }
    const std::vector<std::string> plain = recording.partitions;
    for (std::string& name : recording.partitions) {
        // Each part stands for all of the name up to its end, so any separator groups as before.
        std::string hashed;
        std::size_t end = 0;
        for (int parts = 1; parts < 8 && (end = name.find_first_of("-:/._", end)) != name.npos;
             ++parts, ++end) {
            hashed += hash(name.substr(0, end)) + name[end];
        }
        name = hashed + hash(name);
    }
    rename_keys(recording.rules.overrides, plain, recording.partitions);
    rename_keys(recording.rules.weights, plain, recording.partitions);
    rename_keys(recording.rules.operator_weights, plain, recording.partitions);
    recording.source.options.clear();
}

} // namespace queen::bench::replay
