// The hash value that chains the entries of the log.
#pragma once

#include <array>
#include <stdexcept>

#include "byte_strings.hpp"
#include "xxh3.hpp"

namespace lockstep::loop {

// A 128-bit XXH3 hash: the log's chain digest, or the engine's running digest of its events.
struct Digest {
  std::array<char, 16> bytes{};

  Digest() = default;
  explicit Digest(View source) {
    if (source.size() != bytes.size()) throw std::invalid_argument("a digest has 16 bytes");
    source.copy(bytes.data(), bytes.size());
  }

  View view() const { return {bytes.data(), bytes.size()}; }

  // Returns the chain digest of the log after `entry` is appended.
  Digest chained_with(View entry) const {
    std::string input;
    input.reserve(bytes.size() + entry.size());
    input += view();
    input += entry;
    Digest next;
    xxh3::digest_bytes(xxh3::hash128(as_uint8(input), input.size()), reinterpret_cast<uint8_t*>(next.bytes.data()));
    return next;
  }
};

}  // namespace lockstep::loop
