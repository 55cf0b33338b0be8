#pragma once
#include "load/event_loop.hpp"

#include <sys/socket.h>

#include <string>
#include <string_view>

namespace queen::bench {

/// The resolved address of a broker.
struct Endpoint {
    /// @param url http://HOST:PORT[/PATH] @throws std::invalid_argument
    static Endpoint resolve(const std::string& url);
    static Endpoint loopback(std::uint16_t port);

    std::string authority; ///< value of the Host header
    std::string path;      ///< prefix of every request target
    sockaddr_storage address{};
    socklen_t address_size = 0;
};

struct Response {
    int status = 0;        ///< 0 if the connection failed; the body then holds the reason
    std::string_view body; ///< valid until the handler returns

    bool ok() const noexcept { return status / 100 == 2; }
    std::string describe() const; ///< one line for an error message
};

/// A keep-alive HTTP/1.1 client connection with one request in flight. It connects on demand and
/// reuses its buffers. It reads only responses framed by Content-Length, as the broker sends them;
/// a general client would take a large share of the CPU that is being measured.
class HttpConnection {
public:
    using Handler = std::function<void(const Response&)>;

    HttpConnection(EventLoop& loop, Endpoint endpoint);
    HttpConnection(const HttpConnection&) = delete;
    HttpConnection& operator=(const HttpConnection&) = delete;

    /// The loop calls `handler` once for this request and once for each resend().
    /// @param headers further header lines, each preceded by CRLF
    void send(std::string_view method, std::string_view target, std::string_view body,
              Handler handler, std::string_view headers = {});
    void resend();
    /// Closes the socket. A request in flight fails with this reason.
    void close(std::string reason);

private:
    bool connect();
    void write();
    void read();
    bool parse_head();
    void complete(const Response& response);

    EventLoop& loop_;
    const Endpoint endpoint_;
    app::UniqueFd socket_;
    EventLoop::Callback ready_;
    Handler handler_;
    bool in_flight_ = false;
    bool blocked_ = false; ///< waiting for the socket to become writable

    std::string output_;
    std::size_t written_ = 0;
    std::string input_;
    std::size_t received_ = 0;
    std::size_t head_size_ = 0; ///< 0 until the head is complete
    std::size_t body_size_ = 0;
    int status_ = 0;
};

/// A connection for setup and for measurements that send one request at a time.
class BlockingClient {
public:
    explicit BlockingClient(const Endpoint& endpoint) : connection_(loop_, endpoint) {}

    /// @return the response body @throws std::runtime_error unless the status is 2xx
    std::string call(std::string_view method, std::string_view target, std::string_view body = {});

private:
    EventLoop loop_;
    HttpConnection connection_;
};

} // namespace queen::bench
