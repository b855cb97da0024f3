// Members' command rates and the latency histograms. Both outlast a grant. Thread-safe.
#pragma once

#include <algorithm>
#include <cstdint>
#include <mutex>
#include <unordered_map>
#include <utility>
#include <vector>

namespace lockstep::loop {

// The twin of `Meters` in exchange/node/market/member_rates.py. Both paths charge this one.
class Meters {
 public:
  // Returns how far the meter was ahead of the time.
  double charge(int64_t meter, double now_s, double cost_s) {
    std::lock_guard held(lock_);
    double& paid_until_s = paid_until_s_[meter];
    double ahead_s = std::max(paid_until_s - now_s, 0.0);
    if (cost_s > 0) paid_until_s = now_s + ahead_s + cost_s;
    return ahead_s;
  }

 private:
  std::mutex lock_;
  std::unordered_map<int64_t, double> paid_until_s_;
};

// As in exchange/sequencer/latency.py, which adds these to its own.
class Histograms {
 public:
  enum Stage : int64_t { kQueue = -6, kLog, kReplicate, kMatch, kReply, kTotal };
  struct Histogram {
    std::vector<uint64_t> counts;
    uint64_t sum_ns = 0, min_ns = UINT64_MAX, max_ns = 0;
  };

  std::vector<uint64_t> bounds_ns;  // set before the first use

  // `key` is a stage or a member.
  void add(int64_t key, uint64_t ns, uint64_t count) {
    std::lock_guard held(lock_);
    Histogram& one = all_[key];
    one.counts.resize(bounds_ns.size() + 1);
    one.counts[static_cast<size_t>(std::ranges::lower_bound(bounds_ns, ns) - bounds_ns.begin())] += count;
    one.sum_ns += ns * count, one.min_ns = std::min(one.min_ns, ns), one.max_ns = std::max(one.max_ns, ns);
  }
  std::unordered_map<int64_t, Histogram> take() {
    std::lock_guard held(lock_);
    return std::exchange(all_, {});
  }

 private:
  std::mutex lock_;
  std::unordered_map<int64_t, Histogram> all_;
};

}  // namespace lockstep::loop
