// Replication in its steady state, without I/O: a primary's Append and commit, a follower's Ack.
//
// It runs under a grant of replication/protocol/grant.py, from a log that is flushed and, on a
// primary, committed. Whatever it does not expect ends the grant. From then on it sends and commits
// nothing, and only its entries remain to be flushed.
#pragma once

#include <algorithm>
#include <utility>

#include "log/messages.hpp"

namespace lockstep::loop {

// The most that one flush takes. With each entry's overhead, it fits a lap of the write-ahead log.
constexpr size_t kWriteBytes = 128 << 10, kWriteEntries = 1024;

// The most that waits for the replica to adopt it.
constexpr size_t kUnadoptedBytes = 16 << 20, kUnadoptedEntries = 1 << 16;

struct Entry {
  uint64_t index;
  Digest digest;
  std::string bytes;
};

class LogMachine {
 public:
  struct Grant {
    bool leads;
    std::string envelope;  // a frame up to its body: cluster, generation, epoch and primary
    std::vector<uint64_t> sync_ids;  // of each counted member; on a follower, of the primary
    uint64_t last_index;
    Digest last_digest;
    uint64_t committed;
  };
  struct Peer {
    uint64_t sync_id, match;
    Digest digest;
    uint64_t echo_ns = 0, applied_index = 0;
    bool is_heard = false;
  };
  struct Progress {
    std::vector<Entry> entries;
    uint64_t durable_index, committed, committed_told;
    std::vector<Peer> peers;
    std::string ended;
  };
  struct Frame {
    size_t peer;
    std::string bytes;
  };

  // The driver sends these before it lets anybody else call the machine.
  std::vector<Frame> outbox;

  explicit LogMachine(const Grant& grant)
      : leads_(grant.leads),
        envelope_(grant.envelope),
        last_index_(grant.last_index),
        durable_index_(grant.last_index),
        committed_(grant.committed),
        last_digest_(grant.last_digest) {
    for (uint64_t sync_id : grant.sync_ids) peers_.push_back({sync_id, last_index_, last_digest_});
  }

  uint64_t last_index() const { return last_index_; }
  uint64_t committed() const { return committed_; }
  const std::string& ended() const { return ended_; }
  bool is_on() const { return ended_.empty(); }

  // The first reason counts.
  void end(View why) {
    if (is_on()) ended_ = why.empty() ? "recalled" : why;
  }

  // The lease of a primary, and what a follower's acknowledgements repeat.
  void renew(uint64_t lease_until_ns, uint64_t echo_ns, uint64_t applied_index) {
    lease_until_ns_ = lease_until_ns, echo_ns_ = echo_ns, applied_index_ = applied_index;
  }

  // One entry is in flight at a time. Whatever arrives meanwhile shares the next one.
  bool may_propose(uint64_t now_ns) {
    if (leads_ && now_ns >= lease_until_ns_) end("no lease");
    return leads_ && has_room() && committed_ == last_index_;
  }

  // After `may_propose`.
  void propose(View entry) {
    Digest before = last_digest_;
    push(entry, before.then(entry));
    for (size_t at = 0; at < peers_.size(); ++at)
      send(at, Append{peers_[at].sync_id, last_index_ - 1, before.view(), {entry}, last_digest_.view(), committed_});
  }

  // False if the frame is for the replica.
  bool on_frame(size_t peer, View frame) {
    if (!is_on()) return false;
    if (!frame.starts_with(envelope_)) return refuse("a message of another epoch");
    View body = frame.substr(envelope_.size());
    if (tag_of(body) == (leads_ ? kDigestReport : kHeartbeat)) return false;
    return leads_ ? on_ack(peers_.at(peer), body) : on_append(peers_.at(peer), body);
  }

  const std::vector<Entry>& unwritten() const { return unwritten_; }

  // The entries to flush next; `flushed` follows with the last of them.
  std::vector<Entry> begin_write() {
    unwritten_bytes_ = 0;
    return std::exchange(unwritten_, {});
  }

  void flushed(uint64_t index, const Digest& digest) {
    if (!is_on()) return;
    durable_index_ = index;
    if (leads_)
      advance();
    else
      send(0, Ack{peers_.at(0).sync_id, index, digest.view(), echo_ns_, applied_index_});
  }

  // What has happened since the last call.
  Progress take() {
    Progress made{std::exchange(unadopted_, {}), durable_index_, committed_, committed_told_, peers_, ended_};
    for (Peer& peer : peers_) peer.is_heard = false;
    unadopted_bytes_ = 0;
    return made;
  }

 private:
  bool refuse(View why) { return end(why), false; }

  bool has_room() {
    if (unadopted_bytes_ >= kUnadoptedBytes || unadopted_.size() >= kUnadoptedEntries) end("the replica lags");
    return is_on();
  }

  void send(size_t peer, const auto& body) { encode(outbox.emplace_back(Frame{peer, envelope_}).bytes, body); }

  void push(View entry, const Digest& digest) {
    last_digest_ = digest;
    unwritten_.push_back({++last_index_, digest, std::string(entry)});
    unadopted_.push_back(unwritten_.back());
    unwritten_bytes_ += entry.size(), unadopted_bytes_ += entry.size();
  }

  // Rule 1.
  void advance() {
    uint64_t ready = durable_index_;
    for (const Peer& peer : peers_) ready = std::min(ready, peer.match);
    committed_ = std::max(committed_, ready);
  }

  bool on_ack(Peer& peer, View body) {
    std::optional<Ack> ack = decode_ack(body);
    if (!ack || ack->sync_id != peer.sync_id) return refuse("a follower's message");
    if (ack->durable_index >= peer.match) {  // the answer to a heartbeat may name an earlier entry
      Digest digest = ack->durable_index == peer.match ? peer.digest : last_digest_;  // one entry is in flight
      if (ack->durable_index > last_index_ || ack->durable_digest != digest.view())
        return refuse("a follower's log differs");
      peer.match = ack->durable_index, peer.digest = digest;
    }
    peer.echo_ns = std::max(peer.echo_ns, ack->echo_ns);
    peer.applied_index = ack->applied_index;
    peer.is_heard = true;
    advance();
    return true;
  }

  bool on_append(Peer& primary, View body) {
    std::optional<Append> m = decode_append(body);
    if (!m || m->sync_id != primary.sync_id) return refuse("the primary's message");
    if (m->prev_index != last_index_ || m->prev_digest != last_digest_.view()) return refuse("a gap in the log");
    if (unwritten_bytes_ + body.size() > kWriteBytes || unwritten_.size() + m->entries.size() > kWriteEntries)
      return refuse("large batches");
    std::vector<Digest> digests{last_digest_};
    for (View entry : m->entries) digests.push_back(digests.back().then(entry));
    if (digests.back().view() != m->last_digest) return refuse("a damaged append");
    if (!has_room()) return false;
    for (size_t at = 0; at < m->entries.size(); ++at) push(m->entries[at], digests[at + 1]);
    committed_ = std::max(committed_, std::min(m->committed, last_index_));
    committed_told_ = std::max(committed_told_, m->committed);
    primary.is_heard = true;
    return true;
  }

  bool leads_;
  std::string envelope_, ended_;
  std::vector<Peer> peers_;
  uint64_t last_index_, durable_index_, committed_, committed_told_ = 0;
  Digest last_digest_;
  uint64_t lease_until_ns_ = 0, echo_ns_ = 0, applied_index_ = 0;
  std::vector<Entry> unwritten_, unadopted_;
  size_t unwritten_bytes_ = 0, unadopted_bytes_ = 0;
};

}  // namespace lockstep::loop
