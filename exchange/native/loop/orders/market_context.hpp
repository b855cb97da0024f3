// The engine, limits and statistics that order entry uses under every grant.
#pragma once

#include "orders/latency_histograms.hpp"
#include "orders/ouch_session.hpp"
#include "orders/rate_meters.hpp"

namespace lockstep::loop {

// The part of order entry's state that outlasts a grant. `MarketSettings` in exchange/node/market/native_path.py
// supplies its limits and tables.
struct MarketContext {
  EnginePort* engine = nullptr;
  std::mutex engine_mutex;  // Python's queries take it too.
  RateMeters meters;
  LatencyHistograms latencies;
  OuchTables tables;
  std::string order_flow_kinds;  // A flag for each kind of event that changes no reference data, status or notice.

  size_t entry_commands_max = 0;
  size_t entry_bytes_max = 0;
  size_t session_commands_max = 0;  // Limits one session's turn, or one frame of a gateway link.
  double command_cost_s = 0;  // The inverse of a member's rate limit, or 0 if there is no limit.
  double burst_s = 0;  // A meter may run this far ahead of the clock.

  bool is_over_rate(int64_t meter, double now_s) {
    return command_cost_s != 0 && meters.charge(meter, now_s, 0) >= burst_s;
  }

  void charge(int64_t meter, double now_s, uint32_t command_count) {
    meters.charge(meter, now_s, command_count * command_cost_s);
  }
};

}  // namespace lockstep::loop
