// The frames of an event link, a gateway link that carries a node's committed event batches. No I/O.
#pragma once

#include "batch_offsets.hpp"
#include "event_batch.hpp"
#include "gateway_link/frames.hpp"
#include "load.hpp"

namespace lockstep::loop {

// The node ends a link that has more than this unsent, so no frame is larger.
constexpr size_t kEventLinkBytesMax = 8 << 20;

// The fields of a batch's head. The batch must have `kBatchHead` bytes.
inline uint64_t log_index_of(View batch) { return load<uint64_t>(batch.data() + kBatchLogIndexAt); }
inline uint64_t first_seq_of(View batch) { return load<uint64_t>(batch.data() + kBatchFirstSeqAt); }
inline uint32_t event_count_of(View batch) { return load<uint32_t>(batch.data() + kBatchEventCountAt); }
inline uint64_t last_seq_of(View batch) { return first_seq_of(batch) + event_count_of(batch) - 1; }

inline void append_event_frame(std::string& out, View batch) {
  append_frame(out, FrameHead::kEvents, /*lane=*/0, last_seq_of(batch), batch);
}

// The reader's side of an event link: it splits the input into the batches after a position, without a gap.
class EventFrameParser {
 public:
  std::string input;

  explicit EventFrameParser(uint64_t after_seq) : seq_(after_seq) {}

  // The last event that `consume` has passed on.
  uint64_t seq() const { return seq_; }

  // Calls `take(batch)` for each complete batch after `seq()`. Returns why the link cannot go on, or an empty view.
  View consume(auto&& take) {
    View rest = input;
    View problem;
    while (problem.empty() && rest.size() >= sizeof(FrameHead)) {
      auto head = load<FrameHead>(rest.data());
      if (head.kind != FrameHead::kEvents || head.content_size < kBatchHead || head.content_size > kEventLinkBytesMax) {
        problem = "a malformed frame";
      } else if (head.content_size > rest.size() - sizeof head) {
        break;
      } else {
        problem = on_batch(rest.substr(sizeof head, head.content_size), take);
        if (problem.empty()) rest.remove_prefix(sizeof head + head.content_size);
      }
    }
    input.erase(0, input.size() - rest.size());
    return problem;
  }

 private:
  View on_batch(View batch, auto&& take) {
    uint32_t record_count = 0;
    bool is_framed = Batch(batch).each([&](const Record&) { return ++record_count; });
    if (!is_framed || record_count == 0 || record_count != event_count_of(batch)) return "a malformed batch";
    // The reader has had this one from its gRPC stream.
    if (last_seq_of(batch) <= seq_) return {};
    // A new history starts with a jump, which only the gRPC stream explains.
    if (first_seq_of(batch) != seq_ + 1) return "a gap in the events";
    seq_ = last_seq_of(batch);
    take(batch);
    return {};
  }

  uint64_t seq_;
};

}  // namespace lockstep::loop
