// A queue in one piece of memory, which grows and shrinks with it.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdlib>
#include <new>
#include <type_traits>

namespace lockstep {

template <class T>
class Ring {
  static_assert(std::is_trivially_copyable_v<T>);

 public:
  Ring() { reallocate(kLeast); }
  Ring(const Ring&) = delete;
  Ring& operator=(const Ring&) = delete;
  ~Ring() { std::free(room_); }

  size_t size() const { return end_ - first_; }
  const T& operator[](size_t at) const { return room_[(first_ + at) & mask_]; }
  [[gnu::always_inline]] void push_back(const T& item) {
    if (size() > mask_) [[unlikely]]
      grow();
    room_[end_++ & mask_] = item;
  }
  void drop_front(size_t count) {
    first_ += count;
    if (mask_ >= kLeast && size() < mask_ / 8) [[unlikely]]
      shrink();
  }
  void erase(size_t at) {
    for (at += first_, --end_; at < end_; ++at) room_[at & mask_] = room_[(at + 1) & mask_];
  }
  template <class F>
  void erase_if(F&& f) {
    size_t kept = first_;
    for (size_t at = 0; at < size(); ++at)
      if (!f((*this)[at])) room_[kept++ & mask_] = (*this)[at];
    end_ = kept;
  }

 private:
  static constexpr size_t kLeast = 256;

  // A large block is remapped, not copied.
  void reallocate(size_t capacity) {
    void* room = std::realloc(room_, capacity * sizeof(T));
    if (!room) throw std::bad_alloc();
    room_ = static_cast<T*>(room);
    mask_ = capacity - 1;
  }
  // Doubles a full ring: only the items that wrapped around move. Hot, or they would move byte by byte.
  [[gnu::hot, gnu::noinline]] void grow() {
    size_t count = size(), start = first_ & mask_;
    reallocate(2 * count);
    std::copy_n(room_, start, room_ + count);
    first_ = start;
    end_ = start + count;
  }
  [[gnu::hot, gnu::noinline]] void shrink() {
    size_t half = (mask_ + 1) / 2;
    for (size_t at = first_; at < end_; ++at) room_[at & (half - 1)] = room_[at & mask_];
    reallocate(half);
  }

  T* room_ = nullptr;
  size_t first_ = 0, end_ = 0, mask_ = 0;
};

}  // namespace lockstep
