#pragma once
#include <chrono>
#include <functional>

namespace queen::bench {

/// Lets time pass: for stretches of a given length, which are what a scenario measures.
void pause(std::chrono::nanoseconds time);

/// Checks a condition every few milliseconds. @return false if the timeout passes first
bool poll_until(std::chrono::nanoseconds timeout, const std::function<bool()>& condition);

} // namespace queen::bench
