// The frames of a gateway link. exchange/protocols/gateway_link/frames.py has the gateway's side.
#pragma once

#include "byte_strings.hpp"

namespace lockstep::loop {

// The head of a frame on a gateway link, as it is sent.
struct FrameHead {
  // What the content of a frame is.
  enum Kind : uint32_t {
    kChannel,  // A protobuf message of the order channel.
    kMessage,  // A protobuf message of one lane.
    kRecords,  // Fixed command records, or their results.
    kReports,  // Fixed reports for a tail.
    kEvents,  // An event batch, on an event link.
  };

  uint32_t content_size;
  uint32_t kind;
  uint64_t lane;
  uint64_t number;  // The first request number of commands and results, or the last sequence number of the others.
};

inline void append_frame(std::string& out, FrameHead::Kind kind, uint64_t lane, uint64_t number, View content) {
  auto content_size = static_cast<uint32_t>(content.size());
  append(out, FrameHead{.content_size = content_size, .kind = kind, .lane = lane, .number = number});
  out += content;
}

}  // namespace lockstep::loop
