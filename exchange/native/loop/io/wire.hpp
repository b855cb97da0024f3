// A connected socket, with or without TLS, that Python and the loop share. Thread-safe.
//
// Anybody may send, and what the kernel does not take is queued. Only one side reads: the loop while
// the wire is lent, otherwise Python. No call blocks under the lock.
#pragma once

#include <poll.h>
#include <sys/socket.h>

#include <atomic>
#include <condition_variable>
#include <mutex>

#include "io/system.hpp"
#include "io/tls.hpp"
#include "log/link_frames.hpp"

namespace lockstep::loop {

class Wire {
 public:
  std::atomic<uint64_t> sent_ns = monotonic_ns(), received_ns = monotonic_ns();
  std::atomic<uint64_t> loop_sent_bytes = 0, loop_received_bytes = 0;

  Wire(int owned, const TlsContext& context, bool is_server, size_t queue_bytes_max, size_t records_per_key)
      : fd_(owned), queue_bytes_max_(queue_bytes_max) {
    if (context) tls_.emplace(context, is_server, records_per_key);
  }

  int fd() { return Lock{lock_}, fd_; }
  std::string closed() { return Lock{lock_}, closed_; }
  size_t queued() { return Lock{lock_}, unsent_.size() - unsent_at_; }
  auto peer() { return Lock{lock_}, tls_ ? tls_->peer() : decltype(tls_->peer()){}; }

  // One step of it; true once it is complete. A failure closes the wire.
  bool handshake() {
    Lock held(lock_);
    if (!tls_) return true;
    fill(frames_.received);
    if (is_at_end_ && !tls_->is_established()) fail("closed by the peer during the greeting");
    return tls_->is_established();
  }

  // False if the wire is closed or its queue is full.
  bool send(View data) {
    Lock held(lock_);
    if (!closed_.empty() || unsent_.size() - unsent_at_ + data.size() > queue_bytes_max_) return false;
    sent_ns = monotonic_ns();
    if (tls_)
      with_tls([&] { tls_->encrypt(data); });
    else
      unsent_ += data;
    push();
    return closed_.empty();
  }

  void flush() { Lock{lock_}, push(); }

  // Appends what has arrived. False if nothing more will.
  bool read(std::string& to) {
    Lock held(lock_);
    if (!frames_.received.empty()) to += std::exchange(frames_.received, {});  // it came with the handshake
    fill(to);
    return is_open();
  }

  void say_goodbye() {
    Lock held(lock_);
    if (tls_ && closed_.empty()) with_tls([&] { tls_->say_goodbye(); });
    push();
  }

  // The first reason counts.
  void close(View why) { Lock{lock_}, fail(why); }

  // Python needs the descriptor no more.
  void release() {
    Lock held(lock_);
    fail("released");
    is_released_ = true;
    lending_.reset();
    if (!is_lent_) fd_.close();
  }

  bool lend() {
    Lock held(lock_);
    if (is_lent_ || !is_open() || !frames_.is_between_frames()) return false;
    if (lending_) lending_->set();
    return is_lent_ = true;
  }
  void give_back() {
    Lock held(lock_);
    is_lent_ = false;
    if (is_released_) fd_.close();
    readable_.notify_all();
  }

  // The loop's read of a link. Returns why it cannot go on, if so.
  View offer_frames(auto&& take) {
    Lock held(lock_);
    fill(frames_.received);
    View why = frames_.offer(take);
    if (!frames_.for_python.empty()) readable_.notify_all();
    return is_open() ? why : "a link closed";
  }

  // Python's read of a link; it may be empty. Nothing once the link has ended.
  std::optional<std::string> receive_frames(int timeout_ms) {
    std::unique_lock held(lock_);
    readable_.wait(held, [&] { return !is_lent_ || !frames_.for_python.empty() || !closed_.empty(); });
    if (!is_lent_) frames_.pass_on();
    if (frames_.for_python.empty()) {
      if (!is_open()) return {};
      (lending_ ? *lending_ : lending_.emplace()).clear();
      await(held, {{{fd_, POLLIN, 0}, {lending_->fd(), POLLIN, 0}}}, timeout_ms);
      if (!is_lent_) fill(frames_.received), frames_.pass_on();
    }
    return std::exchange(frames_.for_python, {});
  }

  // A link's writer thread: sends the queue until the wire closes.
  void write_on() {
    std::unique_lock held(lock_);
    while (writable_.wait(held, [&] { return !unsent_.empty() || !closed_.empty(); }), closed_.empty()) {
      await(held, {{{fd_, POLLOUT, 0}, {-1, 0, 0}}}, -1);
      push();
    }
  }

 private:
  using Lock = std::lock_guard<std::mutex>;

  bool is_open() const { return closed_.empty() && !is_at_end_; }

  static void await(std::unique_lock<std::mutex>& held, std::array<pollfd, 2> watched, int timeout_ms) {
    held.unlock();
    poll(watched.data(), watched.size(), timeout_ms);
    held.lock();
  }

  void fail(View why) {
    if (!closed_.empty()) return;
    closed_ = why.empty() ? "closed" : why;
    std::string().swap(unsent_), unsent_at_ = 0;
    shutdown(fd_, SHUT_RDWR);
    readable_.notify_all(), writable_.notify_all();
  }
  void fail_unless_busy(const char* what) {
    if (errno != EAGAIN && errno != EINTR) fail(what + std::generic_category().message(errno));
  }

  void with_tls(auto&& work) {
    try {
      work();
      tls_->take_output(unsent_);
    } catch (const TlsError& error) {
      tls_->take_output(unsent_);
      push();
      fail(error.what());
    }
  }

  void fill(std::string& to) {
    if (!is_open()) return;
    char chunk[64 << 10];
    ssize_t size = recv(fd_, chunk, sizeof chunk, MSG_DONTWAIT);
    if (size < 0)
      fail_unless_busy("connection lost: ");
    else if (size)
      received_ns = monotonic_ns();
    else
      is_at_end_ = true;
    View data(chunk, size < 0 ? 0 : static_cast<size_t>(size));
    if (!tls_) to += data;
    if (!tls_ || !is_open() || (data.empty() && tls_->is_established())) return;
    with_tls([&] { is_at_end_ = !tls_->decrypt(data, to); });
    push();
    if (unsent_.size() - unsent_at_ > 2 * queue_bytes_max_) fail("the peer reads no TLS answers");
  }

  void push() {
    if (unsent_.empty()) return;
    ssize_t size = ::send(fd_, unsent_.data() + unsent_at_, unsent_.size() - unsent_at_, MSG_DONTWAIT | MSG_NOSIGNAL);
    if (size < 0)
      fail_unless_busy("cannot send: ");
    else
      unsent_at_ += static_cast<size_t>(size);
    if (2 * unsent_at_ >= unsent_.size()) unsent_.erase(0, std::exchange(unsent_at_, 0));
    if (!unsent_.empty())
      writable_.notify_all();
    else if (unsent_.capacity() > 4 << 20)
      unsent_.shrink_to_fit();
  }

  std::mutex lock_;
  std::condition_variable readable_, writable_;
  Descriptor fd_;
  size_t queue_bytes_max_;
  std::optional<TlsSession> tls_;
  std::optional<Signal> lending_;  // ends the poll of a link's reader
  LinkFrames frames_;
  std::string unsent_, closed_;
  size_t unsent_at_ = 0;
  bool is_at_end_ = false, is_lent_ = false, is_released_ = false;
};

}  // namespace lockstep::loop
