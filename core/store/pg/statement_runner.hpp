#pragma once
#include "store/pg/asker.hpp"

namespace queen::store {

/// Runs single statements in one priority class, for stores whose callers have no deadline of their
/// own. @thread any
class StatementRunner {
public:
    /// Adds a statement's arguments. It lives until the statement ends, so it may own their bytes.
    using Bind = std::function<void(Parameters&)>;

    /// @param wait the longest wait for a connection
    StatementRunner(Asker asker, Lane lane, const Clock& clock, std::chrono::milliseconds wait)
        : asker_(std::move(asker)), lane_(lane), clock_(clock), wait_(wait) {}

    template <class X, class Decode>
    void run(const Statement& statement, Bind bind, Decode decode, Done<X> done,
             Repeat repeat = Repeat::never) const {
        asker_.ask<X>(
            lane_, clock_.now() + wait_,
            [&statement, bind = std::move(bind)](Session& session) {
                Parameters parameters;
                bind(parameters);
                return session.run(statement, parameters);
            },
            std::move(decode), std::move(done), repeat);
    }

    /// Passes the tenant as the first argument. An invalid tenant is null and matches no row.
    template <class X, class Decode>
    void run_as(std::string_view tenant, const Statement& statement, Bind bind, Decode decode,
                Done<X> done, Repeat repeat = Repeat::never) const {
        auto bind_all = [id = parse_uuid(tenant), bind = std::move(bind)](Parameters& parameters) {
            bind(parameters.uuid_or_null(id));
        };
        run(statement, std::move(bind_all), std::move(decode), std::move(done), repeat);
    }

private:
    const Asker asker_;
    const Lane lane_;
    const Clock& clock_;
    const std::chrono::milliseconds wait_;
};

} // namespace queen::store
