// The libFuzzer entry points, shared by all targets.
#include "target.hpp"

#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <fstream>

// NOLINTBEGIN(readability-identifier-naming,readability-non-const-parameter)

/// Tests the target's examples. If the last argument is a corpus directory, it adds them to it.
extern "C" int LLVMFuzzerInitialize(int* argc, char*** argv) {
    const std::filesystem::path corpus = (*argv)[*argc - 1];
    int number = 0;
    for (const auto& example : queen::fuzz::examples()) {
        queen::fuzz::test_input(example);
        if (std::filesystem::is_directory(corpus)) {
            std::ofstream(corpus / ("example-" + std::to_string(++number))) << example;
        }
    }
    return 0;
}

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    queen::fuzz::test_input({reinterpret_cast<const char*>(data), size});
    return 0;
}

// NOLINTEND(readability-identifier-naming,readability-non-const-parameter)
