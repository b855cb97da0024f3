// Objects in slabs: stable addresses, no allocation each, few pages for the processor to know.
#pragma once

#include <algorithm>
#include <bit>
#include <type_traits>

#include "memory/region.hpp"

namespace lockstep {

template <class T>
class Pool {
  static_assert(std::is_trivially_destructible_v<T> && sizeof(T) >= sizeof(void*));

 public:
  explicit Pool(Region& region) : region_(region) {}
  Pool(const Pool&) = delete;
  Pool& operator=(const Pool&) = delete;

  [[gnu::always_inline]] T* take() {
    if (free_) {
      Free* again = free_;
      free_ = again->next;
      if constexpr (sizeof(T) <= 256) prefetch_whole(reinterpret_cast<T*>(free_ ? free_ : again));
      return new (again) T();
    }
    if (fresh_ == end_) [[unlikely]]
      grow();
    ask_ahead(fresh_);
    return new (fresh_++) T();
  }
  // What was given back last is taken first: it is still in the processor's caches.
  void give(T* t) { free_ = new (t) Free{free_}; }

 private:
  [[gnu::cold, gnu::noinline]] void grow() {
    fresh_ = static_cast<T*>(region_.take(bytes_));
    end_ = fresh_ + bytes_ / sizeof(T);
    bytes_ = std::min(2 * bytes_, kBytesMax);
  }
  // What is written soon after: stores to memory that no cache has would fill the store queue.
  static void ask_ahead(const T* at) {
    if constexpr (sizeof(T) <= 256) prefetch_whole(at + 8);
  }
  static constexpr size_t kBytesMax = kHugePage / 4;  // well within what the region has touched ahead
  struct Free {
    Free* next;
  };

  Region& region_;
  size_t bytes_ = 1 << 16;  // of the next slab
  T *fresh_ = nullptr, *end_ = nullptr;
  Free* free_ = nullptr;
};

}  // namespace lockstep
