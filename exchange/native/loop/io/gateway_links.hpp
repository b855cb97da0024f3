// The sockets of the gateway links, and the I/O for their state machine.
#pragma once

#include "gateway_link/gateway_link_machine.hpp"
#include "io/wire.hpp"

namespace lockstep::loop {

// The driver of all gateway links of a node. It reads their sockets into the state machine and sends its output.
// Thread-safe; no call blocks.
//
// The loop watches `input_fd` under a grant, and Python otherwise. Either may read at any time.
class GatewayLinks {
 public:
  // A notice that Python has to look at a link: it has passed frames or unsent output, lost tails, or has ended.
  struct Notification {
    uint32_t link_id;
    std::vector<uint64_t> ended_tails;
    bool has_ended;
  };

  // Readable while a link has input.
  int input_fd() const { return poller_.fd(); }
  // Readable while `take_notifications` has something to return.
  int notification_fd() const { return notification_signal_.fd(); }

  // Runs `work` on the machine under the lock, and then does the I/O that the machine asks for.
  void update(auto&& work) {
    Lock lock(mutex_);
    work(machine_);
    flush_outputs();
  }

  // Runs `work` on the machine under the lock, without any I/O.
  auto with_machine(auto&& work) {
    Lock lock(mutex_);
    return work(machine_);
  }

  // Borrows a link's wire until `remove`. Returns false if the id is in use or the wire cannot be lent.
  bool add(uint32_t link_id, std::shared_ptr<Wire> wire) {
    Lock lock(mutex_);
    if (sockets_.contains(link_id)) return false;
    if (!wire->try_lend()) return false;
    sockets_[link_id].wire = std::move(wire);
    machine_.links.try_emplace(link_id);
    flush_outputs();
    return true;
  }

  void remove(uint32_t link_id) {
    Lock lock(mutex_);
    Socket& socket = sockets_.at(link_id);
    poller_.remove(socket.wire->fd());
    socket.wire->give_back();
    sockets_.erase(link_id);
    machine_.remove(link_id);
  }

  // Reads the sockets for the loop, which then drafts an entry.
  void read_for_loop() {
    Lock lock(mutex_);
    read_sockets();
    loop_read_ns_ = monotonic_ns();
    flush_outputs();
  }

  // Reads the sockets and passes all frames to Python, unless the loop has read within the last `pause_ns`.
  void pass_input(uint64_t pause_ns) {
    Lock lock(mutex_);
    if (monotonic_ns() - loop_read_ns_ >= pause_ns) {
      read_sockets();
      machine_.pass_all();
    }
    flush_outputs();
  }

  std::vector<Notification> take_notifications() {
    Lock lock(mutex_);
    notification_signal_.clear();
    std::vector<Notification> notifications;
    for (auto& [link_id, link] : machine_.links) {
      if (!link.needs_python) continue;
      link.needs_python = false;
      notifications.push_back({.link_id = link_id,
                               .ended_tails = std::exchange(link.ended_tails, {}),
                               .has_ended = sockets_.at(link_id).has_ended});
    }
    return notifications;
  }

 private:
  using Lock = std::lock_guard<std::mutex>;
  using Link = GatewayLinkMachine::Link;

  // The connection of one gateway link, and whether the poller watches it.
  struct Socket {
    std::shared_ptr<Wire> wire;
    bool is_watched = false;
    bool has_ended = false;
  };

  // A link is not read while more than this waits for Python, or for the gateway to read it.
  static constexpr size_t kPassedBytesMax = 1 << 20;
  static constexpr size_t kUnsentBytesMax = 4 << 20;

  static void report_end(Link& link, Socket& socket) {
    link.needs_python = true;
    socket.has_ended = true;
  }

  static void close(Link& link, Socket& socket, View reason) {
    socket.wire->close(reason);
    report_end(link, socket);
  }

  void read_sockets() {
    for (const epoll_event& event : poller_.wait(0)) {
      auto link_id = static_cast<uint32_t>(event.data.u64);
      Link& link = machine_.links.at(link_id);
      // More is read only after the machine has taken the earlier frames.
      if (link.may_have_frames) continue;
      link.may_have_frames = true;
      link.arrived_ns = monotonic_ns();
      Socket& socket = sockets_.at(link_id);
      bool is_open = socket.wire->read(link.input);
      if (!is_open) report_end(link, socket);
    }
  }

  void flush_outputs() {
    for (auto& [link_id, link] : machine_.links) {
      Socket& socket = sockets_.at(link_id);
      send_output(link, socket);
      link.is_slow = socket.wire->queued_bytes() > kUnsentBytesMax;
      apply_backpressure(link_id, link, socket);
      if (link.needs_python) notification_signal_.set();
    }
  }

  static void send_output(Link& link, Socket& socket) {
    if (!link.is_flush_due) return;
    link.is_flush_due = false;
    if (link.output.empty()) return;
    bool is_accepted = socket.wire->send(std::exchange(link.output, {}));
    if (!is_accepted) close(link, socket, "the gateway reads too slowly");
    // Python sends the rest when the socket has room.
    link.needs_python |= socket.wire->queued_bytes() > 0;
  }

  // Watches a socket only while its link can take more input.
  void apply_backpressure(uint32_t link_id, Link& link, Socket& socket) {
    bool takes_input = !socket.has_ended && !link.is_stopped && !link.is_slow && link.passed_bytes <= kPassedBytesMax;
    if (socket.is_watched == takes_input) return;
    socket.is_watched = takes_input;
    if (!takes_input)
      poller_.remove(socket.wire->fd());
    else if (!poller_.add(socket.wire->fd(), link_id))
      close(link, socket, "the socket cannot be watched");
  }

  std::mutex mutex_;
  GatewayLinkMachine machine_;
  Poller poller_;
  EventFd notification_signal_;
  std::map<uint32_t, Socket> sockets_;  // By link id.
  uint64_t loop_read_ns_ = 0;
};

}  // namespace lockstep::loop
