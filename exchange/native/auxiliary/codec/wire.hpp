// The protobuf wire format: a strict reader and a writer.
//
// The reader accepts less than the format allows: no groups and no overlong numbers. The generated classes read
// again whatever it refuses, and their result is final.
#pragma once

#include <bit>

#include "bytes.hpp"

namespace lockstep::wire {

enum : uint32_t { kVarint = 0, kFixed64 = 1, kBytes = 2, kFixed32 = 5 };

constexpr uint32_t tag(uint32_t field, uint32_t type) { return field << 3 | type; }

// A varint has seven bits of the number in each byte, and the top bit in all but the last one. Up
// to eight bytes are made, and read, at once.
constexpr uint64_t kTops = 0x8080808080808080;

inline uint64_t spread(uint64_t v) {
  v = (v & 0x000000000FFFFFFF) | (v & 0x00FFFFFFF0000000) << 4;
  v = (v & 0x00003FFF00003FFF) | (v & 0x0FFFC0000FFFC000) << 2;
  return (v & 0x007F007F007F007F) | (v & 0x3F803F803F803F80) << 1;
}
inline uint64_t gather(uint64_t v) {
  v = (v & 0x007F007F007F007F) | (v & 0x7F007F007F007F00) >> 1;
  v = (v & 0x00003FFF00003FFF) | (v & 0x3FFF00003FFF0000) >> 2;
  return (v & 0x000000000FFFFFFF) | (v & 0x0FFFFFFF00000000) >> 4;
}

inline bool is_id(std::string_view text, size_t longest = 36) {
  return text.size() <= longest && is_printable(text.data(), text.size());
}

// A cursor that reads protobuf fields, and checks every bound.
class Reader {
 public:
  explicit Reader(std::string_view from)
      : at_(reinterpret_cast<const uint8_t*>(from.data())), end_(at_ + from.size()) {}

  bool at_end() const { return at_ == end_; }

  [[gnu::always_inline]] bool varint(uint64_t& value) {
    if (at_ != end_ && *at_ < 0x80) {
      value = *at_++;
      return true;
    }
    return apart(&Reader::long_varint, value);
  }
  template <class T>
  [[gnu::always_inline]] bool number(T& to) {
    uint64_t wide = 0;
    if (!varint(wide)) return false;
    to = static_cast<T>(wide);
    return true;
  }
  // Field number and wire type together, as they stand in the bytes.
  [[gnu::always_inline]] bool key(uint32_t& value) {
    if (at_ == end_ || *at_ >= 0x80) [[unlikely]]
      return apart(&Reader::long_key, value);
    value = *at_++;
    return value >> 3 != 0;
  }
  bool bytes(std::string_view& value) {
    uint64_t size = 0;
    const uint8_t* from = at_;
    if (!varint(size) || at_ - from > 5 || size > static_cast<size_t>(end_ - at_)) return false;
    value = {reinterpret_cast<const char*>(at_), static_cast<size_t>(size)};
    at_ += size;
    return true;
  }
  // A string field. Only ASCII is taken here: other text is either not UTF-8 or rare.
  bool text(std::string_view& value) { return bytes(value) && is_ascii(value); }

  // An unknown field, or a known one of another wire type, which protobuf takes as unknown.
  bool skip(uint32_t key) {
    uint64_t number = 0;
    std::string_view content;
    switch (key & 7) {
      case kVarint: return varint(number);
      case kFixed64: return advance(8);
      case kBytes: return bytes(content);
      case kFixed32: return advance(4);
      default: return false;
    }
  }

 private:
  // Calls out of line on copies: what a call knows the address of cannot stay in a register.
  template <class T>
  [[gnu::always_inline]] bool apart(bool (Reader::*read)(T&), T& value) {
    Reader copy = *this;
    T found = 0;
    bool fine = (copy.*read)(found);
    at_ = copy.at_;
    value = found;
    return fine;
  }
  bool advance(size_t n) {
    if (static_cast<size_t>(end_ - at_) < n) return false;
    at_ += n;
    return true;
  }
  [[gnu::noinline]] bool long_key(uint32_t& value) {
    uint64_t wide = 0;
    const uint8_t* from = at_;
    if (!varint(wide) || wide > 0xFFFFFFFFull || at_ - from > 5) return false;
    value = static_cast<uint32_t>(wide);
    return value >> 3 != 0;
  }
  [[gnu::noinline]] bool long_varint(uint64_t& value) {
    if (end_ - at_ >= 8) {
      auto word = load<uint64_t>(at_);
      if (uint64_t last = ~word & kTops) [[likely]] {
        value = gather(word & (last ^ (last - 1)) & ~kTops);
        at_ += (std::countr_zero(last) + 1) / 8;
        return true;
      }
    }
    uint64_t sum = 0;
    for (int shift = 0; shift < 70; shift += 7) {
      if (at_ == end_) return false;
      uint64_t byte = *at_++;
      if (shift == 63 && byte > 1) return false;
      sum |= (byte & 0x7F) << shift;
      if (byte < 0x80) {
        value = sum;
        return true;
      }
    }
    return false;
  }
  static bool is_ascii(std::string_view text) {
    const char* at = text.data();
    size_t size = text.size();
    uint64_t seen = 0;
    if (size >= 8) {
      for (size_t i = 0; i + 8 < size; i += 8) seen |= load<uint64_t>(at + i);
      seen |= load<uint64_t>(at + size - 8);
    } else {
      for (size_t i = 0; i < size; ++i) seen |= static_cast<uint8_t>(at[i]);
    }
    return !(seen & kTops);
  }

  const uint8_t* at_;
  const uint8_t* end_;
};

// Pre-encoded protobuf fields that many messages have in common, of up to about 50 bytes.
struct Fields {
  uint8_t bytes[64] = {};
  size_t size = 0;
};

// A cursor that writes protobuf fields in the order of the calls, and leaves out zero and "" (proto3). The caller must
// provide 64 bytes more than it needs, since whole words are written and the excess is overwritten. Keep it in a local
// variable, so that its position stays in a register.
class Pen {
 public:
  explicit Pen(uint8_t* at) : at_(at) {}

  uint8_t* at() const { return at_; }

  [[gnu::always_inline]] void varint(uint64_t value) {
    if (value < 0x80) {
      *at_++ = static_cast<uint8_t>(value);
    } else if (value < 1 << 14) {
      at_[0] = static_cast<uint8_t>(value | 0x80);
      at_[1] = static_cast<uint8_t>(value >> 7);
      at_ += 2;
    } else if (value >> 56 == 0) [[likely]] {
      auto more = static_cast<unsigned>(std::bit_width(value) - 1) / 7;  // bytes but the last
      uint64_t word = spread(value) | (kTops & ((uint64_t{1} << 8 * more) - 1));
      std::memcpy(at_, &word, 8);
      at_ += more + 1;
    } else {
      varint_alone(value);
    }
  }
  template <uint32_t field>
  void number(uint64_t value) {
    if (!value) return;
    key<tag(field, kVarint)>();
    varint(value);
  }
  template <uint32_t field>
  void number(int64_t value) {
    number<field>(static_cast<uint64_t>(value));
  }
  template <uint32_t field>
  void text(std::string_view value) {
    if (value.empty()) return;
    key<tag(field, kBytes)>();
    varint(value.size());
    copy_text(at_, value.data(), value.size());
    at_ += value.size();
  }
  // A timestamp is written even where it is 0: its presence says something.
  template <uint32_t field>
  void time(uint64_t ns) {
    uint8_t* mark = begin_message<field>();
    number<1>(ns / 1'000'000'000);
    number<2>(ns % 1'000'000'000);
    mark[-1] = static_cast<uint8_t>(at_ - mark);
  }
  // Fields that were written before.
  void again(const Fields& fields) {
    std::memcpy(at_, fields.bytes, sizeof fields.bytes);
    at_ += fields.size;
  }
  // Begins a message of which one byte holds the length, as most are small.
  template <uint32_t field>
  uint8_t* begin_message() {
    key<tag(field, kBytes)>();
    *at_++ = 0;
    return at_;
  }
  // Ends it; what is longer than a byte can tell is moved up once. Its size.
  size_t end_message(uint8_t* mark) {
    auto size = static_cast<size_t>(at_ - mark);
    if (size < 0x80) {
      mark[-1] = static_cast<uint8_t>(size);
      return size;
    }
    size_t more = size < 1 << 14 ? 1 : size < 1 << 21 ? 2 : size < 1 << 28 ? 3 : 4;
    std::memmove(mark + more, mark, size);
    at_ = mark - 1;
    varint_alone(size);
    at_ += size;
    return size;
  }

 private:
  // Leaves alone what stands behind it.
  void varint_alone(uint64_t value) {
    for (; value >= 0x80; value >>= 7) *at_++ = static_cast<uint8_t>(value | 0x80);
    *at_++ = static_cast<uint8_t>(value);
  }
  template <uint32_t value>
  void key() {
    if constexpr (value < 0x80) {
      *at_++ = value;
    } else {
      static_assert(value < 1 << 14);
      at_[0] = static_cast<uint8_t>(value | 0x80);
      at_[1] = static_cast<uint8_t>(value >> 7);
      at_ += 2;
    }
  }

  uint8_t* at_;
};

}  // namespace lockstep::wire
