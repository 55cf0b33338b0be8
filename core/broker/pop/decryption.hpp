// Decrypts what a pop has claimed, before anything is delivered or acknowledged.
//
// A message that no key decrypts is postponed, which uses no delivery or retry. In an ordered
// partition, so are the messages behind it.
//
// If a claim in an unordered queue has only such messages, the next one is a sweep. It takes a
// large batch whatever the pop has asked for, and releases those that it can decrypt.
#pragma once
#include "broker/pop/pop_state.hpp"

namespace queen::broker {

/// Decodes and decrypts the pop's batches. A damaged segment is left to Delivery::read().
/// @return whether settle_batches() has anything to do
bool decrypt_batches(PopState& pop);

/// Takes the messages that no key decrypts out of the pop, and completes the others if an auto-ack
/// pop has a lease on them. A batch for which that fails leaves the pop, and its lease expires.
/// @errors those of the database
Task<Result<void>> settle_batches(PopState& pop);

/// @errors undecryptable: messages for this pop are hidden because no key decrypts them
Result<void> check_held_back(const PopState& pop);

} // namespace queen::broker
