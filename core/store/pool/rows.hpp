#pragma once
#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>

struct pg_result;

namespace queen::store {

/// The result of a statement, in binary format. It outlives its connection. store/results.hpp
/// decodes it.
class Rows {
public:
    Rows() = default; ///< no rows, no columns
    explicit Rows(pg_result* owned) : result_(owned) {}

    int count() const noexcept;
    int columns() const noexcept;
    /// What the server calls the command: "SELECT 1", "CREATE TABLE"; empty without an answer.
    std::string_view command() const noexcept;
    /// The server's number for the type of a column.
    std::uint32_t type(int column) const noexcept;
    /// The bytes of a value; nullopt for NULL.
    std::optional<std::string_view> value(int row, int column) const noexcept;

private:
    struct Clear {
        void operator()(pg_result* result) const noexcept;
    };
    std::unique_ptr<pg_result, Clear> result_;
};

} // namespace queen::store
