// The state machine that turns event batches into MoldUDP64 packets of ITCH messages. No I/O.
#pragma once

#include "events/event_frames.hpp"
#include "scan/itch.hpp"

namespace lockstep::loop {

// Encodes the order flow of an ITCH session ahead of `ItchFeed` in exchange/services/itch/feed.py, with books of its
// own. That one gets the same batches later, and keeps the messages for recovery.
//
// At a batch with a control event, such as a change of phase, the machine pauses. It only follows the books then, and
// Python sends the messages until it calls `resume`. It starts paused. Not thread-safe.
class ItchMachine {
 public:
  // What stays the same for a session.
  struct Settings {
    std::string session;
    std::string control_kinds;  // A flag for each kind of event.
    int encoder_options;
    size_t payload_bytes_max;
  };

  scan::OrderQueues queues;

  explicit ItchMachine(Settings settings) : settings_(std::move(settings)) {}

  bool is_paused() const { return is_paused_; }
  // The number of the next message that is sent, unless the machine is paused.
  uint64_t next_sequence() const { return next_sequence_; }

  // `symbols` is the encoder's table of the instruments on the feed.
  void resume(uint64_t next_sequence, View symbols) {
    next_sequence_ = next_sequence;
    symbols_ = symbols;
    is_paused_ = false;
  }

  // Returns false if the batch's messages are left to Python.
  bool on_batch(View batch) {
    bool is_well_formed = queues.apply(batch);
    if (!is_well_formed || has_control_event(batch)) is_paused_ = true;
    if (is_paused_) return false;
    scan::ItchEncoder encoder(symbols_, settings_.encoder_options);
    encoder.out = std::move(blocks_);
    for (const scan::BookChange& change : queues.changes) encoder.put(change);
    blocks_ = std::move(encoder.out);
    return true;
  }

  // Numbers the messages that are encoded, and calls `send(packet)` for as few packets as hold them.
  void flush(auto&& send) {
    View rest = blocks_;
    while (!rest.empty()) {
      size_t size = 0;
      uint16_t count = 0;
      while (size < rest.size()) {
        size_t block_size = 2 + size_t{__builtin_bswap16(load<uint16_t>(rest.data() + size))};
        if (count > 0 && size + block_size > settings_.payload_bytes_max) break;
        size += block_size;
        ++count;
      }
      packet_ = settings_.session;
      append(packet_, __builtin_bswap64(next_sequence_), __builtin_bswap16(count));
      packet_ += rest.substr(0, size);
      send(View(packet_));
      next_sequence_ += count;
      rest.remove_prefix(size);
    }
    blocks_.clear();
  }

 private:
  bool has_control_event(View batch) const {
    auto is_ordinary = [&](const Record& record) {
      return !settings_.control_kinds.at(static_cast<size_t>(record.kind));
    };
    return !Batch(batch).each(is_ordinary);
  }

  Settings settings_;
  std::string symbols_;
  std::string blocks_;  // Encoded messages that are not sent yet, each after its length.
  std::string packet_;
  uint64_t next_sequence_ = 0;
  bool is_paused_ = true;
};

}  // namespace lockstep::loop
