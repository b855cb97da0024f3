// The node's side of its event links.
#pragma once

#include <map>
#include <ranges>

#include "events/event_frames.hpp"
#include "io/wire.hpp"

namespace lockstep::loop {

// Sends every committed event batch to all event links, once and in log order. Thread-safe; no call blocks.
//
// Under a primary's grant the loop publishes, and otherwise Python. Both offer every batch, and the first one counts.
// Python keeps reading the wires, and sends what the kernel has not taken.
class EventLinks {
 public:
  EventLinks(uint64_t published_index, uint64_t published_seq)
      : published_index_(published_index), published_seq_(published_seq) {}

  // Returns the event after which the link starts.
  uint64_t add(uint32_t link_id, std::shared_ptr<Wire> wire) {
    Lock lock(mutex_);
    wires_[link_id] = std::move(wire);
    return published_seq_;
  }

  void remove(uint32_t link_id) {
    Lock lock(mutex_);
    wires_.erase(link_id);
  }

  // Publishes those of some consecutive batches that are new. Returns false if an earlier one is still missing.
  bool publish(std::ranges::random_access_range auto&& batches) {
    if (std::ranges::empty(batches)) return true;
    Lock lock(mutex_);
    uint64_t first_index = log_index_of(batches[0]);
    if (first_index > published_index_ + 1) return false;
    frames_.clear();
    for (View batch : batches | std::views::drop(static_cast<ptrdiff_t>(published_index_ + 1 - first_index))) {
      published_index_ = log_index_of(batch);
      if (event_count_of(batch) == 0) continue;
      published_seq_ = last_seq_of(batch);
      if (wires_.empty()) continue;
      if (frames_.size() + batch.size() > kSendBytes) send_frames();
      if (batch.size() < kEventLinkBytesMax)
        append_event_frame(frames_, batch);
      else
        close_all("a very large batch");
    }
    send_frames();
    return true;
  }

 private:
  using Lock = std::lock_guard<std::mutex>;

  // Batches share a send up to this size.
  static constexpr size_t kSendBytes = 256 << 10;

  void send_frames() {
    if (frames_.empty()) return;
    for (auto& [link_id, wire] : wires_) {
      bool has_room = wire->queued_bytes() + frames_.size() <= kEventLinkBytesMax;
      if (!has_room || !wire->send(frames_)) wire->close("the service reads its events too slowly");
    }
    frames_.clear();
  }

  void close_all(View reason) {
    for (auto& [link_id, wire] : wires_) wire->close(reason);
  }

  std::mutex mutex_;
  std::map<uint32_t, std::shared_ptr<Wire>> wires_;  // By link id.
  std::string frames_;
  uint64_t published_index_;
  uint64_t published_seq_;
};

}  // namespace lockstep::loop
