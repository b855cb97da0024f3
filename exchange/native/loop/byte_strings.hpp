// Helpers that build and checksum binary records in a std::string.
#pragma once

#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>

#include "crc32c.hpp"

namespace lockstep::loop {

using View = std::string_view;

inline const uint8_t* as_uint8(View bytes) { return reinterpret_cast<const uint8_t*>(bytes.data()); }
inline uint32_t crc_of(View bytes) { return crc32c::value(as_uint8(bytes), bytes.size()); }

// Appends numbers in little-endian order, each with the width of its type.
void append(std::string& out, auto... numbers) {
  (out.append(reinterpret_cast<const char*>(&numbers), sizeof numbers), ...);
}

// Overwrites the four bytes at `offset` with the CRC32C of everything after them.
inline void store_crc(std::string& record, size_t offset) {
  uint32_t crc = crc_of(View(record).substr(offset + sizeof crc));
  std::memcpy(record.data() + offset, &crc, sizeof crc);
}

}  // namespace lockstep::loop
