// One range of addresses for the objects of an engine, so that they refer to each other in 32 bits.
#pragma once

#include <unistd.h>

#include <algorithm>

#include "load.hpp"
#include "memory/pages.hpp"

namespace lockstep {

// Reserves addresses for all the memory there is, which costs nothing, and hands out memory in them
// from front to back. A process has 128 TB of addresses, for as many engines as that gives.
class Region {
 public:
  Region() : Region(1) {}
  // For what can fill at most one of so many parts of the memory.
  explicit Region(size_t parts)
      : size_(whole_huge_pages(reserved() / parts)), begin_(map_pages(size_, PROT_NONE, MAP_NORESERVE)) {}
  Region(const Region&) = delete;
  Region& operator=(const Region&) = delete;
  ~Region() { give_pages(begin_, size_); }

  uint8_t* begin() const { return begin_; }
  // Zeroed, right behind what was taken before; `size` is a multiple of a cache line.
  void* take(size_t size) {
    if (size > size_ - used_) throw std::bad_alloc();
    used_ += size;
    if (used_ > next_review_) [[unlikely]]
      open();
    return begin_ + used_ - size;
  }

 private:
  // Makes memory of the addresses up to `used_`, in huge pages once there is more than one: a small
  // engine, as most tests have, would have one cleared whole for a few bytes. With a prefaulter it
  // keeps ahead of `used_`, but never by more than is used.
  [[gnu::cold, gnu::noinline]] void open() {
    bool is_prefaulted = Prefaulter::is_running();
    size_t ahead = is_prefaulted ? std::min(used_, kBytesAhead) : 0;
    size_t from = open_;
    size_t to = std::clamp(whole_huge_pages(used_ + ahead), from, size_);
    if (to > from && mprotect(begin_ + from, to - from, PROT_READ | PROT_WRITE) != 0) throw std::bad_alloc();
    open_ = to;
    next_review_ = std::min(used_ + kReviewBytes, to);
    if (to == from || to == kHugePage) return;
    // Each madvise is a wish: it holds without.
    if (is_prefaulted) {
      from = std::max(from, kHugePage);  // collapsing the first page would pause the engine
      madvise(begin_ + from, to - from, MADV_HUGEPAGE);
      Prefaulter::request(begin_ + from, to - from);
      return;
    }
    madvise(begin_, to, MADV_HUGEPAGE);
    if (from == kHugePage) madvise(begin_, kHugePage, kCollapse);
  }
  static constexpr size_t kBytesAhead = 2 * kHugePage;
  static constexpr size_t kReviewBytes = 1 << 16;
  static constexpr int kCollapse = 25;  // MADV_COLLAPSE, since Linux 6.1: into a huge page, now
  static size_t reserved() {
    static const size_t memory = size_t(sysconf(_SC_PHYS_PAGES)) * size_t(sysconf(_SC_PAGESIZE));
    return std::min(kBytesMax, (memory / kHugePage + 1) * kHugePage);
  }
  static constexpr size_t kBytesMax = size_t{1} << 37;  // as far as a Ref reaches
  const size_t size_;
  uint8_t* begin_;
  size_t used_ = 0, open_ = 0, next_review_ = 0;
};

// A pointer of 32 bits to another object of the region: the distance in cache lines. What it stands
// in and what it points to begin a cache line.
template <class T>
class Ref {
 public:
  Ref() = default;
  Ref(const Ref&) = delete;
  Ref& operator=(const Ref& other) { return *this = other.get(); }
  [[gnu::always_inline]] Ref& operator=(T* to) {
    distance_ = to ? static_cast<int32_t>((reinterpret_cast<intptr_t>(to) - address() + kLine - 1) >> kShift) : 0;
    return *this;
  }
  [[gnu::always_inline]] T* get() const { return distance_ ? operator->() : nullptr; }
  // Asks for the cache line `no` of it; of nothing, for one near by.
  void prefetch(int no) const {
    lockstep::prefetch(reinterpret_cast<const char*>(address() + no * kLine + (intptr_t{distance_} << kShift)));
  }
  [[gnu::always_inline]] explicit operator bool() const { return distance_; }
  [[gnu::always_inline]] operator T*() const { return get(); }
  [[gnu::always_inline]] T* operator->() const {
    auto* to = reinterpret_cast<T*>((address() + (intptr_t{distance_} << kShift)) & -kLine);
    if (!to) __builtin_unreachable();  // spares the callers of `get` a second test
    return to;
  }

 private:
  static constexpr int kShift = 6;
  static constexpr intptr_t kLine = 1 << kShift;
  intptr_t address() const { return reinterpret_cast<intptr_t>(this); }

  int32_t distance_ = 0;
};

}  // namespace lockstep
