// The bodies of Append and Ack in MessagePack, as replication/protocol/messages.py writes them.
#pragma once

#include <optional>
#include <vector>

#include "basics.hpp"

namespace lockstep::loop {

enum Tag : uint8_t { kAppend = 6, kHeartbeat = 7, kAck = 8, kDigestReport = 9 };

struct Append {
  uint64_t sync_id, prev_index;
  View prev_digest;
  std::vector<View> entries;
  View last_digest;
  uint64_t committed;
};

struct Ack {
  uint64_t sync_id, durable_index;
  View durable_digest;
  uint64_t echo_ns, applied_index;
};

// Writes each value in its shortest form.
struct Packer {
  std::string& out;

  Packer& number(uint64_t n) {
    if (n < 0x80) return head(n, 0, 0);
    return n >> 32 ? head(0xCF, n, 8) : n >> 16 ? head(0xCE, n, 4) : n >> 8 ? head(0xCD, n, 2) : head(0xCC, n, 1);
  }
  Packer& array(size_t n) { return n < 16 ? head(0x90 + n, 0, 0) : n >> 16 ? head(0xDD, n, 4) : head(0xDC, n, 2); }
  Packer& bytes(View text) {
    size_t n = text.size();
    (n >> 16 ? head(0xC6, n, 4) : n >> 8 ? head(0xC5, n, 2) : head(0xC4, n, 1)).out += text;
    return *this;
  }

 private:
  Packer& head(uint64_t mark, uint64_t n, int width) {
    out += static_cast<char>(mark);
    while (width--) out += static_cast<char>(n >> 8 * width);
    return *this;
  }
};

// After a fault it gives zeros and empty views, and is never `is_done`.
class Unpacker {
 public:
  explicit Unpacker(View text) : rest_(text) {}

  bool is_done() const { return is_sound_ && rest_.empty(); }
  uint64_t number() {
    uint64_t mark = big(1);
    return mark < 0x80 ? mark : mark >= 0xCC && mark <= 0xCF ? big(1u << (mark - 0xCC)) : fail();
  }
  size_t array() {
    uint64_t mark = big(1);
    size_t n = mark >> 4 == 9 ? mark & 15 : mark == 0xDC ? big(2) : mark == 0xDD ? big(4) : fail();
    return n <= rest_.size() ? n : fail();
  }
  View bytes() {
    uint64_t mark = big(1);
    return take(mark >= 0xC4 && mark <= 0xC6 ? big(1u << (mark - 0xC4)) : fail());
  }

 private:
  uint64_t fail() { return is_sound_ = false, rest_ = {}, 0; }
  View take(size_t n) {
    if (n > rest_.size()) n = fail();
    View taken = rest_.substr(0, n);
    rest_.remove_prefix(n);
    return taken;
  }
  uint64_t big(size_t width) {
    uint64_t n = 0;
    for (char byte : take(width)) n = n << 8 | static_cast<uint8_t>(byte);
    return n;
  }

  View rest_;
  bool is_sound_ = true;
};

inline uint64_t tag_of(View body) {
  Unpacker in(body);
  return in.array() ? in.number() : 0;
}

inline void encode(std::string& to, const Append& m) {
  Packer out{to};
  out.array(7).number(kAppend).number(m.sync_id).number(m.prev_index).bytes(m.prev_digest).array(m.entries.size());
  for (View entry : m.entries) out.bytes(entry);
  out.bytes(m.last_digest).number(m.committed);
}

inline void encode(std::string& to, const Ack& m) {
  Packer out{to};
  out.array(6).number(kAck).number(m.sync_id).number(m.durable_index).bytes(m.durable_digest);
  out.number(m.echo_ns).number(m.applied_index);
}

inline std::optional<Append> decode_append(View body) {
  Unpacker in(body);
  if (in.array() != 7 || in.number() != kAppend) return {};
  Append m{in.number(), in.number(), in.bytes(), {}, {}, 0};
  for (size_t n = in.array(); n--;) m.entries.push_back(in.bytes());
  m.last_digest = in.bytes();
  m.committed = in.number();
  return in.is_done() ? std::optional(std::move(m)) : std::nullopt;
}

inline std::optional<Ack> decode_ack(View body) {
  Unpacker in(body);
  if (in.array() != 6 || in.number() != kAck) return {};
  Ack m{in.number(), in.number(), in.bytes(), in.number(), in.number()};
  return in.is_done() ? std::optional(m) : std::nullopt;
}

}  // namespace lockstep::loop
