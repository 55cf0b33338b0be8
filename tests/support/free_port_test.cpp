#include "base/descriptor.hpp"
#include "harness/free_port.hpp"

#include <gtest/gtest.h>
#include <netinet/in.h>
#include <sys/socket.h>

namespace queen::test {
namespace {

bool can_listen(std::uint16_t port, int reuse_address) {
    const Descriptor socket(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_port = htons(port);
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    ::setsockopt(socket.get(), SOL_SOCKET, SO_REUSEADDR, &reuse_address, sizeof reuse_address);
    return ::bind(socket.get(), reinterpret_cast<sockaddr*>(&address), sizeof address) == 0 &&
           ::listen(socket.get(), 1) == 0;
}

TEST(FreePort, StaysReservedBeforeAndAfterItsServerRuns) {
    const auto port = free_port();
    for (int start = 0; start < 2; ++start) {
        EXPECT_FALSE(can_listen(port, 0));
        EXPECT_TRUE(can_listen(port, 1));
    }
}

} // namespace
} // namespace queen::test
