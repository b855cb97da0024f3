// A sorted set of small values, in runs that lie close in memory: a node for each value would cost
// an allocation and several cache misses.
#pragma once

#include <algorithm>
#include <cstddef>
#include <vector>

namespace lockstep {

template <class T>
class Sorted {
  using Run = std::vector<T>;

 public:
  class Iterator {
   public:
    const T& operator*() const { return *at_; }
    const T* operator->() const { return at_; }
    Iterator& operator++() {
      if (++at_ == end_ && run_ != last_) {
        ++run_;
        at_ = run_->data();
        end_ = at_ + run_->size();
      }
      return *this;
    }
    bool operator==(const Iterator& other) const { return at_ == other.at_; }

   private:
    friend class Sorted;
    Iterator(const Run* run, const Run* last, const T* at)
        : at_(at), end_(run->data() + run->size()), run_(run), last_(last) {}
    const T *at_, *end_;
    const Run *run_, *last_;
  };

  bool empty() const { return runs_.front().empty(); }
  size_t size() const {
    size_t sum = 0;
    for (const Run& run : runs_) sum += run.size();
    return sum;
  }
  Iterator begin() const { return {&runs_.front(), &runs_.back(), runs_.front().data()}; }
  Iterator end() const {
    const Run& last = runs_.back();
    return {&last, &last, last.data() + last.size()};
  }
  // The first that is not less than `value`.
  Iterator lower_bound(const T& value) const {
    const Run *first = runs_.data(), *last = &runs_.back();
    if (first != last)
      first = std::lower_bound(first, last, value, [](const Run& run, const T& v) { return run.back() < v; });
    const T *begin = first->data(), *end = begin + first->size();
    if (begin != end && end[-1] < value) return {first, last, end};
    return {first, last, std::lower_bound(begin, end, value)};
  }
  void insert(const T& value) {
    Iterator place = lower_bound(value);
    if (place.at_ != place.end_ && *place == value) return;
    Run& run = run_of(place);
    run.insert(run.begin() + (place.at_ - run.data()), value);
    if (run.size() > kMost) split(run);
  }
  void erase(const T& value) {
    Iterator place = lower_bound(value);
    if (place.at_ != place.end_ && *place == value) erase(place);
  }
  void erase(const Iterator& place) {
    Run& run = run_of(place);
    run.erase(run.begin() + (place.at_ - run.data()));
    if (run.empty() && runs_.size() > 1) runs_.erase(runs_.begin() + (&run - runs_.data()));
  }

 private:
  static constexpr size_t kMost = 128;

  Run& run_of(const Iterator& place) { return runs_[static_cast<size_t>(place.run_ - runs_.data())]; }
  [[gnu::noinline]] void split(Run& run) {
    auto half = run.begin() + kMost / 2;
    Run rest(half, run.end());
    run.erase(half, run.end());
    runs_.insert(runs_.begin() + (&run - runs_.data()) + 1, std::move(rest));
  }

  std::vector<Run> runs_ = std::vector<Run>(1);  // none is empty, but for the only one
};

}  // namespace lockstep
