// The thread that takes an ITCH line's order flow from an event link to multicast, without the interpreter.
//
//     event link ─▶ ItchMachine ─▶ multicast
//                        └▶ page ─▶ Python: recovery, checkpoints, control messages
#pragma once

#include <netinet/in.h>

#include "events/event_link_reader.hpp"
#include "events/itch_machine.hpp"

namespace lockstep::loop {

// The driver of an `ItchMachine`. One thread calls `run`, and any other may call the rest.
//
// While the machine is paused, the thread rests and `take_page` reads the link. So Python has seen every batch when
// it calls `resume`.
class ItchRelay {
 public:
  // The batches since Python's last look, and what was sent for them.
  struct Page {
    std::vector<std::string> batches;
    size_t batch_bytes = 0;
    size_t sent_batch_count = 0;  // The messages of this many first batches were sent. Python sends the others.
    std::vector<std::string> packets;  // Only with `keeps_packets`.
    int send_errno = 0;
    uint64_t next_sequence = 0;  // After the sent batches.
    bool has_more = false;  // The next call has more at once.
    std::string end_reason;
  };

  // Sends from its own copy of `socket_fd`. `keeps_packets` is for forward error correction.
  ItchRelay(std::shared_ptr<EventLinkReader> link, ItchMachine machine, int socket_fd, sockaddr_in group,
            bool keeps_packets)
      : link_(std::move(link)),
        link_fd_(link_->fd()),
        machine_(std::move(machine)),
        socket_(dup(socket_fd)),
        group_(group),
        keeps_packets_(keeps_packets) {}

  // Readable when Python has to take a page now, or when the first batch follows an empty page.
  int page_fd() const { return page_signal_.fd(); }

  // Relays until `stop`.
  void run() {
    ShortTimeSlice short_slice;
    Lock lock(mutex_);
    while (!is_stopped_) {
      bool may_read = is_thread_reading();
      pollfd watched[] = {{wakeup_signal_.fd(), POLLIN, 0}, {link_fd_, POLLIN, 0}};
      lock.unlock();
      poll(watched, may_read ? 2 : 1, /*timeout_ms=*/-1);
      lock.lock();
      wakeup_signal_.clear();
      if (is_stopped_ || !is_thread_reading()) continue;
      read_link();
      bool is_urgent = !is_thread_reading() || page_.batch_bytes >= kUrgentBytes;
      if (is_urgent || (was_last_page_empty_ && !page_.batches.empty())) page_signal_.set();
    }
  }

  void stop() {
    Lock lock(mutex_);
    is_stopped_ = true;
    wakeup_signal_.set();
  }

  Page take_page() {
    Lock lock(mutex_);
    if (machine_.is_paused())
      page_.has_more = !read_link();
    else if (!is_thread_reading())
      wakeup_signal_.set();
    page_.next_sequence = machine_.next_sequence();
    page_.end_reason = link_->end_reason();
    was_last_page_empty_ = page_.batches.empty();
    page_signal_.clear();
    return std::exchange(page_, {});
  }

  // Python calls this when it has sent the messages of every page so far. It has no effect unless those end in the
  // pause.
  void resume(uint64_t seq, uint64_t next_sequence, View symbols) {
    Lock lock(mutex_);
    if (!machine_.is_paused() || seq != link_->seq()) return;
    machine_.resume(next_sequence, symbols);
    wakeup_signal_.set();
  }

  uint64_t next_sequence() {
    Lock lock(mutex_);
    return machine_.next_sequence();
  }

 private:
  using Lock = std::unique_lock<std::mutex>;

  // Python is called at the first size. At the second, the link is not read until it has come.
  static constexpr size_t kUrgentBytes = 512 << 10;
  static constexpr size_t kPageBytesMax = 64 << 20;

  bool is_thread_reading() const {
    return !machine_.is_paused() && link_->end_reason().empty() && page_.batch_bytes < kPageBytesMax;
  }

  // Returns false if the link has more.
  bool read_link() {
    bool is_drained = link_->read([&](View batch) {
      bool is_encoded = machine_.on_batch(batch);
      page_.sent_batch_count += is_encoded;
      page_.batches.emplace_back(batch);
      page_.batch_bytes += batch.size();
    });
    machine_.flush([&](View packet) { multicast(packet); });
    return is_drained;
  }

  // A packet that cannot be sent is lost, as on the network, and receivers ask for it again.
  void multicast(View packet) {
    auto* address = reinterpret_cast<const sockaddr*>(&group_);
    if (sendto(socket_, packet.data(), packet.size(), 0, address, sizeof group_) < 0) page_.send_errno = errno;
    if (keeps_packets_) page_.packets.emplace_back(packet);
  }

  std::mutex mutex_;
  std::shared_ptr<EventLinkReader> link_;
  int link_fd_;
  ItchMachine machine_;
  FileDescriptor socket_;
  sockaddr_in group_;
  bool keeps_packets_;
  EventFd wakeup_signal_;  // Interrupts the wait of the relay's thread.
  EventFd page_signal_;
  Page page_;
  bool was_last_page_empty_ = true;
  bool is_stopped_ = false;
};

}  // namespace lockstep::loop
