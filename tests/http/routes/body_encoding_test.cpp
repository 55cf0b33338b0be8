#include "http/routes/api.hpp"
#include "http/routing/body_decoder.hpp"

#include <Poco/DeflatingStream.h>

#include <sstream>

namespace queen::test {
namespace {

using namespace std::string_literals;
using testing::HasSubstr;

const std::string kBody = R"({"items":[{"queue":"q","payload":1}]})";
const Headers kGzip{{"content-encoding", "GZIP"}};

std::string gzip(const std::string& text) {
    std::ostringstream bytes;
    Poco::DeflatingOutputStream out(bytes, Poco::DeflatingStreamBuf::STREAM_GZIP);
    out << text;
    out.close();
    return bytes.str();
}

HttpResponse push(const std::string& body, Headers headers = {}) {
    return Api().ask("POST", "/api/v1/push", body, std::move(headers));
}

TEST(BodyEncoding, AcceptsAByteOrderMarkAndGzip) {
    EXPECT_EQ(push("\uFEFF" + kBody).status, 201);
    EXPECT_EQ(push(gzip("\uFEFF" + kBody), kGzip).status, 201);
    EXPECT_EQ(push(gzip(kBody.substr(0, 9)) + gzip(kBody.substr(9)), kGzip).status, 201);
    EXPECT_EQ(push(kBody, {{"Content-Encoding", "UTF-8"}}).status, 201);
}

TEST(BodyEncoding, ALeaseExtensionDoesNotFallBackToItsDefault) {
    const auto extend = [](const std::string& body) {
        return Api().ask("POST", "/api/v1/lease/x/extend", body).body;
    };
    EXPECT_THAT(extend("\uFEFF{\"seconds\":\"x\"}"), HasSubstr("seconds must be"));
    EXPECT_THAT(extend("\xff\xfe{\0}\0"s), HasSubstr("UTF-16LE"));
    EXPECT_THAT(extend(gzip("{}")), HasSubstr("Content-Encoding: gzip"));
}

TEST(BodyEncoding, RejectsOtherEncodingsAndIncompleteGzip) {
    const auto other = push("\x0b\x01", {{"Content-Encoding", "br"}});
    EXPECT_EQ(other.status, 415);
    EXPECT_THAT(other.body, HasSubstr("Content-Encoding br"));
    const auto compressed = gzip(kBody);
    for (std::size_t size = 1; size < compressed.size(); ++size) {
        EXPECT_THAT(push(compressed.substr(0, size), kGzip).body, HasSubstr("invalid gzip data"));
    }
    EXPECT_EQ(push(compressed + "trailing", kGzip).status, 400);
}

TEST(BodyEncoding, LimitsApplyToDecompressedBytes) {
    const http::BodyDecoder decoder(100'000, 150'000);
    const auto decode = [&](std::size_t size) {
        http::Request request{.headers = kGzip, .body = gzip(std::string(size, ' '))};
        return decoder.decode(request);
    };
    EXPECT_EQ(decode(100'001).error().status, 413);
    auto held = decode(100'000).value();
    EXPECT_EQ(decode(50'001).error().status, 503);
    held.reset();
    EXPECT_TRUE(decode(100'000));
}

} // namespace
} // namespace queen::test
