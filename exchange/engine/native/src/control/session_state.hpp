// What an instrument remembers of its calls, halts, schedule and protection (R6, R7).
#pragma once

#include <deque>

#include "book/order.hpp"

namespace lockstep {

// What a call would uncross to (R6.2); price 0 = nothing executes.
struct Uncross {
  int64_t price = 0;
  u128 volume = 0;
  uint8_t imbalance_side = 0;
  u128 imbalance_qty = 0;
  bool operator==(const Uncross&) const = default;
};

// What ends by itself, of that which holds an instrument halted.
inline constexpr uint8_t kBreakers = HaltScope::BREAKER_ | HaltScope::MARKET_BREAKER_;

inline TradingRules default_rules(uint32_t instrument_id) {
  constexpr uint64_t minute = 60'000'000'000ull;
  TradingRules r;
  r.instrument_id = instrument_id;
  r.dynamic_window_ns = r.volatility_call_ns = 5 * minute;
  r.random_end_max_ns = minute / 2;
  r.breaker_scope = BreakerScope::NONE_;
  r.breaker_1_bp = 700;
  r.breaker_2_bp = 1'300;
  r.breaker_3_bp = 2'000;
  r.breaker_halt_ns = 15 * minute;
  r.breaker_cutoff_ns = 35 * minute;
  return r;
}

// The trades of one minute: base units, and price times quantity.
struct LateMinute {
  uint64_t minute, first_trade_id;
  u128 qty;
  Int256 value;
};

// What an instrument remembers of its calls, halts, schedule and protection; 0 = none.
struct SessionState {
  TradingRules rules;
  uint64_t call_length_ns = 0, call_end_ns = 0, uncross_ns = 0;
  bool is_extended = false;
  uint8_t next_phase = 0;
  Uncross indicated;
  uint8_t halted_from = 0;
  uint8_t holds = 0;  // bits of HaltScope
  uint64_t reopen_ns = 0;
  bool is_barred = false;
  uint8_t levels_tripped = 0;
  int64_t auction_close = 0;
  bool has_traded = false;
  int64_t dynamic_base = 0;
  std::deque<std::pair<uint64_t, int64_t>> trail;
  std::deque<LateMinute> late;
  std::deque<ScheduleStep> schedule;
};

}  // namespace lockstep
