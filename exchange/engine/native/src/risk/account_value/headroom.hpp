// Headroom: conservative 128-bit bounds on an account's valuation, which let most orders skip the exact one.
//
// The bounds hold for every mark inside its instrument's corridor. Orders and trades widen them in constant time, and
// cancels leave them alone. They can only prove that a check passes (headroom_checks.hpp), so they are not part of the
// state and change no decision.
#pragma once

#include <algorithm>
#include <vector>

#include "wide.hpp"

namespace lockstep {

// The largest bound. Two such amounts times two million basis points fit 128 bits.
inline constexpr i128 kBoundMax = i128{1} << 104;

// Narrows an amount to 128 bits, clamped to kBoundMax either way.
[[gnu::always_inline]] inline i128 saturated(const Int256& v) {
  auto low = static_cast<i128>(v.low());
  auto sign = static_cast<uint64_t>(low >> 127);
  bool fits = v.w[2] == sign && v.w[3] == sign && !((v.w[1] ^ sign) >> 40);
  return fits ? low : v.negative() ? -kBoundMax : kBoundMax;
}

// The range of an instrument's marks within which headroom holds. Any two marks in it differ by at most a sixteenth of
// either.
struct Corridor {
  int64_t low = 0, high = 0;

  static Corridor around(int64_t mark) { return {mark - mark / 33, mark + std::min(mark / 33, INT64_MAX - mark)}; }
  static i128 drift(i128 value) { return (value + 15) >> 4; }
  bool holds(int64_t mark) const { return low <= mark && mark <= high; }
};

// Conservative bounds on one account's equity, exposure and fees in one currency, in cash units.
struct Bounds {
  uint32_t currency = 0;
  bool has_shorts = false;
  i128 ordered = 0;  // an upper bound on what orders have added since the exact valuation
  i128 equity = 0;  // a lower bound, without cash
  i128 exposure = 0;  // this and the next three are upper bounds, without `ordered`
  i128 fees = 0, gross = 0, reserved = 0;
  int64_t initial_bp = 0, maintenance_bp = 0;  // upper bounds on the rates of all its instruments

  bool fits() const {
    return (exposure | fees | gross | reserved) < kBoundMax && -kBoundMax < equity && equity < kBoundMax;
  }
};

// An account's valuation bounds in each currency, and whether they still hold.
struct Headroom {
  uint64_t era = 0;  // the era of `Stakes` in which the bounds hold; 0 = they are revoked
  std::vector<Bounds> bounds;

  [[gnu::always_inline]] Bounds* in(uint32_t currency) {
    for (Bounds& b : bounds)
      if (b.currency == currency) return &b;
    return nullptr;
  }
};

}  // namespace lockstep
