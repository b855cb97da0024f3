// Touches huge pages on a thread of its own, before an engine writes to them. The first touch clears
// 2 MiB, which takes 5 to 25 ms on a virtual machine whose host has yet to supply the memory.
#pragma once

#include <pthread.h>
#include <signal.h>
#include <unistd.h>

#include <atomic>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <mutex>
#include <thread>

namespace lockstep {

inline constexpr size_t kHugePage = 2 << 20;

// One for all engines of a process. Until `start`, and in a forked child, there is no thread and the
// other methods do nothing.
class Prefaulter {
 public:
  // Does nothing if it runs already. Throws std::system_error if there can be no thread.
  static void start() {
    if (running()) return;
    auto* fresh = new Prefaulter;  // never deleted: its thread ends with the process
    std::thread([fresh] { fresh->run(); }).detach();
    instance_ = fresh;
  }
  static bool is_running() { return running() != nullptr; }

  // Has whole huge pages touched soon. The caller may use them meanwhile.
  static void request(void* at, size_t size) {
    Prefaulter* self = running();
    if (!self) return;
    {
      std::lock_guard guard(self->mutex_);
      for (size_t offset = 0; offset < size; offset += kHugePage)
        self->pages_.push_back(static_cast<uint8_t*>(at) + offset);
    }
    self->changed_.notify_all();
  }
  // Call this before pages that may have been requested are unmapped.
  static void cancel(const void* at, size_t size) {
    Prefaulter* self = running();
    if (!self) return;
    auto is_inside = [=](const uint8_t* page) {
      return reinterpret_cast<uintptr_t>(page) - reinterpret_cast<uintptr_t>(at) < size;
    };
    std::unique_lock lock(self->mutex_);
    std::erase_if(self->pages_, is_inside);
    self->changed_.wait(lock, [&] { return !is_inside(self->current_); });
  }

 private:
  // A forked child has no thread, and its copy of the mutex may be locked for ever.
  static Prefaulter* running() {
    Prefaulter* found = instance_;
    return found && found->process_ == getpid() ? found : nullptr;
  }

  [[noreturn]] void run() {
    sigset_t all;
    sigfillset(&all);
    pthread_sigmask(SIG_BLOCK, &all, nullptr);
    pthread_setname_np(pthread_self(), "prefault");
    std::unique_lock lock(mutex_);
    while (true) {
      changed_.wait(lock, [&] { return !pages_.empty(); });
      uint8_t* page = pages_.front();
      pages_.pop_front();
      current_ = page;
      lock.unlock();
      touch(page);
      lock.lock();
      current_ = nullptr;
      changed_.notify_all();
    }
  }

  // An atomic write that changes nothing, even if the engine has reached the page. MADV_POPULATE_WRITE
  // would hold the process's mmap_lock throughout, so that every mmap and brk would wait.
  [[gnu::no_sanitize("thread")]] static void touch(volatile uint8_t* page) {
    uint8_t zero = 0;
    __atomic_compare_exchange_n(page, &zero, uint8_t{0}, false, __ATOMIC_RELAXED, __ATOMIC_RELAXED);
  }

  static inline std::atomic<Prefaulter*> instance_ = nullptr;
  const pid_t process_ = getpid();
  std::mutex mutex_;
  std::condition_variable changed_;
  std::deque<uint8_t*> pages_;
  const uint8_t* current_ = nullptr;  // the page that is being touched
};

}  // namespace lockstep
