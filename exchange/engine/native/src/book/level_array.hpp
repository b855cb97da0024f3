// The price levels of one side in one piece of memory, best last, with room at both ends: what is
// inserted or taken out moves the shorter part, so a new worst price costs as little as a new best.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>

namespace lockstep {

struct Level;

struct Rung {
  int64_t key;  // rises towards the better price
  Level* level;
};

class Rungs {
 public:
  size_t size() const { return static_cast<size_t>(end_ - begin_); }
  bool empty() const { return begin_ == end_; }
  const Rung* data() const { return begin_; }
  const Rung* begin() const { return begin_; }
  const Rung* end() const { return end_; }
  const Rung& operator[](size_t at) const { return begin_[at]; }
  const Rung& back() const { return end_[-1]; }

  [[gnu::always_inline]] void insert(size_t at, Rung rung) {
    Rung* place = begin_ + at;
    if (end_ - place <= place - begin_) {
      if (end_ == room_.get() + capacity_) [[unlikely]]
        place = make_room(at);
      std::move_backward(place, end_, end_ + 1);
      ++end_;
      *place = rung;
    } else {
      if (begin_ == room_.get()) [[unlikely]]
        place = make_room(at);
      std::move(begin_, place, begin_ - 1);
      --begin_;
      place[-1] = rung;
    }
  }
  [[gnu::always_inline]] void erase(size_t at) {
    Rung* place = begin_ + at;
    if (end_ - place <= place - begin_) {
      std::move(place + 1, end_, place);
      --end_;
    } else {
      std::move_backward(begin_, place, place + 1);
      ++begin_;
    }
  }
  template <class F>
  void erase_if(F&& f) {
    end_ = std::remove_if(begin_, end_, f);
  }

 private:
  // Puts the rungs in the middle, of more memory unless half of it is free; where `at` is then.
  [[gnu::noinline]] Rung* make_room(size_t at) {
    size_t count = size();
    if (2 * count >= capacity_) {
      size_t more = std::max<size_t>(2 * capacity_, 16);
      std::unique_ptr<Rung[]> room(new Rung[more]);
      Rung* first = room.get() + (more - count) / 2;
      std::copy(begin_, end_, first);
      room_ = std::move(room);
      capacity_ = more;
      begin_ = first;
    } else {
      Rung* first = room_.get() + (capacity_ - count) / 2;
      if (first < begin_)
        std::move(begin_, end_, first);
      else
        std::move_backward(begin_, end_, first + count);
      begin_ = first;
    }
    end_ = begin_ + count;
    return begin_ + at;
  }

  Rung *begin_ = nullptr, *end_ = nullptr;
  std::unique_ptr<Rung[]> room_;
  size_t capacity_ = 0;
};

}  // namespace lockstep
