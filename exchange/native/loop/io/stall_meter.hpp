// Accounts for the time of the loop's thread, so that every stall has a cause.
#pragma once

#include <fcntl.h>

#include <charconv>
#include <memory>

#include "io/system.hpp"
#include "orders/latency_histograms.hpp"

namespace lockstep::loop {

// Reads how long the thread that created it has been runnable without having a core.
class CoreWaitClock {
 public:
  CoreWaitClock() = default;
  CoreWaitClock(const CoreWaitClock&) = delete;
  ~CoreWaitClock() {
    if (fd_ >= 0) close(fd_);
  }

  // Always 0 where the kernel does not report it. Such waits then count towards the step that they interrupt.
  uint64_t now_ns() const {
    char text[64];
    ssize_t size = pread(fd_, text, sizeof text, 0);
    if (size <= 0) return 0;
    // The file has the time on a core, the time waiting for one, and the number of time slices.
    char* end = text + size;
    char* space = std::find(text, end, ' ');
    uint64_t waited_ns = 0;
    if (space != end) std::from_chars(space + 1, end, waited_ns);
    return waited_ns;
  }

 private:
  int fd_ = open("/proc/thread-self/schedstat", O_RDONLY | O_CLOEXEC);
};

// Divides the time of one thread into steps, and records each that takes over 1 ms. The part of a step in which the
// thread waited for a core is recorded as a stall of its own.
class StallMeter {
 public:
  // What a step waits for, as `STALL_CAUSES` in exchange/sequencer/latency.py.
  enum Cause { kCore, kDisk, kFollower, kEngine, kQuery, kCheckpoint, kRing, kLock, kSockets, kIdle };

  // Records nothing if `stalls` is null.
  explicit StallMeter(std::shared_ptr<LatencyHistograms> stalls) : stalls_(std::move(stalls)) {}

  // Ends the present step.
  void begin_step(Cause cause) {
    if (!stalls_) return;
    uint64_t now_ns = monotonic_ns();
    uint64_t step_ns = now_ns - step_began_ns_;
    uint64_t core_wait_ns = std::min(take_core_wait_ns(now_ns), step_ns);
    record(kCore, core_wait_ns);
    if (is_wait_for_input(cause_)) {
      wait_cause_ = cause_;
      wait_ns_ += step_ns - core_wait_ns;
    } else if (cause_ != kIdle) {
      record(cause_, step_ns - core_wait_ns);
    }
    // Other input wakes the thread during such a wait, which then goes on.
    bool may_wait_go_on = cause == wait_cause_ || cause == kLock || cause == kSockets;
    if (!may_wait_go_on) record(wait_cause_, std::exchange(wait_ns_, 0));
    cause_ = cause;
    step_began_ns_ = now_ns;
  }

 private:
  static constexpr uint64_t kStallNs = 1'000'000;
  static constexpr uint64_t kReadingAgeNsMax = kStallNs / 2;

  static bool is_wait_for_input(Cause cause) { return cause == kFollower || cause == kCheckpoint || cause == kRing; }

  // The wait for a core since the last reading. That is a system call, so short steps share one.
  uint64_t take_core_wait_ns(uint64_t now_ns) {
    if (now_ns - read_ns_ < kReadingAgeNsMax) return 0;
    read_ns_ = now_ns;
    uint64_t previous_total_ns = std::exchange(total_core_wait_ns_, core_wait_clock_.now_ns());
    return total_core_wait_ns_ - previous_total_ns;
  }

  void record(Cause cause, uint64_t duration_ns) {
    if (duration_ns > kStallNs) stalls_->add(cause, duration_ns, 1);
  }

  std::shared_ptr<LatencyHistograms> stalls_;
  CoreWaitClock core_wait_clock_;
  Cause cause_ = kIdle;
  Cause wait_cause_ = kIdle;
  uint64_t wait_ns_ = 0;  // The parts of the present wait for input, so far.
  uint64_t step_began_ns_ = monotonic_ns();
  uint64_t read_ns_ = step_began_ns_;
  uint64_t total_core_wait_ns_ = core_wait_clock_.now_ns();
};

}  // namespace lockstep::loop
