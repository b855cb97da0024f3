// Conservative bounds on an account's valuation, in 128 bits.
//
// They hold for every mark inside its instrument's corridor. Orders and trades widen them in constant
// time; cancels leave them alone. They can only prove that a check passes (headroom_checks.hpp), so
// they are not part of the state and change no decision.
#pragma once

#include <algorithm>
#include <vector>

#include "wide.hpp"

namespace lockstep {

// Two such amounts times two million basis points fit 128 bits.
inline constexpr i128 kBoundMax = i128{1} << 104;

[[gnu::always_inline]] inline i128 saturated(const Int256& v) {
  auto low = static_cast<i128>(v.low());
  auto sign = static_cast<uint64_t>(low >> 127);
  bool fits = v.w[2] == sign && v.w[3] == sign && !((v.w[1] ^ sign) >> 40);
  return fits ? low : v.negative() ? -kBoundMax : kBoundMax;
}

// Any two marks in a corridor differ by at most a sixteenth of either.
struct Corridor {
  int64_t low = 0, high = 0;

  static Corridor around(int64_t mark) { return {mark - mark / 33, mark + std::min(mark / 33, INT64_MAX - mark)}; }
  static i128 drift(i128 value) { return (value + 15) >> 4; }
  bool holds(int64_t mark) const { return low <= mark && mark <= high; }
};

// One account in one currency, in cash units.
struct Bounds {
  uint32_t currency = 0;
  bool has_shorts = false;
  i128 ordered = 0;  // at most what orders have added since the exact valuation
  i128 equity = 0;  // at least, without cash
  i128 exposure = 0;  // the rest at most, without `ordered`
  i128 fees = 0, gross = 0, reserved = 0;
  int64_t initial_bp = 0, maintenance_bp = 0;  // at least the rates of every instrument

  bool fits() const {
    return (exposure | fees | gross | reserved) < kBoundMax && -kBoundMax < equity && equity < kBoundMax;
  }
};

struct Headroom {
  uint64_t era = 0;  // of `Stakes`, in which the bounds hold; 0 = revoked
  std::vector<Bounds> bounds;

  [[gnu::always_inline]] Bounds* in(uint32_t currency) {
    for (Bounds& b : bounds)
      if (b.currency == currency) return &b;
    return nullptr;
  }
};

}  // namespace lockstep
