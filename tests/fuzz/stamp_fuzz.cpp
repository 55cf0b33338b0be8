// The ELF reader that finds a plugin's ABI metadata before the plugin is loaded.
#include "base/descriptor.hpp"
#include "pluginhost/stamp.hpp"
#include "target.hpp"

#include <elf.h>
#include <sys/mman.h>

#include <algorithm>
#include <array>
#include <cstddef>
#include <utility>

namespace queen::fuzz {
namespace {

/// The smallest file that the reader accepts.
struct Plugin {
    Elf64_Ehdr header;
    Elf64_Phdr segment;
    Elf64_Shdr names_section, stamp_section;
    queen_build_stamp stamp;
    std::array<char, 32> names;
};

Result<pluginhost::Stamp> read_stamp(std::string_view bytes) {
    const Descriptor file(::memfd_create("plugin", MFD_CLOEXEC));
    const auto written = ::write(file.get(), bytes.data(), bytes.size());
    QUEEN_ASSERT(std::cmp_equal(written, bytes.size()), "the input is in the file");
    return pluginhost::read_stamp(file.get());
}

} // namespace

std::vector<std::string> examples() {
    const Plugin plugin{
        .header = {.e_ident = {ELFMAG0, ELFMAG1, ELFMAG2, ELFMAG3, ELFCLASS64, ELFDATA2LSB},
                   .e_type = ET_DYN,
                   .e_machine = EM_X86_64,
                   .e_phoff = offsetof(Plugin, segment),
                   .e_shoff = offsetof(Plugin, names_section),
                   .e_phentsize = sizeof(Elf64_Phdr),
                   .e_phnum = 1,
                   .e_shentsize = sizeof(Elf64_Shdr),
                   .e_shnum = 2},
        .segment = {.p_type = PT_LOAD, .p_filesz = sizeof(Plugin)},
        .names_section = {.sh_offset = offsetof(Plugin, names), .sh_size = sizeof(Plugin::names)},
        .stamp_section = {.sh_name = 1,
                          .sh_type = SHT_PROGBITS,
                          .sh_offset = offsetof(Plugin, stamp),
                          .sh_size = sizeof(queen_build_stamp)},
        .stamp = {QUEEN_ABI_MAGIC, sizeof(queen_build_stamp), QUEEN_ABI_MAJOR, QUEEN_ABI_MINOR, 0,
                  QUEEN_PLATFORM, "", "example", "1.0", QUEEN_CANDIDATES},
        .names = {"\0" QUEEN_STAMP_SECTION}};
    const std::string bytes(reinterpret_cast<const char*>(&plugin), sizeof plugin);
    QUEEN_ASSERT(read_stamp(bytes).has_value(), "the example is valid");
    return {bytes};
}

void test_input(std::string_view input) {
    const auto compatible = read_stamp(input).and_then([](const pluginhost::Stamp& stamp) {
        return pluginhost::judge(stamp, pluginhost::this_build());
    });
    QUEEN_ASSERT(compatible || std::ranges::all_of(compatible.error().message,
                                                   [](char c) { return c >= ' ' && c <= '~'; }),
                 "an error message is printable");
}

} // namespace queen::fuzz
