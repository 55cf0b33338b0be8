#include "app/embedded/child_process.hpp"
#include "app/log_writer.hpp"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <array>

namespace queen::app {
namespace {

using namespace std::chrono_literals;

class LogWriterTest : public testing::Test {
protected:
    LogWriterTest() {
        std::array<int, 2> ends{};
        EXPECT_EQ(pipe2(ends.data(), O_CLOEXEC), 0);
        reader_ = UniqueFd(ends[0]);
        writer_ = UniqueFd(ends[1]);
    }
    std::string read_exactly(std::size_t size) {
        std::string text(size, '\0');
        for (std::size_t done = 0; done < size;) {
            const ssize_t got = read(reader_.get(), text.data() + done, size - done);
            if (got <= 0) {
                return text.substr(0, done);
            }
            done += static_cast<std::size_t>(got);
        }
        return text;
    }

    UniqueFd reader_, writer_;
};

TEST_F(LogWriterTest, DropsWhatExceedsTheBufferAndKeepsTheRestInOrder) {
    for (const int flags : {0, O_NONBLOCK}) {
        const auto pipe_size = static_cast<std::size_t>(fcntl(writer_.get(), F_GETPIPE_SZ));
        ASSERT_EQ(write(writer_.get(), std::string(pipe_size, 'x').data(), pipe_size),
                  static_cast<ssize_t>(pipe_size));
        fcntl(writer_.get(), F_SETFL, flags);
        LogWriter log(writer_.get(), 8);
        EXPECT_TRUE(log.write("one\n"));
        EXPECT_TRUE(log.write("two\n"));
        EXPECT_FALSE(log.write("three\n"));
        EXPECT_FALSE(log.flush(0ms));
        EXPECT_EQ(log.dropped(), 1U);

        EXPECT_EQ(read_exactly(pipe_size + 8).substr(pipe_size), "one\ntwo\n");
        EXPECT_TRUE(log.flush(60s));
        EXPECT_TRUE(log.write("four\n"));
        EXPECT_EQ(read_exactly(5), "four\n");
    }
}

TEST_F(LogWriterTest, AClosedPipeRaisesNoSignal) {
    reader_ = UniqueFd();
    LogWriter log(writer_.get(), 100);
    EXPECT_TRUE(log.write("lost\n"));
    EXPECT_TRUE(log.flush(60s));
    EXPECT_EQ(log.dropped(), 1U);
}

} // namespace
} // namespace queen::app
