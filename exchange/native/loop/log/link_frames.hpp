// The framing of a replication link between two nodes. replication/links/frames.py defines it. No I/O.
//
// A frame has a length (4 bytes), a CRC32C (4), a kind (1) and a body. Length and CRC cover the kind and the body.
#pragma once

#include "log/replication_machine.hpp"

namespace lockstep::loop {

// The input buffer of a replication link, which divides its frames between Python and the loop. The loop can take
// over only between two frames.
class LinkFrames {
 public:
  std::string received;  // These bytes are not yet divided.
  std::string for_python;

  // Returns a data frame with this body.
  static std::string pack(View body) {
    auto length = static_cast<uint32_t>(sizeof kDataKind + body.size());
    std::string frame;
    frame.reserve(kHeadBytes + sizeof kDataKind + body.size());
    append(frame, length, /*crc*/ uint32_t{0}, kDataKind);
    frame += body;
    store_crc(frame, kCrcAt);
    return frame;
  }

  bool is_between_frames() const { return frame_bytes_missing_ == 0; }

  // Passes the received bytes to Python, also part of a frame, and keeps track of where the frames end.
  void pass_to_python() {
    View rest = received;
    while (!rest.empty()) {
      if (is_between_frames()) {
        if (rest.size() < kLengthBytes) break;
        frame_bytes_missing_ = frame_size(rest);
      }
      size_t part_size = std::min(frame_bytes_missing_, rest.size());
      rest.remove_prefix(part_size);
      frame_bytes_missing_ -= part_size;
    }
    size_t passed_size = received.size() - rest.size();
    for_python.append(received, 0, passed_size);
    received.erase(0, passed_size);
  }

  // Offers the body of each complete data frame to `take`. Frames that it declines, and all others, go to Python.
  // Returns the reason why Python has to read the rest of the stream, or an empty view if the loop can go on.
  View offer(auto&& take) {
    View rest = received;
    View stop_reason;
    while (rest.size() > kHeadBytes && stop_reason.empty()) {
      size_t size = frame_size(rest);
      if (size > kUnwrittenBytesMax)
        stop_reason = "large batches";
      else if (for_python.size() > kDeclinedBytesMax)
        stop_reason = "the replica lags";
      if (!stop_reason.empty() || size > rest.size()) break;

      View frame = rest.substr(0, size);
      bool is_taken = false;
      if (is_damaged(frame))
        stop_reason = "a damaged frame";
      else if (frame[kHeadBytes] == kDataKind)
        is_taken = take(frame.substr(kHeadBytes + sizeof kDataKind));
      if (!is_taken) for_python += frame;
      rest.remove_prefix(size);
    }
    received.erase(0, received.size() - rest.size());
    return stop_reason;
  }

 private:
  static constexpr size_t kLengthBytes = 4;
  static constexpr size_t kCrcAt = 4;
  static constexpr size_t kHeadBytes = 8;  // The length and the CRC.
  static constexpr char kDataKind = 16;
  static constexpr size_t kDeclinedBytesMax = 128 << 10;  // This is about a minute of heartbeats.

  static uint32_t length_field(View frame) { return load<uint32_t>(frame.data()); }

  // Python checks a frame's head only once it has the kind too. So that byte counts even if the length is zero.
  static size_t frame_size(View frame) { return kHeadBytes + std::max(length_field(frame), 1u); }

  static bool is_damaged(View frame) {
    return length_field(frame) == 0 || crc_of(frame.substr(kHeadBytes)) != load<uint32_t>(frame.data() + kCrcAt);
  }

  size_t frame_bytes_missing_ = 0;  // Python has begun a frame, and lacks this much of it.
};

}  // namespace lockstep::loop
