#pragma once
#include "broker/pop/delivery.hpp"

#include <cstddef>
#include <string>
#include <vector>

namespace queen::http {

struct RenderedPop {
    std::string body;                 ///< empty if it would have no message
    std::size_t partitions = 0;       ///< how many of the delivery's first partitions it covers
    std::vector<std::string> damaged; ///< an error message for each damaged segment
};

/// Writes the response to a pop, with the payloads byte for byte. A leased delivery ends before the
/// partition that would make the body larger than `limit` bytes. A partition is never cut, and
/// neither is what autoAck has consumed.
RenderedPop render_pop(broker::Delivery& delivery, std::size_t limit);

/// The response to a pop that took nothing but has to report conflation.
std::string render_empty_pop(const broker::Delivery& delivery);

} // namespace queen::http
