// The frames of a link between nodes, as replication/links/frames.py defines them. No I/O.
#pragma once

#include "log/machine.hpp"

namespace lockstep::loop {

// Divides a link's byte stream between Python and the loop, which can take over between two frames.
class LinkFrames {
 public:
  std::string received;  // not yet divided
  std::string for_python;

  static std::string pack(View body) {
    std::string frame;
    frame.reserve(kHead + 1 + body.size());
    append(frame, static_cast<uint32_t>(body.size() + 1), uint32_t{}, kData);
    sign(frame += body, sizeof(uint32_t));
    return frame;
  }

  bool is_between_frames() const { return !rest_of_frame_; }

  void pass_on() {
    View rest = received;
    while (rest_of_frame_ ? !rest.empty() : rest.size() >= sizeof(uint32_t)) {
      if (!rest_of_frame_) rest_of_frame_ = size_of(rest);
      size_t size = std::min(rest_of_frame_, rest.size());
      rest.remove_prefix(size), rest_of_frame_ -= size;
    }
    for_python.append(received, 0, received.size() - rest.size());
    received.erase(0, received.size() - rest.size());
  }

  // Offers each whole frame's body to `take`, and passes on those that it declines. Returns why
  // Python has to read the rest, if so.
  View offer(auto&& take) {
    View rest = received, why;
    while (rest.size() > kHead && why.empty()) {
      size_t size = size_of(rest);
      if (size > kWriteBytes)
        why = "large batches";
      else if (for_python.size() > kWriteBytes)
        why = "the replica lags";
      if (!why.empty() || size > rest.size()) break;
      View content = rest.substr(kHead, size - kHead);
      if (!load<uint32_t>(rest.data()) || crc_of(content) != load<uint32_t>(rest.data() + sizeof(uint32_t)))
        why = "a damaged frame";
      if (!why.empty() || content[0] != kData || !take(content.substr(1))) for_python += rest.substr(0, size);
      rest.remove_prefix(size);
    }
    received.erase(0, received.size() - rest.size());
    return why;
  }

 private:
  static constexpr size_t kHead = 8;
  static constexpr char kData = 16;

  // Python judges a head once it has the kind too, even if the length leaves that out.
  static size_t size_of(View frame) { return kHead + std::max(load<uint32_t>(frame.data()), 1u); }

  size_t rest_of_frame_ = 0;  // bytes that Python lacks of the frame that it has begun
};

}  // namespace lockstep::loop
