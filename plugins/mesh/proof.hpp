// mesh/proof.hpp - the handshake by which brokers prove to each other that they know the secret.
//
//   dialler                                   acceptor
//   HELLO {server_id, instance, nonce, ->
//          mac, challenge: 1}
//                                      <-     CHALLENGE {server_id, instance, nonce, mac}
//   ANSWER {mac}                       ->
//
// The hello's MAC comes from the old protocol, and anyone who captures it can replay it. The MAC in
// the ANSWER frame therefore covers:
//
//   - the acceptor's nonce for this connection, so that it cannot be replayed;
//   - both server ids, so that it is not valid at another broker;
//   - both instance ids, so that a broker recognizes its own frames if they are reflected to it.
//
// The challenge's MAC covers the dialler's nonce, so the dialler sends hints only to real peers.
// The challenge and the answer use different prefixes, so one MAC cannot be used as another.
#pragma once
#include <string>
#include <string_view>

namespace queen::mesh {

/// Returns 32 random hex digits. @errors throws if the system's random source fails
std::string make_nonce();

/// The HMAC-SHA256 of the nonce string alone, as 64 hex digits. The old protocol defines it.
std::string hello_mac(std::string_view secret, std::string_view nonce);

/// The values that the MACs of the challenge and of its answer cover.
struct Exchange {
    std::string_view dialler, acceptor; ///< server ids
    std::string_view hello_nonce, challenge_nonce;
    std::string_view dialler_instance{}, acceptor_instance{};
};
std::string challenge_mac(std::string_view secret, const Exchange& exchange);
std::string answer_mac(std::string_view secret, const Exchange& exchange);

/// Compares in constant time, so that timing does not reveal where the strings differ.
bool same_mac(std::string_view a, std::string_view b) noexcept;

} // namespace queen::mesh
