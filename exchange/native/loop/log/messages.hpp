// The replication messages Append and Ack, and their encoding. replication/protocol/messages.py defines both.
//
// The body of a message is a MessagePack array of its tag and its fields.
#pragma once

#include <optional>
#include <vector>

#include "log/msgpack.hpp"

namespace lockstep::loop {

// The tags of the replication messages that the loop recognises.
enum MessageTag : uint8_t { kAppend = 6, kHeartbeat = 7, kAck = 8, kDigestReport = 9, kHealth = 16 };

// The primary's message that carries log entries to a follower.
struct Append {
  static constexpr size_t kArrayLength = 7;

  uint64_t sync_id;
  uint64_t prev_index;
  View prev_digest;
  std::vector<View> entries;
  View last_digest;
  uint64_t committed;
};

// A follower's acknowledgement that its log is flushed up to an entry.
struct Ack {
  static constexpr size_t kArrayLength = 6;

  uint64_t sync_id;
  uint64_t durable_index;
  View durable_digest;
  uint64_t echo_ns;
  uint64_t applied_index;
};

// Returns 0 for a body that has no tag.
inline uint64_t tag_of(View body) {
  msgpack::Reader reader(body);
  if (reader.array() == 0) return 0;
  return reader.number();
}

inline void encode(std::string& out, const Append& message) {
  msgpack::Writer writer(out);
  writer.array(Append::kArrayLength);
  writer.number(kAppend);
  writer.number(message.sync_id);
  writer.number(message.prev_index);
  writer.bytes(message.prev_digest);
  writer.array(message.entries.size());
  for (View entry : message.entries) writer.bytes(entry);
  writer.bytes(message.last_digest);
  writer.number(message.committed);
}

inline void encode(std::string& out, const Ack& message) {
  msgpack::Writer writer(out);
  writer.array(Ack::kArrayLength);
  writer.number(kAck);
  writer.number(message.sync_id);
  writer.number(message.durable_index);
  writer.bytes(message.durable_digest);
  writer.number(message.echo_ns);
  writer.number(message.applied_index);
}

// The result has views into `body`.
inline std::optional<Append> decode_append(View body) {
  msgpack::Reader reader(body);
  if (reader.array() != Append::kArrayLength) return std::nullopt;
  if (reader.number() != kAppend) return std::nullopt;
  Append message;
  message.sync_id = reader.number();
  message.prev_index = reader.number();
  message.prev_digest = reader.bytes();
  size_t entry_count = reader.array();
  for (size_t i = 0; i < entry_count; ++i) message.entries.push_back(reader.bytes());
  message.last_digest = reader.bytes();
  message.committed = reader.number();
  if (!reader.is_done()) return std::nullopt;
  return message;
}

// The result has a view into `body`.
inline std::optional<Ack> decode_ack(View body) {
  msgpack::Reader reader(body);
  if (reader.array() != Ack::kArrayLength) return std::nullopt;
  if (reader.number() != kAck) return std::nullopt;
  Ack message;
  message.sync_id = reader.number();
  message.durable_index = reader.number();
  message.durable_digest = reader.bytes();
  message.echo_ns = reader.number();
  message.applied_index = reader.number();
  if (!reader.is_done()) return std::nullopt;
  return message;
}

}  // namespace lockstep::loop
