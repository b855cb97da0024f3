// Consecutive bytes at stable addresses.
#pragma once

#include "memory/region.hpp"

namespace lockstep {

class Arena {
 public:
  uint8_t* begin() const { return region_.begin(); }
  uint8_t* end() const { return next_; }
  // Bytes behind all others.
  [[gnu::always_inline]] uint8_t* take(size_t size) {
    if (size > static_cast<size_t>(limit_ - next_)) [[unlikely]]
      grow(size);
    prefetch(next_ + 512);  // written soon after, as in Pool
    return std::exchange(next_, next_ + size);
  }
  // Gives back the last bytes, from `at` on.
  void cut(uint8_t* at) { next_ = at; }

 private:
  [[gnu::cold, gnu::noinline]] void grow(size_t size) {
    while (size > static_cast<size_t>(limit_ - next_)) {
      region_.take(kStep);
      limit_ += kStep;
    }
  }
  static constexpr size_t kStep = 1 << 16;
  Region region_{2};
  uint8_t *next_ = begin(), *limit_ = begin();
};

}  // namespace lockstep
