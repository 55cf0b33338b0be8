// Receipt handles: each has one spelling, and is valid for one queue.
#include "sqs/receipt_handle.hpp"
#include "target.hpp"

namespace queen::fuzz {

constexpr Uuid kQueue{{1}}, kOtherQueue{{2}};

std::vector<std::string> examples() {
    return {sqs::encode_receipt({{{3}}, Offset{4}, {{5}}, std::chrono::seconds(6)}, kQueue)};
}

void test_input(std::string_view input) {
    if (const auto receipt = sqs::decode_receipt(input, kQueue)) {
        QUEEN_ASSERT(sqs::encode_receipt(*receipt, kQueue) == input, "a handle round-trips");
    }
    QUEEN_ASSERT(!sqs::decode_receipt(input, kOtherQueue), "no handle was issued for this queue");
}

} // namespace queen::fuzz
