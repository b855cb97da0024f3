// A list that is filled and emptied again and again: to note something takes a few instructions.
#pragma once

#include <algorithm>
#include <cstddef>
#include <memory>

namespace lockstep {

template <class T>
class Notes {
 public:
  [[gnu::always_inline]] void push_back(const T& note) {
    if (end_ == limit_) [[unlikely]]
      grow();
    *end_++ = note;
  }
  void clear() { end_ = begin(); }
  bool empty() const { return end_ == begin(); }
  bool is_single() const { return size() == 1; }
  size_t size() const { return static_cast<size_t>(end_ - begin()); }
  T* begin() const { return room_.get(); }
  T* end() const { return end_; }
  T& front() const { return room_[0]; }
  T& back() const { return end_[-1]; }

 private:
  [[gnu::cold, gnu::noinline]] void grow() {
    size_t count = size(), most = count ? 2 * count : 16;
    auto fresh = std::make_unique<T[]>(most);
    std::copy(begin(), end_, fresh.get());
    room_ = std::move(fresh);
    end_ = begin() + count;
    limit_ = begin() + most;
  }

  std::unique_ptr<T[]> room_;
  T *end_ = nullptr, *limit_ = nullptr;
};

}  // namespace lockstep
