// The sockets of the gateway links, around their state machine. Thread-safe; no call blocks.
//
// The loop watches `input_fd` under a grant, and Python otherwise. Either may read at any time.
#pragma once

#include "io/wire.hpp"
#include "gateway_link/machine.hpp"

namespace lockstep::loop {

class Gateways {
 public:
  int input_fd() const { return poller_.fd(); }
  int news_fd() const { return news_.fd(); }

  // Runs `work` on the machine, and performs what that asks for.
  void change(auto&& work) {
    Lock held(lock_);
    work(machine_);
    settle();
  }
  auto look(auto&& work) { return Lock{lock_}, work(machine_); }

  bool add(uint32_t id, std::shared_ptr<Wire> wire) {
    Lock held(lock_);
    if (sockets_.contains(id) || !wire->lend()) return false;
    sockets_[id].wire = std::move(wire), machine_.links[id];
    return settle(), true;
  }

  void remove(uint32_t id) {
    Lock held(lock_);
    Socket& socket = sockets_.at(id);
    poller_.remove(socket.wire->fd());
    socket.wire->give_back();
    sockets_.erase(id), machine_.remove(id);
  }

  // The loop's read, before a draft.
  void read() {
    change([&](LinkMachine&) { fill(), loop_read_ns_ = monotonic_ns(); });
  }

  // Python's read, unless the loop has read in the last `pause_ns`.
  void pass_input(uint64_t pause_ns) {
    change([&](LinkMachine& machine) {
      if (monotonic_ns() - loop_read_ns_ >= pause_ns) fill(), machine.pass_all();
    });
  }

  struct News {
    uint32_t link;
    std::vector<uint64_t> cut_tails;
    bool is_at_end;
  };
  std::vector<News> take_news() {
    Lock held(lock_);
    news_.clear();
    std::vector<News> found;
    for (auto& [id, link] : machine_.links)
      if (std::exchange(link.has_news, false))
        found.push_back({id, std::exchange(link.cut_tails, {}), sockets_.at(id).is_at_end});
    return found;
  }

 private:
  using Lock = std::lock_guard<std::mutex>;
  struct Socket {
    std::shared_ptr<Wire> wire;
    bool is_watched = false, is_at_end = false;
  };
  // A link is not read while this much waits for Python, or for the gateway.
  static constexpr size_t kPassedBytesMax = 1 << 20, kUnsentBytesMax = 4 << 20;

  void fill() {
    for (const epoll_event& event : poller_.wait(0)) {
      auto id = static_cast<uint32_t>(event.data.u64);
      LinkMachine::Link& link = machine_.links.at(id);
      if (std::exchange(link.has_frames, true)) continue;
      link.arrived_ns = monotonic_ns();
      if (Socket& socket = sockets_.at(id); !socket.wire->read(link.input)) socket.is_at_end = link.has_news = true;
    }
  }

  void settle() {
    for (auto& [id, link] : machine_.links) {
      Socket& socket = sockets_.at(id);
      Wire& wire = *socket.wire;
      auto fail = [&](View why) { wire.close(why), socket.is_at_end = link.has_news = true; };
      if (std::exchange(link.is_due, false) && !link.output.empty()) {
        if (!wire.send(std::exchange(link.output, {}))) fail("the gateway reads too slowly");
        link.has_news |= wire.queued() > 0;  // Python sends the rest
      }
      link.is_slow = wire.queued() > kUnsentBytesMax;
      bool is_wanted = !(socket.is_at_end || link.is_stopped || link.is_slow || link.passed_bytes > kPassedBytesMax);
      if (std::exchange(socket.is_watched, is_wanted) != is_wanted) {
        if (!is_wanted)
          poller_.remove(wire.fd());
        else if (!poller_.add(wire.fd(), id))
          fail("the socket cannot be watched");
      }
      if (link.has_news) news_.set();
    }
  }

  std::mutex lock_;
  LinkMachine machine_;
  Poller poller_;
  Signal news_;
  std::map<uint32_t, Socket> sockets_;
  uint64_t loop_read_ns_ = 0;
};

}  // namespace lockstep::loop
