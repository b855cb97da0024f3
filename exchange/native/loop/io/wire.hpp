// The TCP connection that Python and the native loop share, for replication links, OUCH sessions and gateway links.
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

// A connected socket with its send queue and optional TLS session. Thread-safe; no call blocks under the lock.
//
// Any thread may send, and what the kernel does not take is queued. Only one side reads: the loop while the wire is
// lent to it, and otherwise Python.
class Wire {
 public:
  // The times of the last send and the last receipt, on the monotonic clock.
  std::atomic<uint64_t> sent_ns = monotonic_ns();
  std::atomic<uint64_t> received_ns = monotonic_ns();
  // The bytes of the replication messages that the loop has handled, which Python does not see.
  std::atomic<uint64_t> loop_sent_bytes = 0;
  std::atomic<uint64_t> loop_received_bytes = 0;

  // Takes ownership of `fd`. A null `context` means no TLS.
  Wire(int fd, const TlsContext& context, bool is_server, size_t queue_bytes_max, size_t records_per_key)
      : fd_(fd), queue_bytes_max_(queue_bytes_max) {
    if (context) tls_.emplace(context, is_server, records_per_key);
  }

  int fd() {
    Lock lock(mutex_);
    return fd_;
  }

  // Empty unless this side has closed the wire.
  std::string close_reason() {
    Lock lock(mutex_);
    return close_reason_;
  }

  size_t queued_bytes() {
    Lock lock(mutex_);
    return unsent_bytes();
  }

  PeerCertificate peer_certificate() {
    Lock lock(mutex_);
    if (!tls_) return {};
    return tls_->peer_certificate();
  }

  // Advances the TLS handshake, and returns true once it is complete. A failure closes the wire.
  bool handshake() {
    Lock lock(mutex_);
    if (!tls_) return true;
    read_socket(frames_.received);
    if (is_at_eof_ && !tls_->is_established()) shut_down("closed by the peer during the greeting");
    return tls_->is_established();
  }

  // Returns false if the wire is closed or its queue is full.
  bool send(View data) {
    Lock lock(mutex_);
    if (is_closed() || unsent_bytes() + data.size() > queue_bytes_max_) return false;
    sent_ns = monotonic_ns();
    if (tls_)
      with_tls([&] { tls_->encrypt(data); });
    else
      send_queue_ += data;
    write_socket();
    return !is_closed();
  }

  // Sends as much of the queue as the kernel takes.
  void flush() {
    Lock lock(mutex_);
    write_socket();
  }

  // Appends what has arrived. Returns false if nothing more will.
  bool read(std::string& out) {
    Lock lock(mutex_);
    // Data can arrive together with the end of the handshake.
    if (!frames_.received.empty()) out += std::exchange(frames_.received, {});
    read_socket(out);
    return is_open();
  }

  // Ends the TLS session in an orderly way, if there is one, and flushes the queue.
  void send_close_notify() {
    Lock lock(mutex_);
    if (tls_ && !is_closed()) with_tls([&] { tls_->queue_close_notify(); });
    write_socket();
  }

  // Shuts the socket down and drops the queue. Only the first reason is kept.
  void close(View reason) {
    Lock lock(mutex_);
    shut_down(reason);
  }

  // Python calls this when it no longer needs the descriptor. A lent descriptor stays open until `give_back`.
  void release() {
    Lock lock(mutex_);
    shut_down("released");
    is_released_ = true;
    loan_signal_.reset();
    if (!is_lent_) fd_.close();
  }

  // Whether Python's reader has dealt with all that it has received from a replication link.
  bool is_reader_idle() {
    Lock lock(mutex_);
    return !is_reader_busy_ && frames_.for_python.empty() && frames_.is_between_frames();
  }

  // Makes the loop the reader. Returns false if the wire is lent or closed, or Python is in the middle of a frame.
  bool try_lend() {
    Lock lock(mutex_);
    if (is_lent_ || !is_open() || !frames_.is_between_frames()) return false;
    if (loan_signal_) loan_signal_->set();
    is_lent_ = true;
    return true;
  }

  // Makes Python the reader again.
  void give_back() {
    Lock lock(mutex_);
    is_lent_ = false;
    if (is_released_) fd_.close();
    reader_wakeup_.notify_all();
  }

  // Reads a replication link for the loop, and offers its frames to `take`. Returns the reason why the loop cannot
  // go on reading, or an empty view if it can.
  View offer_frames(auto&& take) {
    Lock lock(mutex_);
    read_socket(frames_.received);
    View stop_reason = frames_.offer(take);
    if (!frames_.for_python.empty()) reader_wakeup_.notify_all();
    return is_open() ? stop_reason : "a link closed";
  }

  // Reads a replication link for Python. While the wire is lent, this waits for frames that the loop declines.
  // The result may be empty, and is nullopt once the link has ended.
  std::optional<std::string> receive_frames(int timeout_ms) {
    std::unique_lock lock(mutex_);
    is_reader_busy_ = false;
    reader_wakeup_.wait(lock, [&] { return !is_lent_ || !frames_.for_python.empty() || is_closed(); });
    if (!is_lent_) frames_.pass_to_python();
    if (frames_.for_python.empty()) {
      if (!is_open()) return std::nullopt;
      if (!loan_signal_) loan_signal_.emplace();
      loan_signal_->clear();
      pollfd watched[] = {{fd_, POLLIN, 0}, {loan_signal_->fd(), POLLIN, 0}};
      poll_unlocked(lock, watched, timeout_ms);
      if (!is_lent_) {
        read_socket(frames_.received);
        frames_.pass_to_python();
      }
    }
    is_reader_busy_ = !frames_.for_python.empty();
    return std::exchange(frames_.for_python, {});
  }

  // The body of a replication link's writer thread. It sends the queue until the wire closes.
  void run_writer() {
    std::unique_lock lock(mutex_);
    while (true) {
      writer_wakeup_.wait(lock, [&] { return !send_queue_.empty() || is_closed(); });
      if (is_closed()) return;
      pollfd watched[] = {{fd_, POLLOUT, 0}};
      poll_unlocked(lock, watched, /*timeout_ms=*/-1);
      write_socket();
    }
  }

 private:
  using Lock = std::lock_guard<std::mutex>;

  static constexpr size_t kReadBytesMax = 64 << 10;
  static constexpr size_t kIdleQueueCapacityMax = 4 << 20;

  // The methods below need the lock.

  bool is_closed() const { return !close_reason_.empty(); }
  bool is_open() const { return !is_closed() && !is_at_eof_; }
  size_t unsent_bytes() const { return send_queue_.size() - send_offset_; }

  static void poll_unlocked(std::unique_lock<std::mutex>& lock, std::span<pollfd> watched, int timeout_ms) {
    lock.unlock();
    poll(watched.data(), watched.size(), timeout_ms);
    lock.lock();
  }

  void shut_down(View reason) {
    if (is_closed()) return;
    close_reason_ = reason.empty() ? "closed" : reason;
    std::string().swap(send_queue_);  // Unlike `clear`, this frees the memory.
    send_offset_ = 0;
    shutdown(fd_, SHUT_RDWR);
    reader_wakeup_.notify_all();
    writer_wakeup_.notify_all();
  }

  // Closes the wire after a failed system call, unless that can be retried.
  void on_socket_error(const char* message_prefix) {
    if (errno != EAGAIN && errno != EINTR) shut_down(message_prefix + std::generic_category().message(errno));
  }

  // Runs a TLS operation and queues its output. After a failure, it sends the alert and closes the wire.
  void with_tls(auto&& operation) {
    try {
      operation();
      tls_->take_output(send_queue_);
    } catch (const TlsError& error) {
      tls_->take_output(send_queue_);
      write_socket();
      shut_down(error.what());
    }
  }

  // Reads the socket once without blocking, and appends the plaintext.
  void read_socket(std::string& out) {
    if (!is_open()) return;
    char buffer[kReadBytesMax];
    ssize_t size = recv(fd_, buffer, sizeof buffer, MSG_DONTWAIT);
    if (size < 0)
      on_socket_error("connection lost: ");
    else if (size == 0)
      is_at_eof_ = true;
    else
      received_ns = monotonic_ns();
    View data(buffer, size < 0 ? 0 : static_cast<size_t>(size));
    if (!tls_) {
      out += data;
      return;
    }
    if (!is_open()) return;
    // A handshake also advances without input, since the client has to send first.
    if (data.empty() && tls_->is_established()) return;
    with_tls([&] { is_at_eof_ = !tls_->decrypt(data, out); });
    write_socket();
    // What TLS answers by itself bypasses the limit in `send`, so it needs one of its own.
    if (unsent_bytes() > 2 * queue_bytes_max_) shut_down("the peer reads no TLS answers");
  }

  // Writes the queue to the socket once, without blocking.
  void write_socket() {
    if (send_queue_.empty()) return;
    ssize_t size = ::send(fd_, send_queue_.data() + send_offset_, unsent_bytes(), MSG_DONTWAIT | MSG_NOSIGNAL);
    if (size < 0)
      on_socket_error("cannot send: ");
    else
      send_offset_ += static_cast<size_t>(size);
    // Erasing moves the rest of the queue, so it waits until half is sent.
    if (2 * send_offset_ >= send_queue_.size()) {
      send_queue_.erase(0, send_offset_);
      send_offset_ = 0;
    }
    if (!send_queue_.empty())
      writer_wakeup_.notify_all();
    else if (send_queue_.capacity() > kIdleQueueCapacityMax)
      send_queue_.shrink_to_fit();
  }

  std::mutex mutex_;
  std::condition_variable reader_wakeup_;  // `receive_frames` waits for this.
  std::condition_variable writer_wakeup_;  // `run_writer` waits for this.
  FileDescriptor fd_;
  size_t queue_bytes_max_;
  std::optional<TlsSession> tls_;
  std::optional<EventFd> loan_signal_;  // Interrupts the poll in `receive_frames` when a loan begins.
  LinkFrames frames_;
  std::string send_queue_;
  std::string close_reason_;
  size_t send_offset_ = 0;  // The queue is sent up to here.
  bool is_at_eof_ = false;
  bool is_lent_ = false;
  bool is_reader_busy_ = false;  // `receive_frames` has returned frames, and was not called again.
  bool is_released_ = false;
};

}  // namespace lockstep::loop
