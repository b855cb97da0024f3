// Byte strings, checksums and chain digests.
#pragma once

#include <array>
#include <stdexcept>
#include <string>
#include <string_view>

#include "crc32c.hpp"
#include "xxh3.hpp"

namespace lockstep::loop {

using View = std::string_view;

inline const uint8_t* raw(View text) { return reinterpret_cast<const uint8_t*>(text.data()); }
inline uint32_t crc_of(View text) { return crc32c::value(raw(text), text.size()); }

// Appends numbers, little-endian, each in the size of its type.
void append(std::string& to, auto... numbers) {
  (to.append(reinterpret_cast<const char*>(&numbers), sizeof numbers), ...);
}

// Fills the four bytes at `at` with the CRC32C of all that follows them.
inline void sign(std::string& record, size_t at) {
  uint32_t crc = crc_of(View(record).substr(at + sizeof crc));
  std::memcpy(record.data() + at, &crc, sizeof crc);
}

struct Digest {
  std::array<char, 16> bytes{};

  Digest() = default;
  explicit Digest(View given) {
    if (given.size() != bytes.size()) throw std::invalid_argument("a digest has 16 bytes");
    given.copy(bytes.data(), bytes.size());
  }
  View view() const { return {bytes.data(), bytes.size()}; }
  Digest then(View entry) const {
    std::string both;
    both.reserve(bytes.size() + entry.size());
    both.append(view()).append(entry);
    Digest next;
    xxh3::digest_bytes(xxh3::hash128(raw(both), both.size()), reinterpret_cast<uint8_t*>(next.bytes.data()));
    return next;
  }
};

}  // namespace lockstep::loop
