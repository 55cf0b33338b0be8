#pragma once
#include "base/errc.hpp"

#include <string_view>

namespace queen::store {

/// The only mapping from SQLSTATE to Errc. An empty SQLSTATE means that the connection broke before
/// a result arrived. The statement may then have taken effect, so a write must not be resent.
Errc errc_of_sqlstate(std::string_view sqlstate) noexcept;

/// True when the server that said this is going away or was never the right one, so that the link
/// must be opened anew before it is used again.
bool ends_the_link(std::string_view sqlstate) noexcept;

} // namespace queen::store
