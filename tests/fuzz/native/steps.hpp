// What the targets of the native loop share.
#pragma once

#include <algorithm>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <string_view>
#include <vector>

inline void require(bool holds, const char* otherwise) {
  if (!holds) std::fprintf(stderr, "broken: %s\n", otherwise), std::abort();
}

// Calls take(kind, bytes) for each step of an input: u8 kind, u8 length, bytes.
void each_step(const uint8_t* data, size_t size, auto&& take) {
  for (size_t at = 2; at <= size; at += 2u + data[at - 1]) {
    std::vector<char> bytes(data + at, data + std::min(at + data[at - 1], size));
    take(data[at - 2], std::string_view(bytes.data(), bytes.size()));
  }
}
