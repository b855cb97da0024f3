// What will happen by itself when log time reaches a moment.
#pragma once

#include "book/order.hpp"

namespace lockstep {

namespace TimerKind {
enum : int {
  EX_DATE = 0,
  GOOD_TILL_DATE = 1,
  CALL_END = 2,
  CALL_UNCROSS = 3,
  SCHEDULE_STEP = 4,
  REOPENING = 5,
  DAY_END = 6,
  FENCE = 7,
  MARGIN_SWEEP = 20,
  LIQUIDATION = 21,
  DARK_CROSS = 30,
  DARK_HOLD = 31,
  EXPIRY = 40,
  MARK_EXPIRY = 41,
  PRICE_BAND = 42,
  FUNDING = 43,
  PERPETUAL_SLICE = 44,
  BACKSTOP = 45,
  MARGIN_WARNING = 46,
  GUARD_REVIEW = 47,
  FOLLOW_BAND = 48
};
}

inline constexpr uint64_t kSecondNs = 1'000'000'000;

struct Timer {
  uint64_t ts_ns;
  uint8_t kind;
  uint64_t target_id;
  auto operator<=>(const Timer&) const = default;
};

inline uint64_t later(uint64_t now_ns, uint64_t length_ns) {
  return length_ns > kTimerMax - now_ns ? kTimerMax : now_ns + length_ns;
}
// A random time after `due_ns`, the same on every replica.
inline uint64_t drawn_after(uint64_t due_ns, uint64_t longest_ns, uint64_t entry_hash, uint32_t id) {
  return later(due_ns, (entry_hash ^ id) % (longest_ns + 1));
}

}  // namespace lockstep
