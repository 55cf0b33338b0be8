#include "pluginhost/isolation/wire.hpp"

#include <sys/socket.h>

#include <cerrno>
#include <utility>

namespace queen::pluginhost::isolation {
namespace {

constexpr std::size_t kMaxMessageBytes = std::size_t{64} << 20U;
constexpr std::size_t kReadBytes = std::size_t{64} << 10U;

} // namespace

bool Inbox::receive(int socket) {
    bytes_.erase(0, std::exchange(start_, 0));
    const std::size_t known = bytes_.size();
    bool is_open = true;
    bytes_.resize_and_overwrite(known + kReadBytes, [&](char* data, std::size_t) {
        const ssize_t received = ::recv(socket, data + known, kReadBytes, MSG_DONTWAIT);
        is_open = received > 0 || (received < 0 && (errno == EAGAIN || errno == EINTR));
        return known + static_cast<std::size_t>(std::max<ssize_t>(received, 0));
    });
    return is_open;
}

std::optional<Reader> Inbox::next() {
    const std::string_view rest = std::string_view(bytes_).substr(start_);
    constexpr std::size_t kHeader = sizeof(std::uint32_t);
    if (rest.size() < kHeader) {
        return std::nullopt;
    }
    const auto size = Reader(rest).get<std::uint32_t>();
    if (size > kMaxMessageBytes) {
        throw ProtocolError();
    }
    if (rest.size() < kHeader + size) {
        return std::nullopt;
    }
    start_ += kHeader + size;
    return Reader(rest.substr(kHeader, size));
}

} // namespace queen::pluginhost::isolation
