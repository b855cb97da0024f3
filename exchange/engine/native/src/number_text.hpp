// Decimal numbers in the details of rejections.
#pragma once

#include "declarations.hpp"

namespace lockstep {

inline constexpr size_t kTextMax = 200;

// A number with at least `shown` decimals, and no trailing zeros beyond them.
[[gnu::cold]] inline std::string number_text(const Int256& units, size_t decimals, size_t shown = 0) {
  std::string text;
  for (Int256 left = abs(units); left || text.size() <= decimals;) {
    Int256 tens = floor_div(left, 10);
    text.insert(text.begin(), static_cast<char>('0' + (left - times(tens, 10)).w[0]));
    left = tens;
  }
  for (; decimals > shown && text.back() == '0'; --decimals) text.pop_back();
  if (decimals) text.insert(text.size() - decimals, 1, '.');
  return units.negative() ? '-' + text : text;
}

}  // namespace lockstep
