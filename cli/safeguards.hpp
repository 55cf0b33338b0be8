// Warnings before a command does something that its user may not expect.
#pragma once
#include "cli/command.hpp"

namespace queen::ctl {

inline constexpr Flag kYes{"yes", "", "Do not ask for confirmation."};

/// Asks whether to go on, but only a person at a terminal who has not passed --yes.
/// @errors conflict: the answer is no
Result<void> confirm(Session& session);
/// The same after a warning.
Result<void> warn_and_confirm(Session& session, std::string_view warning);
/// Warns that dead jobs of the queue may have had their failure hooks run, if it has any.
Result<void> confirm_despite_hooks(Session& session, const std::string& queue);

} // namespace queen::ctl
