// Leaves the unwanted events out of a batch. event_filter.py is the specification.
#pragma once

#include <string>
#include <string_view>

#include "event_batch.hpp"

namespace lockstep::scan {

// Writes the filtered form of a batch. `wanted` has one byte for each of the 256 kinds.
// False if the batch is damaged.
inline bool filter_events(std::string_view raw, std::string_view wanted, std::string& filtered) {
  if (raw.size() < kBatchHead) return false;
  const auto* head = reinterpret_cast<const uint8_t*>(raw.data());
  const uint64_t first_seq = load<uint64_t>(head + 24);
  const uint32_t event_count = load<uint32_t>(head + 4);
  uint64_t written = 0;  // events, with those that gaps stand for
  auto skip_to = [&](uint64_t position) {
    const uint32_t gap[] = {kGapMark, static_cast<uint32_t>(position - written)};
    if (position > written) filtered.append(reinterpret_cast<const char*>(gap), sizeof gap);
    written = position;
  };
  filtered.assign(raw.substr(0, kBatchHead));
  Batch batch(raw);
  bool fine = batch.each([&](const Record& r) {
    const uint64_t position = r.seq - first_seq;
    if (position >= event_count) return false;
    if (wanted[static_cast<size_t>(r.kind)]) {
      skip_to(position);
      filtered.append(batch.bytes_of(r));
      ++written;
    }
    return true;
  });
  if (!fine) return false;
  skip_to(event_count);
  const auto body_length = static_cast<uint32_t>(filtered.size() - kBatchHead);
  std::memcpy(filtered.data(), &kFilteredBatch, sizeof kFilteredBatch);
  std::memcpy(filtered.data() + 32, &body_length, sizeof body_length);
  return true;
}

}  // namespace lockstep::scan
