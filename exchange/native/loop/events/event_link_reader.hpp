// A service's side of an event link.
#pragma once

#include "events/event_frames.hpp"
#include "io/wire.hpp"

namespace lockstep::loop {

// Reads the batches of an event link from its wire. One thread at a time may call it.
class EventLinkReader {
 public:
  // `unread` is what has arrived behind the greeting.
  EventLinkReader(std::shared_ptr<Wire> wire, View unread, uint64_t after_seq)
      : wire_(std::move(wire)), parser_(after_seq) {
    parser_.input = unread;
  }

  int fd() { return wire_->fd(); }
  uint64_t seq() const { return parser_.seq(); }
  // Empty while more batches can arrive.
  const std::string& end_reason() const { return end_reason_; }

  // Calls `take(batch)` for what has arrived, without blocking. Returns false if it has left some for the next call.
  bool read(auto&& take) {
    for (size_t read_bytes = 0; end_reason_.empty();) {
      size_t size_before = parser_.input.size();
      bool is_open = wire_->read(parser_.input);
      size_t new_bytes = parser_.input.size() - size_before;
      end_reason_ = parser_.consume(take);
      if (!is_open && end_reason_.empty()) end_reason_ = "the node has closed it";
      if (new_bytes < kFullReadBytes) break;
      read_bytes += new_bytes;
      if (read_bytes >= kPageBytesMax) return false;
    }
    return true;
  }

 private:
  // A shorter read has emptied the socket. This is half of what a wire reads at once, since TLS holds some back.
  static constexpr size_t kFullReadBytes = 32 << 10;
  static constexpr size_t kPageBytesMax = 1 << 20;

  std::shared_ptr<Wire> wire_;
  EventFrameParser parser_;
  std::string end_reason_;
};

}  // namespace lockstep::loop
