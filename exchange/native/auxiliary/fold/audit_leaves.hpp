// The hashes of the audit trail. `AuditBlock.leaves` and merkle.py are the specification.
#pragma once

#include <string_view>
#include <vector>

#include "event_batch.hpp"
#include "sha256_lanes.hpp"

namespace lockstep::audit {

using Views = std::vector<std::string_view>;
inline constexpr size_t kSalt = 16;

// False if a batch is damaged, or there is not exactly one salt for each record.
inline bool hash_leaves(const Views& batches, const Views& labels, const Views& access, std::string_view salts,
                        sha256::BatchHasher& hashes) {
  uint8_t head[1 + kSalt + 1 + 24] = {0};  // 0 marks a leaf
  auto begin = [&](uint8_t mark) {
    if (salts.size() < kSalt) return false;
    std::memcpy(head + 1, salts.data(), kSalt);
    salts.remove_prefix(kSalt);
    head[1 + kSalt] = mark;
    return true;
  };
  auto* text = reinterpret_cast<const char*>(head);
  auto label = labels.begin();
  for (std::string_view raw : batches) {
    Batch batch(raw);
    uint32_t count = 0;
    bool fine = batch.each([&](const Record& r) {
      if (!begin('E')) return false;
      const uint64_t place[] = {r.seq, batch.ts_ns(), batch.log_index()};
      std::memcpy(head + 2 + kSalt, place, sizeof place);
      bool is_trade =
          r.kind == EventKind::TRADE_ || r.kind == EventKind::TRADE_BUSTED_ || r.kind == EventKind::TRADE_CORRECTED_;
      std::string_view names = is_trade && label != labels.end() ? *label++ : std::string_view();
      hashes.add({{text, sizeof head}, batch.bytes_of(r), names});
      return ++count != 0;
    });
    if (!fine || count != load<uint32_t>(raw.data() + 4)) return false;
    if (load<uint16_t>(raw.data() + 2) || load<uint32_t>(raw.data() + 36)) return false;  // status
  }
  for (std::string_view event : access) {
    if (!begin('A')) return false;
    hashes.add({{text, 2 + kSalt}, event});
  }
  return salts.empty();
}

// An unpaired last hash is left out.
inline void hash_pairs(std::string_view level, sha256::BatchHasher& hashes) {
  for (constexpr size_t pair = 2 * sha256::kDigest; level.size() >= pair; level.remove_prefix(pair))
    hashes.add({"\1", level.substr(0, pair)});
}

}  // namespace lockstep::audit
