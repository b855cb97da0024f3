// Thin wrappers of Linux system calls: clocks, scheduler time slices, file descriptors, eventfd and epoll.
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

// This clock keeps running while the machine is suspended, as leases and log time require.
inline uint64_t boot_ns() { return clock_ns(CLOCK_BOOTTIME); }

[[noreturn]] inline void throw_errno(int code = errno) { throw std::system_error(code, std::generic_category()); }

// The kernel's `struct sched_attr`: the scheduling parameters of a thread.
struct SchedulerAttributes {
  uint32_t size;
  uint32_t policy;
  uint64_t flags;
  int32_t nice;
  int32_t priority;
  uint64_t runtime_ns;  // Under SCHED_OTHER, this is the time slice.
  uint64_t deadline_ns;
  uint64_t period_ns;
};

// Sets the calling thread's time slice, which new threads inherit, and returns the previous one.
//
// Since Linux 6.12, a thread with a shorter slice preempts others when it wakes, without getting a larger share of
// the CPU. The slice is a hint, which older kernels ignore and a sandbox may refuse.
inline uint64_t set_time_slice(uint64_t slice_ns) {
  SchedulerAttributes attributes{};
  if (syscall(SYS_sched_getattr, 0, &attributes, sizeof attributes, 0) != 0) return 0;
  if (attributes.policy != SCHED_OTHER) return 0;
  uint64_t previous_ns = attributes.runtime_ns;
  attributes.runtime_ns = slice_ns;
  syscall(SYS_sched_setattr, 0, &attributes, 0);
  return previous_ns;
}

// A scope guard that gives the calling thread a short time slice, and restores the previous one at the end.
class ShortTimeSlice {
 public:
  ShortTimeSlice() : previous_ns_(set_time_slice(kSliceNs)) {}
  ShortTimeSlice(const ShortTimeSlice&) = delete;
  ~ShortTimeSlice() { set_time_slice(previous_ns_); }

 private:
  // This is below the kernel's smallest default, and long enough to send an entry's reports without preemption.
  static constexpr uint64_t kSliceNs = 600'000;

  uint64_t previous_ns_;
};

// An owned file descriptor. The constructor throws `errno` if the call that returned the descriptor has failed.
class FileDescriptor {
 public:
  explicit FileDescriptor(int fd) : fd_(fd) {
    if (fd < 0) throw_errno();
  }
  FileDescriptor(const FileDescriptor&) = delete;
  FileDescriptor& operator=(const FileDescriptor&) = delete;
  ~FileDescriptor() { close(); }

  operator int() const { return fd_; }

  void close() {
    if (fd_ < 0) return;
    ::close(fd_);
    fd_ = -1;
  }

 private:
  int fd_;
};

// A flag that another thread can poll: an eventfd that is readable while the flag is set. Its owner's lock guards it.
class EventFd {
 public:
  int fd() const { return fd_; }

  void set() {
    if (is_set_) return;
    is_set_ = true;
    eventfd_write(fd_, 1);
  }

  void clear() {
    if (!is_set_) return;
    is_set_ = false;
    eventfd_t count;
    eventfd_read(fd_, &count);
  }

 private:
  FileDescriptor fd_{eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)};
  bool is_set_ = false;  // Saves the system call when nothing changes.
};

// An epoll instance that reports which descriptors are ready, each by the key that it was added with.
class Poller {
 public:
  int fd() const { return fd_; }

  // Returns false, with `errno` set, if the descriptor cannot be watched.
  bool add(int fd, uint64_t key, uint32_t events = EPOLLIN) {
    epoll_event event{events, {.u64 = key}};
    return epoll_ctl(fd_, EPOLL_CTL_ADD, fd, &event) == 0;
  }

  void remove(int fd) { epoll_ctl(fd_, EPOLL_CTL_DEL, fd, nullptr); }

  // Only one thread at a time may wait, since the next call overwrites the result.
  std::span<const epoll_event> wait(int timeout_ms) {
    int count = epoll_wait(fd_, events_, kEventsMax, timeout_ms);
    if (count >= 0) return {events_, static_cast<size_t>(count)};
    if (errno != EINTR) throw_errno();
    return {};
  }

 private:
  static constexpr int kEventsMax = 512;

  FileDescriptor fd_{epoll_create1(EPOLL_CLOEXEC)};
  epoll_event events_[kEventsMax];
};

}  // namespace lockstep::loop
