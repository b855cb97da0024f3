// The texts of rejections: each reason's sentence, and the limits that follow it.
//
// Python words both (exchange/model/reject.py, exchange/model/market/order_limits.py); this only selects and joins.
#pragma once

#include <algorithm>

#include "names.hpp"

namespace lockstep::codec {

// What the text of a rejected order or replace depends on.
struct RejectedRequest {
  uint32_t reason;
  std::string_view detail;  // The engine's figures, if it gave any.
  uint64_t seq;
  uint32_t instrument_id;
  int64_t price;  // 0 if the event does not have it.
};

// A table of the message text for each reject reason, and of each instrument's limits.
class ReasonTexts {
 public:
  void set(uint32_t reason, std::string_view text) { texts_[reason] = text; }

  // `rows` are packed by exchange/feeds/refdata/present_limits.py, and hold from the event `since_seq` on.
  void set_limits(uint32_t instrument_id, uint64_t since_seq, std::string_view rows) {
    limits_[instrument_id] = {since_seq, *distinct_rows_.emplace(rows).first};
  }

  std::string_view of(uint32_t reason) {
    auto found = texts_.find(reason);
    if (found != texts_.end()) return found->second;
    return texts_[reason] = "refused with reason " + std::to_string(reason);
  }

  // With the engine's figures, or else the instrument's limit. Valid until the next call.
  std::string_view of(const RejectedRequest& request, const Names& names) {
    constexpr std::string_view kSymbol = "{symbol}";
    std::string_view sentence = of(request.reason);
    if (!request.detail.empty()) return detailed_.assign(sentence).append(": ").append(request.detail);
    std::string_view limit = limit_text(request);
    if (limit.empty()) return sentence;
    detailed_.assign(sentence).append(limit);
    size_t at = detailed_.find(kSymbol, sentence.size());
    if (at != std::string::npos) detailed_.replace(at, kSymbol.size(), names.symbol(request.instrument_id));
    return detailed_;
  }

 private:
  struct Limits {
    uint64_t since_seq = 0;
    std::string_view rows;
  };

  // The text of the last row that has the reason and starts at or below the price.
  std::string_view limit_text(const RejectedRequest& request) const {
    constexpr size_t kPriceAt = 2;
    constexpr size_t kSizeAt = 10;
    constexpr size_t kTextAt = 12;
    auto found = limits_.find(request.instrument_id);
    if (found == limits_.end() || request.seq < found->second.since_seq) return {};
    int64_t price = std::max<int64_t>(request.price, 0);
    std::string_view selected;
    std::string_view rows = found->second.rows;
    while (rows.size() >= kTextAt) {
      auto* head = reinterpret_cast<const uint8_t*>(rows.data());
      std::string_view text = rows.substr(kTextAt, load<uint16_t>(head + kSizeAt));
      if (load<uint16_t>(head) == request.reason && load<int64_t>(head + kPriceAt) <= price) selected = text;
      rows.remove_prefix(kTextAt + text.size());
    }
    return selected;
  }

  std::unordered_map<uint32_t, std::string> texts_;
  std::unordered_map<uint32_t, Limits> limits_;
  std::unordered_set<std::string> distinct_rows_;  // Thousands of options have the same limits.
  std::string detailed_;
};

}  // namespace lockstep::codec
