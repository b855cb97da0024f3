// The sockets of the OUCH sessions that are lent to the loop.
#pragma once

#include <memory>
#include <unordered_map>
#include <vector>

#include "io/wire.hpp"

namespace lockstep::loop {

// Borrows the wires of OUCH sessions, watches them for input, and sends what a full socket did not take at once.
// The loop's lock guards it.
class SessionSockets {
 public:
  // `inputs` reports a readable socket by its session's id.
  explicit SessionSockets(Poller& inputs) : inputs_(inputs) {}

  // Readable while `flush_writable` has something to do.
  int writable_fd() const { return writable_.fd(); }

  // Returns false if the wire cannot be borrowed.
  bool add(uint32_t session_id, std::shared_ptr<Wire> wire) {
    if (sockets_.contains(session_id)) throw std::logic_error("the session is lent already");
    if (!wire->try_lend()) return false;
    if (!inputs_.add(wire->fd(), session_id)) {
      wire->give_back();
      return false;
    }
    sockets_[session_id].wire = std::move(wire);
    return true;
  }

  void remove(uint32_t session_id) {
    Socket socket = sockets_.extract(session_id).mapped();
    inputs_.remove(socket.wire->fd());
    if (socket.is_full) writable_.remove(socket.wire->fd());
    std::erase(paused_ids_, session_id);
    socket.wire->give_back();
  }

  // Appends what has arrived. Returns false if nothing more will.
  bool read(uint32_t session_id, std::string& input) { return sockets_.at(session_id).wire->read(input); }

  // Stops watching a socket for input, which then waits in the kernel and slows the client down.
  void pause(uint32_t session_id) {
    inputs_.remove(sockets_.at(session_id).wire->fd());
    paused_ids_.push_back(session_id);
  }

  // Watches those paused sockets again for which `takes_input(session_id)` is true. If the kernel has no room for one,
  // the next call tries again.
  void resume_if(auto&& takes_input) {
    std::erase_if(paused_ids_, [&](uint32_t session_id) {
      return takes_input(session_id) && inputs_.add(sockets_.at(session_id).wire->fd(), session_id);
    });
  }

  // Sends or queues packets, and returns the number of bytes that the kernel has not taken.
  size_t send(uint32_t session_id, View packets) {
    Socket& socket = sockets_.at(session_id);
    bool is_accepted = socket.wire->send(packets);
    if (!is_accepted) socket.wire->close("the client reads too slowly");
    size_t unsent_bytes = socket.wire->queued_bytes();
    if (unsent_bytes > 0 && !socket.is_full) {
      socket.is_full = writable_.add(socket.wire->fd(), session_id, EPOLLOUT);
      if (!socket.is_full) socket.wire->close("the socket cannot be watched");
    }
    return unsent_bytes;
  }

  // Sends more to each full socket that has room again.
  void flush_writable() {
    for (const epoll_event& event : writable_.wait(0)) {
      Socket& socket = sockets_.at(static_cast<uint32_t>(event.data.u64));
      socket.wire->flush();
      socket.is_full = socket.wire->queued_bytes() > 0;
      if (!socket.is_full) writable_.remove(socket.wire->fd());
    }
  }

 private:
  // A session's connection, and whether `writable_` watches it.
  struct Socket {
    std::shared_ptr<Wire> wire;
    bool is_full = false;
  };

  Poller& inputs_;
  Poller writable_;
  std::unordered_map<uint32_t, Socket> sockets_;  // By session id.
  std::vector<uint32_t> paused_ids_;
};

}  // namespace lockstep::loop
