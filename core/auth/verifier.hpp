// Verifies a JSON Web Token and returns the identity of its sender.
//
// The checks run in this order: the settings allow the algorithm, a key of its family exists, the
// signature matches, and the times, issuer and audience are valid. The payload is not parsed until
// the signature has been verified.
#pragma once
#include "auth/identity.hpp"
#include "auth/keys.hpp"
#include "base/clock.hpp"
#include "base/task.hpp"
#include "base/workers.hpp"

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace queen::auth {

/// Room for about 1,200 group UUIDs. By default, limits.head is the tighter limit.
inline constexpr std::size_t kMaxTokenBytes = 64 << 10;

/// The requirements for a token. An optional string is "" if it is not set.
struct Rules {
    std::optional<Algorithm> algorithm; ///< nullopt: any algorithm for which a key exists
    std::string issuer, audience, audience_claim{"aud"};
    std::chrono::seconds skew{30};
    std::string role_claim{"role"}, roles_claim{"roles"};
    std::string admin{"admin"}, read_write{"read-write"}, read_only{"read-only"},
        write_only{"write-only"};
    std::string tenant_claim{"queen_tenant"}, queues_claim{"queen_queues"};
    std::string produce_consume{"produce-consume"}, metrics{"metrics"};
    /// A token without the claim is invalid, and the value "*" lifts the restriction.
    bool requires_tenant = false, requires_queues = false;
};

/// Keys that change while the broker runs.
class KeySource {
public:
    virtual ~KeySource() = default;
    /// The most recently loaded keys; never null. @thread any
    virtual std::shared_ptr<const std::vector<NamedKey>> keys() const = 0;
    /// Reports that a token named an unknown key, so that the source can reload soon. @thread any
    virtual void missed() = 0;
    /// Calls `done` after the reload that is running or due, or at once if there is none. `done`
    /// runs on the source's thread, so it must only hand work on. @thread any
    virtual void after_reload(std::function<void()> done) = 0;
};

/// The reason for rejecting a token. text_of() returns the API's message, which reveals no secret.
enum class Refusal {
    bad_header,
    unsupported_algorithm,
    unknown_key,
    bad_signature,
    expired,
    not_yet_valid,
    issued_in_future,
    wrong_issuer,
    wrong_audience,
    bad_tenant,
    bad_queues,
    no_tenant,
    no_queues
};
std::string_view text_of(Refusal refusal);

/// @thread any, concurrently
class Verifier {
public:
    using WallClock = std::function<WallTime()>;
    /// @param keys the secrets and public keys from the settings, which have no key id
    /// @param published the keys of the JWKS; null if none is configured
    Verifier(Rules rules, std::vector<Key> keys, std::shared_ptr<KeySource> published,
             WallClock clock = SystemClock::wall);

    std::expected<Identity, Refusal> verify(std::string_view token) const;
    /// Waits for the download that Refusal::unknown_key has caused, and continues on a worker. The
    /// token may be valid afterwards. It does not wait for a download that the rate limit delays.
    Task<> await_keys(Workers& workers) const;

private:
    struct Header {
        Algorithm algorithm;
        std::string key_id;
    };
    std::expected<Header, Refusal> read_header(std::string_view part) const;
    std::expected<void, Refusal> check_signature(const Header& header, std::string_view text,
                                                 std::string_view signature) const;
    bool offered(Family family) const;

    const Rules rules_;
    const std::vector<Key> keys_;
    const std::shared_ptr<KeySource> published_;
    const WallClock clock_;
};

} // namespace queen::auth
