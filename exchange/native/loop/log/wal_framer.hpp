// The frames of the write-ahead log, and their offsets in its file. No I/O.
//
// storage/wal.py defines the file, and storage/journal.py the body of a frame. The file's two halves are used in
// turn, and one pass over a half is a lap. A durable mark, which wal.py calls a note, follows the last frame and says
// how many frames of the lap are flushed.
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

  // Bytes for the driver to write at an offset of the file.
  struct FileWrite {
    size_t offset;
    std::string bytes;
  };

  // Records of one lap and the state of the log after them, for the journal to adopt: `Written` in journal.py.
  struct WrittenRecords {
    Position position;
    std::vector<std::string> records;
    Digest digest;
    uint64_t committed;
  };

  // One encoded frame: what to write, and what the journal gets once that is flushed.
  struct Frame {
    FileWrite write;
    WrittenRecords written;
  };

  WalFramer(Position position, View salt, LogRecordEncoder encoder)
      : position_(position), last_free_lap_(position.lap), salt_(salt), encoder_(std::move(encoder)) {}

  bool is_key_used_up() const { return encoder_.is_key_used_up(); }

  // Whether a frame of these entries fits the rest of the lap.
  bool fits(const std::vector<LogEntry>& entries) const {
    size_t size = kFrameHeadBytes + kCommitIndexBytes + kSealBytes + kMarkBytes;
    for (const LogEntry& entry : entries) size += kRecordHeadBytes + encoder_.overhead() + entry.bytes.size();
    return position_.end_offset + size <= kHalfBytes && position_.entry_count + entries.size() <= kFlushEntriesMax;
  }

  // Allows `lap` to begin, because everything that it will overwrite is checkpointed to LMDB.
  void free_lap(uint64_t lap) { last_free_lap_ = std::max(last_free_lap_, lap); }

  // Returns false if the next lap is not free yet.
  bool try_begin_lap() {
    if (position_.lap >= last_free_lap_) return false;
    position_ = {.lap = position_.lap + 1, .frame_count = 0, .end_offset = kLapHeadBytes, .entry_count = 0};
    return true;
  }

  // Encodes the next frame. The entries must fit, and the driver must flush the frame before it asks for another.
  Frame next_frame(const std::vector<LogEntry>& entries, uint64_t committed) {
    FileWrite write{.offset = lap_offset() + position_.end_offset, .bytes = {}};
    // The head of a lap goes out in one write with its first frame, since both begin in the same sector.
    if (position_.frame_count == 0) write = {.offset = lap_offset(), .bytes = lap_head()};
    std::string& out = write.bytes;

    size_t frame_start = out.size();
    ++position_.frame_count;
    append(out, /*crc*/ uint32_t{0}, /*length*/ uint32_t{0}, position_.lap, position_.frame_count, committed);
    std::vector<std::string> records;
    for (const LogEntry& entry : entries) {
      const std::string& record = records.emplace_back(encoder_.encode(entry));
      append(out, entry.index, static_cast<uint32_t>(record.size()));
      out += record;
    }
    auto body_size = static_cast<uint32_t>(out.size() - frame_start - kFrameHeadBytes);
    append_seal(out, body_size);
    uint32_t length = body_size + uint32_t{kSealBytes};
    std::memcpy(out.data() + frame_start + kFrameLengthAt, &length, sizeof length);
    store_crc(out, frame_start);
    position_.end_offset += out.size() - frame_start;
    position_.entry_count += entries.size();

    // This frame is not flushed yet, so the mark behind it counts only the earlier ones.
    out += encode_mark(position_.frame_count - 1, salt_);
    is_last_frame_marked_ = false;
    return {.write = std::move(write),
            .written = {.position = position_,
                        .records = std::move(records),
                        .digest = entries.back().digest,
                        .committed = committed}};
  }

  bool needs_durable_mark() const { return position_.frame_count > 0 && !is_last_frame_marked_; }

  // Returns the write that marks the last frame as durable, so that recovery does not take damage to that frame for a
  // torn write.
  FileWrite mark_durable() {
    is_last_frame_marked_ = true;
    return {.offset = lap_offset() + position_.end_offset, .bytes = encode_mark(position_.frame_count, salt_)};
  }

 private:
  static constexpr size_t kHalfBytes = 512 << 10;
  static constexpr size_t kLapHeadBytes = 64;
  static constexpr size_t kFrameHeadBytes = 24;
  static constexpr size_t kFrameLengthAt = 4;
  static constexpr size_t kCommitIndexBytes = 8;  // A frame's body starts with the commit index.
  static constexpr size_t kRecordHeadBytes = 12;  // The log index and the record's length.
  static constexpr size_t kSealBytes = 24;
  static constexpr size_t kSaltBytes = 8;
  static constexpr size_t kMarkBytes = 24;
  static constexpr uint32_t kMarkMagic = 0x4C57414C;

  size_t lap_offset() const { return position_.lap % 2 * kHalfBytes; }
  std::string padded_salt() const { return (salt_ + std::string(kSaltBytes, '\0')).substr(0, kSaltBytes); }

  std::string lap_head() const {
    std::string head = encode_mark(0, "") + padded_salt() + encode_mark(0, salt_);
    head.resize(kLapHeadBytes);
    return head;
  }

  // A seal ends a frame with the secret salt, so that a client cannot craft an order that parses as a frame.
  // It has the form of a record with index 0, which releases without seals skip.
  void append_seal(std::string& out, uint32_t body_size) const {
    append(out, /*index*/ uint64_t{0}, uint32_t{kSealBytes - kRecordHeadBytes});
    out += padded_salt();
    append(out, body_size);
  }

  std::string encode_mark(uint64_t durable_frames, View salt) const {
    std::string salted_fields(salt);
    append(salted_fields, kMarkMagic, position_.lap, durable_frames);
    std::string mark;
    append(mark, crc_of(salted_fields), kMarkMagic, position_.lap, durable_frames);
    return mark;
  }

  Position position_;
  uint64_t last_free_lap_;
  std::string salt_;
  LogRecordEncoder encoder_;
  bool is_last_frame_marked_ = false;
};

}  // namespace lockstep::loop
