// The meters behind the limit on each member's command rate.
#pragma once

#include <algorithm>
#include <cstdint>
#include <mutex>
#include <set>
#include <unordered_map>
#include <utility>

namespace lockstep::loop {

// A leaky bucket for each member or independent account: the twin of `RateMeters` in
// exchange/node/market/member_rates.py. Python and the loop both charge these. Thread-safe.
//
// Each command costs some time, and a meter stores the time until which its commands have paid.
class RateMeters {
 public:
  // Adds `cost_s` to a meter, and returns how far that was ahead of `now_s` before. A cost of zero only reads it.
  // `meter` is a member's id, or the negated id of an independent account.
  double charge(int64_t meter, double now_s, double cost_s) {
    std::lock_guard lock(mutex_);
    double& paid_until_s = paid_until_s_[meter];
    double ahead_s = std::max(paid_until_s - now_s, 0.0);
    if (cost_s > 0) paid_until_s = now_s + ahead_s + cost_s;
    return ahead_s;
  }

  // Notes that the loop has held a member's commands back, so that Python can warn the operator.
  void note_throttled(uint32_t member_id) {
    std::lock_guard lock(mutex_);
    throttled_member_ids_.insert(member_id);
  }

  std::set<uint32_t> take_throttled() {
    std::lock_guard lock(mutex_);
    return std::exchange(throttled_member_ids_, {});
  }

 private:
  std::mutex mutex_;
  std::unordered_map<int64_t, double> paid_until_s_;
  std::set<uint32_t> throttled_member_ids_;
};

}  // namespace lockstep::loop
