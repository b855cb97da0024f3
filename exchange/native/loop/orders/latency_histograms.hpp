// The histograms of the loop's order latencies and stalls.
#pragma once

#include <algorithm>
#include <cstdint>
#include <mutex>
#include <unordered_map>
#include <utility>
#include <vector>

namespace lockstep::loop {

// Histograms of durations by key, which exchange/sequencer/latency.py adds to its own. Thread-safe.
class LatencyHistograms {
 public:
  // The stages of an order's path, as `STAGES` in latency.py. They are negative so that they differ from member ids.
  enum Stage : int64_t { kQueue = -6, kLog, kReplicate, kMatch, kReply, kTotal };

  // The distribution of one stage's or member's latencies.
  struct Histogram {
    std::vector<uint64_t> counts;  // One for each bound, and one more for longer times.
    uint64_t sum_ns = 0;
    uint64_t min_ns = UINT64_MAX;
    uint64_t max_ns = 0;
  };

  // The inclusive upper bounds of the buckets. Set them before the first `add`.
  std::vector<uint64_t> bounds_ns;

  // Records that `count` commands took `latency_ns`. `key` is a stage, a member's id or the cause of a stall.
  void add(int64_t key, uint64_t latency_ns, uint64_t count) {
    std::lock_guard lock(mutex_);
    Histogram& histogram = histograms_[key];
    histogram.counts.resize(bounds_ns.size() + 1);
    auto bucket = static_cast<size_t>(std::ranges::lower_bound(bounds_ns, latency_ns) - bounds_ns.begin());
    histogram.counts[bucket] += count;
    histogram.sum_ns += latency_ns * count;
    histogram.min_ns = std::min(histogram.min_ns, latency_ns);
    histogram.max_ns = std::max(histogram.max_ns, latency_ns);
  }

  // Returns the histograms, and starts again with none.
  std::unordered_map<int64_t, Histogram> take() {
    std::lock_guard lock(mutex_);
    return std::exchange(histograms_, {});
  }

 private:
  std::mutex mutex_;
  std::unordered_map<int64_t, Histogram> histograms_;
};

}  // namespace lockstep::loop
