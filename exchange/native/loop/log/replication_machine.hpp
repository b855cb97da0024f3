// The state machine for replication in its steady state: a primary's Append and commit, and a follower's Ack. No I/O.
//
// It runs under a grant from replication/protocol/native_grant.py, and starts from a log that is flushed and, on a
// primary, committed. Anything unexpected ends the grant. After that the machine sends and commits nothing, and only
// its unwritten entries remain to be flushed.
//
// The mutants in chaos/sim/mutants.py edit the text of this file.
#pragma once

#include <algorithm>
#include <span>
#include <utility>

#include "digest.hpp"
#include "log/messages.hpp"

namespace lockstep::loop {

// The limits of one flush. A single entry may be larger.
constexpr size_t kFlushBytesMax = 1 << 20;
constexpr size_t kFlushEntriesMax = 1024;

// A follower holds at most this much that it has not written. A primary's send window keeps it below that.
constexpr size_t kUnwrittenBytesMax = 16 << 20;

// An entry of the log, with its index and the chain digest up to it.
struct LogEntry {
  uint64_t index;
  Digest digest;
  std::string bytes;
};

// The replication state machine of a primary or follower for one grant. Not thread-safe.
class ReplicationMachine {
 public:
  // The role, peers and log position with which the machine starts: `NativeGrant` in native_grant.py.
  struct Grant {
    bool is_primary;
    std::string envelope;  // Every frame starts with these bytes: cluster, generation, epoch and primary.
    std::vector<uint64_t> sync_ids;  // A primary has one for each counted member, and a follower one for its primary.
    uint64_t last_index;
    Digest last_digest;
    uint64_t committed;
  };

  // The replication state of one peer. On a primary, it holds what that follower has acknowledged.
  struct Peer {
    uint64_t sync_id;
    uint64_t match_index;
    Digest match_digest;
    uint64_t echo_ns = 0;
    uint64_t applied_index = 0;
    bool is_heard = false;  // The peer has sent a message since the last `take_progress`.
  };

  // The machine's new entries and present position, for the replica to adopt: `GrantProgress` in native_grant.py.
  struct Progress {
    std::vector<LogEntry> entries;
    uint64_t durable_index;
    uint64_t committed;
    uint64_t primary_committed;  // On a follower, the highest commit index that the primary has sent.
    std::vector<Peer> peers;
    std::string end_reason;
  };

  // An encoded message for one peer.
  struct OutgoingFrame {
    size_t peer;
    std::string bytes;
  };

  // The driver must send these before it lets another thread call the machine.
  std::vector<OutgoingFrame> outbox;

  explicit ReplicationMachine(const Grant& grant)
      : is_primary_(grant.is_primary),
        envelope_(grant.envelope),
        last_index_(grant.last_index),
        durable_index_(grant.last_index),
        committed_(grant.committed),
        last_digest_(grant.last_digest) {
    for (uint64_t sync_id : grant.sync_ids)
      peers_.push_back({.sync_id = sync_id, .match_index = last_index_, .match_digest = last_digest_});
  }

  uint64_t last_index() const { return last_index_; }
  uint64_t committed() const { return committed_; }
  const std::string& end_reason() const { return end_reason_; }
  bool is_active() const { return end_reason_.empty(); }

  // Ends the grant. Only the first reason is kept.
  void end(View reason) {
    if (is_active()) end_reason_ = reason.empty() ? "recalled" : reason;
  }

  // Sets a primary's lease, and the two values that a follower repeats in its Acks.
  void renew(uint64_t lease_until_ns, uint64_t echo_ns, uint64_t applied_index) {
    lease_until_ns_ = lease_until_ns;
    echo_ns_ = echo_ns;
    applied_index_ = applied_index;
  }

  // Only one entry is in flight at a time, and commands that arrive meanwhile share the next one.
  // This call ends the grant if the lease has run out.
  bool may_propose(uint64_t now_ns) {
    if (!is_primary_) return false;
    if (now_ns >= lease_until_ns_) end("no lease");
    return is_active() && committed_ == last_index_;
  }

  // Appends an entry and queues its Append for every peer. `may_propose` must have returned true.
  void propose(View entry) {
    Digest prev_digest = last_digest_;
    append_entry(entry, prev_digest.chained_with(entry));
    for (size_t peer = 0; peer < peers_.size(); ++peer) {
      send(peer, Append{.sync_id = peers_[peer].sync_id,
                        .prev_index = last_index_ - 1,
                        .prev_digest = prev_digest.view(),
                        .entries = {entry},
                        .last_digest = last_digest_.view(),
                        .committed = committed_});
    }
  }

  // Handles a peer's message. Returns false if the replica has to handle it instead.
  bool on_frame(size_t peer, View frame) {
    if (!is_active()) return false;
    if (!frame.starts_with(envelope_)) return refuse("a message of another epoch");
    View body = frame.substr(envelope_.size());
    // The replica handles this message while the grant goes on.
    MessageTag routine_tag = is_primary_ ? kDigestReport : kHeartbeat;
    if (tag_of(body) == routine_tag) return false;
    if (is_primary_) return on_ack(peers_.at(peer), body);
    return on_append(peers_.at(peer), body);
  }

  const std::vector<LogEntry>& unwritten() const { return unwritten_; }

  // The unwritten entries that the next flush takes: at least one, if there is any, and otherwise within `bytes_max`.
  std::span<const LogEntry> next_flush(size_t bytes_max) const {
    bytes_max = std::min(bytes_max, kFlushBytesMax);
    size_t count = 0;
    size_t size = 0;
    while (count < std::min(unwritten_.size(), kFlushEntriesMax)) {
      size += unwritten_[count].bytes.size();
      if (count > 0 && size > bytes_max) break;
      ++count;
    }
    return {unwritten_.data(), count};
  }

  // Hands over the first `count` unwritten entries. The driver then calls `flushed` with the last of them.
  std::vector<LogEntry> begin_write(size_t count = SIZE_MAX) {
    auto end = unwritten_.begin() + static_cast<ptrdiff_t>(std::min(count, unwritten_.size()));
    std::vector<LogEntry> entries(std::make_move_iterator(unwritten_.begin()), std::make_move_iterator(end));
    unwritten_.erase(unwritten_.begin(), end);
    for (const LogEntry& entry : entries) unwritten_bytes_ -= entry.bytes.size();
    return entries;
  }

  void flushed(uint64_t index, const Digest& digest) {
    if (!is_active()) return;
    durable_index_ = index;
    if (is_primary_) {
      advance_commit_index();
    } else {
      send(0, Ack{.sync_id = peers_.at(0).sync_id,
                  .durable_index = index,
                  .durable_digest = digest.view(),
                  .echo_ns = echo_ns_,
                  .applied_index = applied_index_});
    }
  }

  // Returns what has happened since the last call.
  Progress take_progress() {
    Progress progress{.entries = std::exchange(unadopted_, {}),
                      .durable_index = durable_index_,
                      .committed = committed_,
                      .primary_committed = primary_committed_,
                      .peers = peers_,
                      .end_reason = end_reason_};
    for (Peer& peer : peers_) peer.is_heard = false;
    return progress;
  }

 private:
  // This much holds an Ack, or an Append without its entries, so that a frame need not grow field by field.
  static constexpr size_t kMessageFieldsBytes = 80;

  // Ends the grant, and returns the false with which a handler leaves its frame to the replica.
  bool refuse(View reason) {
    end(reason);
    return false;
  }

  void send(size_t peer, const auto& message) {
    OutgoingFrame& frame = outbox.emplace_back(OutgoingFrame{peer, envelope_});
    frame.bytes.reserve(envelope_.size() + kMessageFieldsBytes);
    encode(frame.bytes, message);
  }

  void append_entry(View entry, const Digest& digest) {
    ++last_index_;
    last_digest_ = digest;
    unwritten_.push_back({.index = last_index_, .digest = digest, .bytes = std::string(entry)});
    unadopted_.push_back(unwritten_.back());
    unwritten_bytes_ += entry.size();
  }

  // Rule 1 of replication: an entry commits when the primary and every counted member have flushed it.
  void advance_commit_index() {
    uint64_t flushed_by_all = durable_index_;
    for (const Peer& peer : peers_) flushed_by_all = std::min(flushed_by_all, peer.match_index);
    committed_ = std::max(committed_, flushed_by_all);
  }

  bool on_ack(Peer& follower, View body) {
    std::optional<Ack> ack = decode_ack(body);
    if (!ack || ack->sync_id != follower.sync_id) return refuse("a follower's message");
    // The answer to a heartbeat may name an earlier entry, which changes nothing.
    if (ack->durable_index >= follower.match_index) {
      // Only one entry is in flight, so an Ack either repeats the follower's position or names the last entry.
      Digest expected_digest = ack->durable_index == follower.match_index ? follower.match_digest : last_digest_;
      if (ack->durable_index > last_index_ || ack->durable_digest != expected_digest.view())
        return refuse("a follower's log differs");
      follower.match_index = ack->durable_index;
      follower.match_digest = expected_digest;
    }
    follower.echo_ns = std::max(follower.echo_ns, ack->echo_ns);
    follower.applied_index = ack->applied_index;
    follower.is_heard = true;
    advance_commit_index();
    return true;
  }

  bool on_append(Peer& primary, View body) {
    std::optional<Append> message = decode_append(body);
    if (!message || message->sync_id != primary.sync_id) return refuse("the primary's message");
    if (message->prev_index != last_index_ || message->prev_digest != last_digest_.view())
      return refuse("a gap in the log");
    const std::vector<View>& entries = message->entries;
    if (unwritten_bytes_ + body.size() > kUnwrittenBytesMax) return refuse("large batches");

    // The whole chain is verified before any entry is appended.
    std::vector<Digest> digests{last_digest_};
    for (View entry : entries) digests.push_back(digests.back().chained_with(entry));
    if (digests.back().view() != message->last_digest) return refuse("a damaged append");

    for (size_t i = 0; i < entries.size(); ++i) append_entry(entries[i], digests[i + 1]);
    committed_ = std::max(committed_, std::min(message->committed, last_index_));
    primary_committed_ = std::max(primary_committed_, message->committed);
    primary.is_heard = true;
    return true;
  }

  bool is_primary_;
  std::string envelope_;
  std::string end_reason_;  // Empty while the grant lasts.
  std::vector<Peer> peers_;

  uint64_t last_index_;
  uint64_t durable_index_;
  uint64_t committed_;
  uint64_t primary_committed_ = 0;
  Digest last_digest_;

  uint64_t lease_until_ns_ = 0;
  uint64_t echo_ns_ = 0;
  uint64_t applied_index_ = 0;

  std::vector<LogEntry> unwritten_;  // The driver has yet to take these for the write-ahead log.
  // The replica has yet to take these. Only then can the write-ahead log be reused, so its size bounds them.
  std::vector<LogEntry> unadopted_;
  size_t unwritten_bytes_ = 0;
};

}  // namespace lockstep::loop
