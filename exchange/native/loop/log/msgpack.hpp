// A reader and a writer for the part of MessagePack that Append and Ack use: unsigned integers, arrays and bytes.
#pragma once

#include "byte_strings.hpp"

namespace lockstep::loop::msgpack {

// The first byte of a value. A fixint or fixarray has its value or length in the low bits of that byte.
constexpr uint64_t kFixintMax = 0x7F;
constexpr uint64_t kFixarray = 0x90;
constexpr uint64_t kFixarrayLengthMax = 0x0F;
constexpr uint64_t kBin8 = 0xC4;
constexpr uint64_t kBin16 = 0xC5;
constexpr uint64_t kBin32 = 0xC6;
constexpr uint64_t kUint8 = 0xCC;
constexpr uint64_t kUint16 = 0xCD;
constexpr uint64_t kUint32 = 0xCE;
constexpr uint64_t kUint64 = 0xCF;
constexpr uint64_t kArray16 = 0xDC;
constexpr uint64_t kArray32 = 0xDD;

// A MessagePack writer. It appends each value to a string in its shortest form.
class Writer {
 public:
  explicit Writer(std::string& out) : out_(out) {}

  void number(uint64_t value) {
    if (value <= kFixintMax)
      put_marker(value);
    else if (value <= UINT8_MAX)
      put_marked(kUint8, value, 1);
    else if (value <= UINT16_MAX)
      put_marked(kUint16, value, 2);
    else if (value <= UINT32_MAX)
      put_marked(kUint32, value, 4);
    else
      put_marked(kUint64, value, 8);
  }

  // Begins an array. The caller writes its items next.
  void array(size_t length) {
    if (length <= kFixarrayLengthMax)
      put_marker(kFixarray + length);
    else if (length <= UINT16_MAX)
      put_marked(kArray16, length, 2);
    else
      put_marked(kArray32, length, 4);
  }

  void bytes(View content) {
    size_t size = content.size();
    if (size <= UINT8_MAX)
      put_marked(kBin8, size, 1);
    else if (size <= UINT16_MAX)
      put_marked(kBin16, size, 2);
    else
      put_marked(kBin32, size, 4);
    out_ += content;
  }

 private:
  void put_marker(uint64_t marker) { out_ += static_cast<char>(marker); }

  // Writes a marker, and then `value` in big-endian order.
  void put_marked(uint64_t marker, uint64_t value, int width) {
    put_marker(marker);
    for (int byte = width - 1; byte >= 0; --byte) out_ += static_cast<char>(value >> (8 * byte));
  }

  std::string& out_;
};

// A MessagePack reader. After malformed input it returns zeros and empty views and `is_done` stays false, so a caller
// checks only once, at the end.
class Reader {
 public:
  explicit Reader(View input) : rest_(input) {}

  bool is_done() const { return is_valid_ && rest_.empty(); }

  uint64_t number() {
    uint64_t marker = read_big_endian(1);
    if (marker <= kFixintMax) return marker;
    if (marker >= kUint8 && marker <= kUint64) return read_big_endian(1u << (marker - kUint8));
    fail();
    return 0;
  }

  // Returns the length of an array. Each item takes at least one byte, which bounds the caller's loop.
  size_t array() {
    uint64_t marker = read_big_endian(1);
    size_t length = 0;
    if ((marker & ~kFixarrayLengthMax) == kFixarray)
      length = marker & kFixarrayLengthMax;
    else if (marker == kArray16)
      length = read_big_endian(2);
    else if (marker == kArray32)
      length = read_big_endian(4);
    else
      fail();
    if (length <= rest_.size()) return length;
    fail();
    return 0;
  }

  View bytes() {
    uint64_t marker = read_big_endian(1);
    if (marker < kBin8 || marker > kBin32) {
      fail();
      return {};
    }
    size_t size = read_big_endian(1u << (marker - kBin8));
    return take(size);
  }

 private:
  void fail() {
    is_valid_ = false;
    rest_ = {};
  }

  View take(size_t size) {
    if (size > rest_.size()) {
      fail();
      return {};
    }
    View taken = rest_.substr(0, size);
    rest_.remove_prefix(size);
    return taken;
  }

  uint64_t read_big_endian(size_t width) {
    uint64_t value = 0;
    for (char byte : take(width)) value = (value << 8) | static_cast<uint8_t>(byte);
    return value;
  }

  View rest_;
  bool is_valid_ = true;
};

}  // namespace lockstep::loop::msgpack
