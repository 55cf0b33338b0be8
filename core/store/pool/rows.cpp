#include "store/pool/rows.hpp"

#include <libpq-fe.h>

namespace queen::store {

void Rows::Clear::operator()(pg_result* result) const noexcept {
    PQclear(result);
}

int Rows::count() const noexcept {
    return result_ ? PQntuples(result_.get()) : 0;
}

int Rows::columns() const noexcept {
    return result_ ? PQnfields(result_.get()) : 0;
}

std::string_view Rows::command() const noexcept {
    return result_ ? std::string_view(PQcmdStatus(result_.get())) : std::string_view{};
}

std::uint32_t Rows::type(int column) const noexcept {
    return PQftype(result_.get(), column);
}

std::optional<std::string_view> Rows::value(int row, int column) const noexcept {
    const pg_result* result = result_.get();
    if (PQgetisnull(result, row, column) == 1) {
        return std::nullopt;
    }
    return std::string_view(PQgetvalue(result, row, column),
                            static_cast<std::size_t>(PQgetlength(result, row, column)));
}

} // namespace queen::store
