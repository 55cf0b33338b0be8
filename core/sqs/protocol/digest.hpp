#pragma once
#include <string>
#include <string_view>

namespace queen::sqs {

// The results are raw bytes.
std::string md5(std::string_view bytes);
std::string sha256(std::string_view bytes);
std::string hmac_sha256(std::string_view key, std::string_view bytes);

/// The time that the comparison takes does not depend on the contents.
bool equal_in_constant_time(std::string_view a, std::string_view b) noexcept;

} // namespace queen::sqs
