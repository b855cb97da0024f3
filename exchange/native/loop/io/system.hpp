// Clocks, descriptors and scheduling.
#pragma once

#include <sched.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include <cstdint>
#include <span>
#include <system_error>
#include <utility>

namespace lockstep::loop {

inline uint64_t clock_ns(clockid_t clock) {
  timespec now;
  clock_gettime(clock, &now);
  return static_cast<uint64_t>(now.tv_sec * 1'000'000'000 + now.tv_nsec);
}
inline uint64_t monotonic_ns() { return clock_ns(CLOCK_MONOTONIC); }
// It also runs during suspend, as leases and log time need.
inline uint64_t boot_ns() { return clock_ns(CLOCK_BOOTTIME); }

[[noreturn]] inline void throw_errno(int code = errno) { throw std::system_error(code, std::generic_category()); }

// Since Linux 6.12, a thread with a shorter time slice preempts others when it wakes, with no larger
// share of the CPU. It is a hint, which older kernels ignore and a sandbox may refuse. New threads
// inherit it. Returns the slice that this thread had.
inline uint64_t set_time_slice(uint64_t slice_ns) {
  struct {
    uint32_t size, policy;
    uint64_t flags;
    int32_t nice, priority;
    uint64_t runtime, deadline, period;
  } own{};
  if (syscall(SYS_sched_getattr, 0, &own, sizeof own, 0) || own.policy != SCHED_OTHER) return 0;
  uint64_t before_ns = std::exchange(own.runtime, slice_ns);
  syscall(SYS_sched_setattr, 0, &own, 0);
  return before_ns;
}

// Below the kernel's least default, and enough to send an entry's reports in one turn.
class ShortSlice {
 public:
  ShortSlice() = default;
  ShortSlice(const ShortSlice&) = delete;
  ~ShortSlice() { set_time_slice(before_ns_); }

 private:
  uint64_t before_ns_ = set_time_slice(600'000);
};

class Descriptor {
 public:
  explicit Descriptor(int owned) : fd_(owned) {
    if (owned < 0) throw_errno();
  }
  Descriptor(const Descriptor&) = delete;
  Descriptor& operator=(const Descriptor&) = delete;
  ~Descriptor() { close(); }
  operator int() const { return fd_; }
  void close() {
    if (fd_ >= 0) ::close(std::exchange(fd_, -1));
  }

 private:
  int fd_;
};

// Readable while it is set. Its owner's lock guards it.
class Signal {
 public:
  int fd() const { return fd_; }
  void set() {
    if (!std::exchange(is_set_, true)) eventfd_write(fd_, 1);
  }
  void clear() {
    if (eventfd_t count; std::exchange(is_set_, false)) eventfd_read(fd_, &count);
  }

 private:
  Descriptor fd_{eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)};
  bool is_set_ = false;
};

class Poller {
 public:
  int fd() const { return fd_; }
  bool add(int fd, uint64_t key) {
    epoll_event event{EPOLLIN, {.u64 = key}};
    return !epoll_ctl(fd_, EPOLL_CTL_ADD, fd, &event);
  }
  void remove(int fd) { epoll_ctl(fd_, EPOLL_CTL_DEL, fd, nullptr); }
  // One thread.
  std::span<const epoll_event> wait(int timeout_ms) {
    int count = epoll_wait(fd_, events_, kEvents, timeout_ms);
    if (count < 0 && errno != EINTR) throw_errno();
    return {events_, count < 0 ? 0 : static_cast<size_t>(count)};
  }

 private:
  Descriptor fd_{epoll_create1(EPOLL_CLOEXEC)};
  static constexpr int kEvents = 512;
  epoll_event events_[kEvents];
};

}  // namespace lockstep::loop
