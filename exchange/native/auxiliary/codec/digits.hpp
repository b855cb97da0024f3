// Decimal formatting of the amounts in a report that are too wide for a protobuf integer.
#pragma once

#include <array>

#include "records.gen.hpp"

namespace lockstep::codec {

// The two digits of each number below 100.
inline constexpr auto kPairs = [] {
  std::array<std::array<char, 2>, 100> pairs{};
  for (size_t i = 0; i < pairs.size(); ++i)
    pairs[i] = {static_cast<char>('0' + i / 10), static_cast<char>('0' + i % 10)};
  return pairs;
}();

// A buffer that formats 128-bit and 256-bit amounts as decimal text. A result is valid until the next call.
class Digits {
 public:
  Digits() {}  // leaves the buffer uninitialised

  // Cash units, without trailing zeros.
  std::string_view cash(const Int256& amount) {
    char *end = std::end(digits_), *at = end;
    Int256 rest = abs(amount);
    for (int group = 0; group < 2 || rest; ++group) {
      uint64_t low = 0;
      for (int i = 3; i >= 0; --i) rest.w[i] = divide_word(low, rest.w[i], 1'000'000'000'000'000'000);
      for (int i = 0; i < 9; ++i, low /= 100) std::memcpy(at -= 2, &kPairs[low % 100], 2);
      if (!group) *--at = '.';
    }
    while (at[0] == '0' && at[1] != '.') ++at;
    while (end[-1] == '0') --end;
    if (end[-1] == '.') --end;
    if (amount.negative()) *--at = '-';
    return {at, end};
  }

  std::string_view whole(u128 rest) {
    char *end = std::end(digits_), *at = end;
    for (; rest >> 64; rest /= 10) *--at = static_cast<char>('0' + static_cast<int>(rest % 10));
    auto low = static_cast<uint64_t>(rest);
    for (; low >= 100; low /= 100) std::memcpy(at -= 2, &kPairs[low % 100], 2);
    if (low >= 10)
      std::memcpy(at -= 2, &kPairs[low], 2);
    else
      *--at = static_cast<char>('0' + low);
    return {at, end};
  }

 private:
  char digits_[96];
};

}  // namespace lockstep::codec
