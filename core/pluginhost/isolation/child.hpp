// pluginhost/isolation/child.hpp - lets a program serve as the child process of an isolated source.
#pragma once

namespace queen::pluginhost::isolation {

/// Call this first in main(). It does not return if the process was started as such a child.
///
/// A program that does not call it, such as a unit test, loads every plugin itself.
void enable(int argc, char** argv);
bool is_enabled() noexcept;

} // namespace queen::pluginhost::isolation
