// SQS requests in both protocols: whatever parses can be validated, stored and written back.
#include "base/json/json.hpp"
#include "sqs/message.hpp"
#include "sqs/protocol/characters.hpp"
#include "sqs/protocol/json_protocol.hpp"
#include "sqs/protocol/query_protocol.hpp"
#include "target.hpp"

namespace queen::fuzz {

std::vector<std::string> examples() {
    return {
        "Action=SendMessage&MessageBody=a%0D%3C&MessageAttribute.1.Name=n&"
        "MessageAttribute.1.Value.DataType=Binary&MessageAttribute.1.Value.BinaryValue=AP8%3D",
        "Action=DeleteMessageBatch&DeleteMessageBatchRequestEntry.1.Id=a&Tag.Key=k&TagKey.2=b",
        R"({"MessageBody":"{}","MessageAttributes":{"n":{"DataType":"Number","StringValue":"1"}}})"};
}

void test_input(std::string_view input) {
    using namespace sqs;
    for (const auto& request : {parse_form(input).and_then(read_form), read_json(input)}) {
        if (!request) {
            QUEEN_ASSERT(is_allowed_text(write_xml_error(request.error(), "id")), "errors are XML");
            continue;
        }
        QUEEN_ASSERT(json::check(write_json(*request)).has_value(), "a tree is written as JSON");
        Input fields(*request);
        const Message message = read_message(fields);
        if (fields.status() && is_allowed_text(message.body)) {
            const Message stored = from_stored(to_payload(message.body), to_headers(message));
            QUEEN_ASSERT(stored.body == message.body &&
                             digest_of(stored.attributes) == digest_of(message.attributes),
                         "a message survives storage");
        }
    }
}

} // namespace queen::fuzz
