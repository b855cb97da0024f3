// The frames of the write-ahead log, and their offsets in its file. No I/O.
//
// storage/wal_format.py defines the file, and storage/journal.py the body of a frame. The file's two halves are used
// in turn, and one pass over a half is a lap. A durable mark, which Python calls a note, follows the last frame and
// says how many frames of the lap are flushed.
//
// A half consists of stripes, as storage/wal_stripes.py describes. A lap ends with the first one if the next lap is
// free. Otherwise it goes on in the others, so that the loop does not wait for a late checkpoint.
#pragma once

#include "log/record_encoder.hpp"

namespace lockstep::loop {

// Turns log entries into writes to the write-ahead log's file, and tracks where the log ends.
class WalFramer {
 public:
  // The end of the write-ahead log: its lap, and how much of that is used.
  struct Position {
    uint64_t lap;
    uint64_t frame_count;
    uint64_t end_offset;  // This counts from the start of the lap's half.
    uint64_t entry_count;
  };

  // Bytes for the driver to write into a lap's half.
  struct FileWrite {
    uint64_t lap;
    size_t offset_in_half;
    std::string bytes;

    // Calls `write` with the offset in the file and the bytes of each part that lies in one stripe.
    void for_each_part(auto&& write) const {
      size_t at = offset_in_half;
      View rest = bytes;
      while (!rest.empty()) {
        size_t stripe_start = (at / kStripeBytes * 2 + lap % 2) * kStripeBytes;
        View part = rest.substr(0, kStripeBytes - at % kStripeBytes);
        write(stripe_start + at % kStripeBytes, part);
        at += part.size();
        rest.remove_prefix(part.size());
      }
    }
  };

  // One encoded frame, and the state of the log after it. Once it is flushed, the journal adopts its records.
  struct Frame {
    FileWrite write;
    size_t records_start;  // In the bytes of the write.
    Position position;
    Digest digest;
    uint64_t committed;

    void for_each_record(auto&& take) const {
      View rest = View(write.bytes).substr(records_start);
      rest.remove_suffix(kSealBytes + kMarkBytes);
      while (!rest.empty()) {
        uint32_t size;
        std::memcpy(&size, rest.data() + kRecordLengthAt, sizeof size);
        take(rest.substr(kRecordHeadBytes, size));
        rest.remove_prefix(kRecordHeadBytes + size);
      }
    }
  };

  WalFramer(Position position, View salt, LogRecordEncoder encoder)
      : position_(position), last_free_lap_(position.lap), salt_(salt), encoder_(std::move(encoder)) {}

  bool is_key_used_up() const { return encoder_.is_key_used_up(); }

  // So many bytes of entries fit an empty lap of the present file, however many entries a flush has.
  size_t frame_bytes_max() const { return stripes_ * kStripeBytes - kLapHeadBytes - frame_bytes(0, kFlushEntriesMax); }

  // Whether a frame of these entries belongs in the present lap. If not, it needs the next one.
  bool fits(std::span<const LogEntry> entries) const {
    bool may_end_lap = position_.frame_count > 0 && position_.lap < last_free_lap_;
    size_t end_offset = position_.end_offset + frame_bytes(entries);
    return holds(may_end_lap ? 1 : stripes_, end_offset, position_.entry_count + entries.size());
  }

  // Allows this lap and the later ones to use so many stripes of their half.
  void extend(size_t stripes) { stripes_ = std::max(stripes_, stripes); }

  // Allows `lap` to begin, because everything that it will overwrite is checkpointed to LMDB.
  void free_lap(uint64_t lap) { last_free_lap_ = std::max(last_free_lap_, lap); }

  // Returns false if the next lap is not free yet, or if this one is empty: the next would then overwrite the last
  // durable frames, and a torn write there would look like damage.
  bool try_begin_lap() {
    if (position_.lap >= last_free_lap_ || position_.frame_count == 0) return false;
    position_ = {.lap = position_.lap + 1, .frame_count = 0, .end_offset = kLapHeadBytes, .entry_count = 0};
    return true;
  }

  // Encodes the next frame. The entries must fit, and the driver must flush the frame before it asks for another.
  Frame next_frame(const std::vector<LogEntry>& entries, uint64_t committed) {
    FileWrite write{.lap = position_.lap, .offset_in_half = position_.end_offset, .bytes = {}};
    std::string& out = write.bytes;
    out.reserve(kLapHeadBytes + frame_bytes(entries) + kSaltBytes);
    // The head of a lap goes out in one write with its first frame, since both begin in the same sector.
    if (position_.frame_count == 0) {
      write.offset_in_half = 0;
      append_lap_head(out);
    }

    size_t frame_start = out.size();
    ++position_.frame_count;
    append(out, /*crc*/ uint32_t{0}, /*length*/ uint32_t{0}, position_.lap, position_.frame_count, committed);
    size_t records_start = out.size();
    for (const LogEntry& entry : entries) {
      append(out, entry.index, static_cast<uint32_t>(encoder_.overhead() + entry.bytes.size()));
      encoder_.encode(entry, out);
    }
    auto body_size = static_cast<uint32_t>(out.size() - frame_start - kFrameHeadBytes);
    append_seal(out, body_size);
    uint32_t length = body_size + uint32_t{kSealBytes};
    std::memcpy(out.data() + frame_start + kFrameLengthAt, &length, sizeof length);
    store_crc(out, frame_start);
    position_.end_offset += out.size() - frame_start;
    position_.entry_count += entries.size();

    // This frame is not flushed yet, so the mark behind it counts only the earlier ones.
    append_mark(out, position_.frame_count - 1, salt_);
    is_last_frame_marked_ = false;
    return {.write = std::move(write),
            .records_start = records_start,
            .position = position_,
            .digest = entries.back().digest,
            .committed = committed};
  }

  bool needs_durable_mark() const { return position_.frame_count > 0 && !is_last_frame_marked_; }

  // Returns the write that marks the last frame as durable, so that recovery does not take damage to that frame for a
  // torn write.
  FileWrite mark_durable() {
    is_last_frame_marked_ = true;
    FileWrite write{.lap = position_.lap, .offset_in_half = position_.end_offset, .bytes = {}};
    append_mark(write.bytes, position_.frame_count, salt_);
    return write;
  }

 private:
  static constexpr size_t kStripeBytes = 512 << 10;
  static constexpr size_t kStripeEntries = 1024;
  static constexpr size_t kLapHeadBytes = 64;
  static constexpr size_t kFrameHeadBytes = 24;
  static constexpr size_t kFrameLengthAt = 4;
  static constexpr size_t kCommitIndexBytes = 8;  // A frame's body starts with the commit index.
  static constexpr size_t kRecordHeadBytes = 12;  // The log index and the record's length.
  static constexpr size_t kRecordLengthAt = 8;
  static constexpr size_t kSealBytes = 24;
  static constexpr size_t kSaltBytes = 8;
  static constexpr size_t kMarkBytes = 24;
  static constexpr uint32_t kMarkMagic = 0x4C57414C;

  static bool holds(size_t stripes, size_t end_offset, size_t entry_count) {
    return end_offset <= stripes * kStripeBytes && entry_count <= stripes * kStripeEntries;
  }

  // The size of a frame and the mark behind it.
  size_t frame_bytes(size_t entry_bytes, size_t entry_count) const {
    size_t record_bytes = entry_bytes + entry_count * (kRecordHeadBytes + encoder_.overhead());
    return kFrameHeadBytes + kCommitIndexBytes + record_bytes + kSealBytes + kMarkBytes;
  }

  size_t frame_bytes(std::span<const LogEntry> entries) const {
    size_t entry_bytes = 0;
    for (const LogEntry& entry : entries) entry_bytes += entry.bytes.size();
    return frame_bytes(entry_bytes, entries.size());
  }

  void append_padded_salt(std::string& out) const {
    out += salt_;
    out.append(kSaltBytes - salt_.size(), '\0');
  }

  // `out` must be empty.
  void append_lap_head(std::string& out) const {
    append_mark(out, 0, "");
    append_padded_salt(out);
    append_mark(out, 0, salt_);
    out.resize(kLapHeadBytes);
  }

  // A seal ends a frame with the secret salt, so that a client cannot craft an order that parses as a frame.
  // It has the form of a record with index 0, which releases without seals skip.
  void append_seal(std::string& out, uint32_t body_size) const {
    append(out, /*index*/ uint64_t{0}, uint32_t{kSealBytes - kRecordHeadBytes});
    append_padded_salt(out);
    append(out, body_size);
  }

  // The checksum covers the salt, which stands in its place until it is computed.
  void append_mark(std::string& out, uint64_t durable_frames, View salt) const {
    size_t mark_start = out.size();
    out += salt;
    append(out, kMarkMagic, position_.lap, durable_frames);
    uint32_t crc = crc_of(View(out).substr(mark_start));
    out.resize(mark_start);
    append(out, crc, kMarkMagic, position_.lap, durable_frames);
  }

  Position position_;
  uint64_t last_free_lap_;
  size_t stripes_ = 1;  // Of each half.
  std::string salt_;
  LogRecordEncoder encoder_;
  bool is_last_frame_marked_ = false;
};

}  // namespace lockstep::loop
