// Buffers and cursors that read and write the model's byte layouts: little-endian, unaligned, and strictly checked.
#pragma once

#include <cstdlib>
#include <new>
#include <string>
#include <string_view>
#include <vector>

#include "load.hpp"
#include "wide.hpp"

namespace lockstep {

constexpr int kListMax = 3000;
constexpr uint8_t kRecordVersion = 1;
constexpr uint8_t kExtensionMark = 0xFF;

// A growing output buffer. Call `room` before writing. A record never exceeds kRecordMax.
class Out {
 public:
  static constexpr size_t kRecordMax = 1 << 16;

  Out() = default;
  // In memory of somebody else, where it cannot grow.
  Out(uint8_t* memory, size_t size) : begin_(memory), at_(memory), end_(memory + size), is_ours_(false) {}
  Out(const Out&) = delete;
  Out& operator=(const Out&) = delete;
  ~Out() {
    if (is_ours_) std::free(begin_);
  }

  void clear() { at_ = begin_; }
  // Empty, and without the memory that it grew to.
  void free() {
    if (is_ours_) std::free(begin_);
    begin_ = at_ = end_ = nullptr;
    is_ours_ = true;
  }
  void room(size_t n) {
    if (static_cast<size_t>(end_ - at_) < n) [[unlikely]]
      grow(n);
  }
  size_t size() const { return static_cast<size_t>(at_ - begin_); }
  uint8_t* data() { return begin_; }
  const uint8_t* data() const { return begin_; }
  uint8_t* at() { return at_; }
  void skip(size_t n) { at_ += n; }

  void to(uint8_t* at) { at_ = at; }

  void u64(uint64_t v) { raw(&v, 8); }
  void raw(const void* from, size_t n) {
    if (n) std::memcpy(at_, from, n);
    at_ += n;
  }

 private:
  [[gnu::cold, gnu::noinline]] void grow(size_t n) {
    if (!is_ours_) throw std::bad_alloc();
    size_t used = size();
    size_t want = (used + n) * 2;
    auto* fresh = static_cast<uint8_t*>(std::realloc(begin_, want));
    if (!fresh) throw std::bad_alloc();
    begin_ = fresh;
    at_ = fresh + used;
    end_ = fresh + want;
  }

  uint8_t* begin_ = nullptr;
  uint8_t* at_ = nullptr;
  uint8_t* end_ = nullptr;
  bool is_ours_ = true;
};

// Copies a short text: whole words, the last of which may overlap the one before.
[[gnu::always_inline]] inline void copy_text(void* to, const char* from, size_t n) {
  auto* at = static_cast<char*>(to);
  if (n >= 8) {
    for (size_t i = 0; i + 8 < n; i += 8) std::memcpy(at + i, from + i, 8);
    std::memcpy(at + n - 8, from + n - 8, 8);
  } else if (n >= 4) {
    uint32_t first = load<uint32_t>(from), last = load<uint32_t>(from + n - 4);
    std::memcpy(at, &first, 4);
    std::memcpy(at + n - 4, &last, 4);
  } else if (n) {
    at[0] = from[0];
    at[n >> 1] = from[n >> 1];
    at[n - 1] = from[n - 1];
  }
}

// A write cursor that checks no bounds. Keep it in a local variable so that its position stays in a register, since the
// bytes that it writes may alias anything else.
struct Pen {
  uint8_t* at;

  void u8(uint8_t v) { *at++ = v; }
  void u16(uint16_t v) { raw(&v, 2); }
  void u32(uint32_t v) { raw(&v, 4); }
  void u64(uint64_t v) { raw(&v, 8); }
  void i64(int64_t v) { raw(&v, 8); }
  void u128(lockstep::u128 v) { raw(&v, 16); }
  void i256(const Int256& v) { raw(v.w, 32); }
  void blob(std::string_view v) {
    u16(static_cast<uint16_t>(v.size()));
    if (!v.empty()) raw(v.data(), v.size());
  }
  // At most 255 bytes.
  [[gnu::always_inline]] void str(std::string_view v) {
    *at++ = static_cast<uint8_t>(v.size());
    copy_text(at, v.data(), v.size());
    at += v.size();
  }
  void raw(const void* from, size_t n) {
    std::memcpy(at, from, n);
    at += n;
  }
};

// Writes a record where `out` has room for it.
template <class Record>
inline void put(Out& out, const Record& r) {
  Pen pen{out.at()};
  put(pen, r);
  out.to(pen.at);
}

// Writes a record of the log or of a batch: length, kind, version, `tag`, content; there is room.
template <class Content>
[[gnu::always_inline]] inline void put_record(Out& out, uint8_t kind, uint32_t tag, const Content& content) {
  uint8_t* start = out.at();
  Pen pen{start + 2};
  pen.u8(kind);
  pen.u8(kRecordVersion);
  pen.u32(tag);
  put(pen, content);
  Pen{start}.u16(static_cast<uint16_t>(pen.at - start));
  out.to(pen.at);
}

// Writes a row of a snapshot or of a query: its length, then the row.
template <class Row>
inline void put_row(Out& out, const Row& row) {
  out.room(Out::kRecordMax);
  uint8_t* start = out.at();
  Pen pen{start + 2};
  put(pen, row);
  Pen{start}.u16(static_cast<uint16_t>(pen.at - start - 2));
  out.to(pen.at);
}

// Whether all bytes are printable ASCII: 0x20 to 0x7e.
[[gnu::always_inline]] inline bool is_printable(const char* p, size_t n) {
  constexpr uint64_t ones = 0x0101010101010101ull, tops = ones << 7;
  auto odd = [](uint64_t w) __attribute__((always_inline)) { return ((w - 0x20 * ones) | (w + ones) | w) & tops; };
  if (n >= 8) {
    uint64_t found = odd(load<uint64_t>(p + n - 8));
    for (size_t at = 0; at + 8 < n; at += 8) found |= odd(load<uint64_t>(p + at));
    return !found;
  }
  if (n >= 4) return !odd(load<uint32_t>(p) | static_cast<uint64_t>(load<uint32_t>(p + n - 4)) << 32);
  uint64_t w = 0x20 * ones;
  for (size_t i = 0; i < n; ++i) w = (w << 8) | static_cast<unsigned char>(p[i]);
  return !odd(w);
}

// A strict read cursor for records. After a failure, `error` has the same message as the Python codec would give.
class In {
 public:
  In(const uint8_t* at, const uint8_t* end) : at_(at), end_(end) {}

  std::string error;
  uint32_t rules_version = UINT32_MAX;  // extensions of later versions are not read

  const uint8_t* at() const { return at_; }
  size_t left() const { return static_cast<size_t>(end_ - at_); }
  [[gnu::always_inline]] bool need(size_t n, const char* record) {
    return left() >= n || fail_by(record, " bytes are too few");
  }
  [[gnu::always_inline]] bool at_end(const char* record) { return at_ == end_ || fail_by(record, " bytes left over"); }
  bool unknown_command(int kind, int version) {
    error = "unknown command kind " + std::to_string(kind) + " version " + std::to_string(version);
    return false;
  }
  int count(const char* record) {
    if (left() < 2) {
      error = std::string("list of ") + record + ": missing";
      return -1;
    }
    int n = u16();
    if (n <= kListMax) return n;
    error = "list of " + std::to_string(n) + " records, at most " + std::to_string(kListMax) + " fit";
    return -1;
  }
  [[gnu::always_inline]] bool str(std::string_view& to, size_t longest, bool ascii_only, const char* field) {
    auto* text = reinterpret_cast<const char*>(at_ + 1);
    size_t n = at_ < end_ ? *at_ : left();
    bool is_plain = n < left() && n <= longest && is_printable(text, n);
    if (!is_plain && !is_odd_str(longest, ascii_only, field)) return false;
    to = {text, n};
    at_ += n + 1;
    return true;
  }
  [[gnu::noinline]] bool str_apart(std::string_view& to, size_t longest, bool ascii_only, const char* field) {
    return str(to, longest, ascii_only, field);
  }

  // Skips the mark of an extension of that rules version, if one follows.
  [[gnu::always_inline]] bool extension(uint32_t since) {
    if (at_ == end_ || *at_ != kExtensionMark || rules_version < since) return false;
    ++at_;
    return true;
  }
  bool empty_extension(const char* record) { return fail(std::string(record) + ": an empty extension"); }
  bool blob(std::string_view& to, size_t longest, const char* field) {
    size_t n = left() < 2 ? longest + 1 : u16();
    if (n > longest || n > left()) return fail(std::string(field) + ": its length does not fit");
    to = {reinterpret_cast<const char*>(at_), n};
    at_ += n;
    return true;
  }
  uint16_t u16() { return take<uint16_t>(); }
  uint64_t u64() { return take<uint64_t>(); }
  void skip(size_t n) { at_ += n; }

 private:
  template <class T>
  T take() {
    T v = load<T>(at_);
    at_ += sizeof v;
    return v;
  }
  [[gnu::cold, gnu::noinline]] bool fail(std::string why) {
    error = std::move(why);
    return false;
  }
  [[gnu::cold, gnu::noinline]] bool fail_by(const char* record, const char* what) {
    return fail(std::string(record) + ": " + std::to_string(left()) + what);
  }
  // Gets no address within the record that is read: fields that nobody uses are then not copied.
  [[gnu::cold, gnu::noinline]] bool is_odd_str(size_t longest, bool ascii_only, const char* field) {
    if (at_ >= end_) return fail(std::string(field) + ": missing");
    size_t n = *at_;
    if (left() < n + 1 || n > longest)
      return fail(std::string(field) + ": a length of " + std::to_string(n) + " bytes does not fit");
    if (!is_utf8({reinterpret_cast<const char*>(at_ + 1), n})) return fail(std::string(field) + ": not UTF-8");
    return !ascii_only || fail(std::string(field) + ": not printable ASCII");
  }
  static bool is_utf8(std::string_view text) {
    auto* p = reinterpret_cast<const unsigned char*>(text.data());
    auto* end = p + text.size();
    while (p < end) {
      unsigned char c = *p;
      int more = c < 0x80 ? 0 : c >= 0xc2 && c <= 0xdf ? 1 : (c & 0xf0) == 0xe0 ? 2 : c >= 0xf0 && c <= 0xf4 ? 3 : -1;
      if (more < 0 || end - p <= more) return false;
      for (int i = 1; i <= more; ++i)
        if ((p[i] & 0xc0) != 0x80) return false;
      if ((c == 0xe0 && p[1] < 0xa0) || (c == 0xed && p[1] > 0x9f) || (c == 0xf0 && p[1] < 0x90) ||
          (c == 0xf4 && p[1] > 0x8f))
        return false;
      p += more + 1;
    }
    return true;
  }

  const uint8_t* at_;
  const uint8_t* end_;
};

}  // namespace lockstep
