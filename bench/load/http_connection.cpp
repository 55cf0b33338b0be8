#include "load/http_connection.hpp"

#include "base/text/formatted.hpp"
#include "cli/text_table.hpp"

#include <Poco/Exception.h>
#include <Poco/Net/SocketAddress.h>
#include <Poco/URI.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>

#include <cerrno>
#include <cstring>
#include <optional>
#include <stdexcept>

namespace queen::bench {
namespace {

constexpr std::size_t kMaxHeadBytes = 16U << 10U;
constexpr std::size_t kMaxBodyBytes = 1U << 30U;
constexpr std::chrono::minutes kBlockingTimeout{2};

} // namespace

Endpoint Endpoint::resolve(const std::string& url) {
    try {
        const Poco::URI uri(url);
        if (uri.getScheme() != "http" || uri.getHost().empty() || !uri.getUserInfo().empty() ||
            !uri.getRawQuery().empty()) {
            throw std::invalid_argument("--url must have the form http://HOST:PORT[/PATH]");
        }
        const Poco::Net::SocketAddress address(uri.getHost(), uri.getPort());
        Endpoint endpoint{uri.getAuthority(), uri.getPathAndQuery(), {}, address.length()};
        endpoint.path.erase(endpoint.path.find_last_not_of('/') + 1);
        std::memcpy(&endpoint.address, address.addr(), address.length());
        return endpoint;
    } catch (const Poco::Exception& error) {
        throw std::invalid_argument("--url: " + error.displayText());
    }
}

Endpoint Endpoint::loopback(std::uint16_t port) {
    return resolve("http://127.0.0.1:" + std::to_string(port));
}

std::string Response::describe() const {
    return (status == 0 ? "connection failed: " : formatted("HTTP {}: ", status)) +
           ctl::printable(body.substr(0, 300));
}

HttpConnection::HttpConnection(EventLoop& loop, Endpoint endpoint)
    : loop_(loop), endpoint_(std::move(endpoint)), ready_([this] { blocked_ ? write() : read(); }),
      input_(kMaxHeadBytes, '\0') {}

void HttpConnection::send(std::string_view method, std::string_view target, std::string_view body,
                          Handler handler, std::string_view headers) {
    handler_ = std::move(handler);
    output_.assign(method).append(" ").append(endpoint_.path).append(target);
    output_.append(" HTTP/1.1\r\nHost: ").append(endpoint_.authority).append(headers);
    if (!body.empty()) {
        output_.append("\r\nContent-Type: application/json\r\nContent-Length: ");
        output_.append(std::to_string(body.size()));
    }
    output_.append("\r\n\r\n").append(body);
    resend();
}

void HttpConnection::resend() {
    in_flight_ = true;
    written_ = received_ = head_size_ = 0;
    if (socket_ || connect()) {
        write();
    }
}

bool HttpConnection::connect() {
    socket_ = app::UniqueFd(
        socket(endpoint_.address.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
    const auto* address = reinterpret_cast<const sockaddr*>(&endpoint_.address);
    if (!socket_ ||
        (::connect(socket_.get(), address, endpoint_.address_size) != 0 && errno != EINPROGRESS)) {
        close(std::strerror(errno));
        return false;
    }
    const int on = 1;
    setsockopt(socket_.get(), IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    blocked_ = false;
    loop_.watch(socket_.get(), EPOLLIN, &ready_);
    return true;
}

void HttpConnection::write() {
    const ssize_t sent =
        ::send(socket_.get(), output_.data() + written_, output_.size() - written_, MSG_NOSIGNAL);
    if (sent < 0 && errno != EAGAIN) {
        close(std::strerror(errno));
        return;
    }
    written_ += sent > 0 ? static_cast<std::size_t>(sent) : 0;
    if (const bool blocked = written_ < output_.size(); blocked != blocked_) {
        blocked_ = blocked;
        loop_.watch(socket_.get(), blocked ? EPOLLOUT : EPOLLIN, &ready_);
    }
}

void HttpConnection::read() {
    const ssize_t got =
        recv(socket_.get(), input_.data() + received_, input_.size() - received_, 0);
    if (got < 0 && errno == EAGAIN) {
        return;
    }
    if (got <= 0 || !in_flight_) {
        close(got < 0 ? std::strerror(errno) : "closed by the server");
        return;
    }
    received_ += static_cast<std::size_t>(got);
    if ((head_size_ > 0 || parse_head()) && received_ >= head_size_ + body_size_) {
        in_flight_ = false;
        complete({status_, std::string_view(input_).substr(head_size_, body_size_)});
    }
}

bool HttpConnection::parse_head() {
    constexpr std::string_view kVersion = "HTTP/1.1 ";
    constexpr std::string_view kLength = "\ncontent-length:";
    const std::size_t end = std::string_view(input_.data(), received_).find("\r\n\r\n");
    if (end == std::string_view::npos && received_ < kMaxHeadBytes) {
        return false;
    }
    if (end == std::string_view::npos || !input_.starts_with(kVersion)) {
        throw std::runtime_error(endpoint_.authority + " did not send an HTTP/1.1 response");
    }
    input_[end] = '\0';
    status_ = std::atoi(input_.data() + kVersion.size());
    const char* length = strcasestr(input_.data(), kLength.data());
    body_size_ = length != nullptr ? std::strtoull(length + kLength.size(), nullptr, 10) : 0;
    if ((length == nullptr && status_ != 204) || body_size_ > kMaxBodyBytes) {
        throw std::runtime_error(endpoint_.authority + " did not send a valid Content-Length");
    }
    head_size_ = end + 4;
    input_.resize(std::max(input_.size(), head_size_ + body_size_));
    return true;
}

void HttpConnection::close(std::string reason) {
    socket_ = app::UniqueFd();
    if (std::exchange(in_flight_, false)) {
        loop_.at(now(), [this, reason = std::move(reason)] { complete({0, reason}); });
    }
}

void HttpConnection::complete(const Response& response) {
    const Handler handler = handler_; // it may replace handler_ by sending the next request
    handler(response);
}

std::string BlockingClient::call(std::string_view method, std::string_view target,
                                 std::string_view body) {
    const std::string request = std::string(method).append(" ").append(target);
    std::optional<std::string> result;
    connection_.send(method, target, body, [&](const Response& response) {
        if (!response.ok()) {
            throw std::runtime_error(request + ": " + response.describe());
        }
        result = response.body;
    });
    if (!loop_.run_until(now() + kBlockingTimeout, [&] { return result.has_value(); })) {
        throw std::runtime_error(request + ": timed out");
    }
    return std::move(*result);
}

} // namespace queen::bench
