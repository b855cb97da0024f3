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
  LatencyHistograms stalls;  // By `StallMeter::Cause`. A follower's loop records them too.
  OuchTables tables;
  std::string order_flow_kinds;  // A flag for each kind of event that changes no reference data, status or notice.

  size_t entry_commands_max = 0;
  size_t entry_bytes_max = 0;
  size_t session_commands_max = 0;  // Limits one session's turn, or one frame of a gateway link.
  size_t ring_entries_max = 0;
  size_t ring_bytes_max = 0;  // Of event batches.
  size_t unsent_bytes_max = 0;  // An OUCH session with more than this in its send queue goes back to Python.
  double command_cost_s = 0;  // The inverse of a member's rate limit, or 0 if there is no limit.
  double burst_s = 0;  // A meter may run this far ahead of the clock.

  // How long it takes until a meter is within its rate again. This is negative if it is so now.
  double rate_excess_s(int64_t meter, double now_s) {
    if (command_cost_s == 0) return -1;
    return meters.charge(meter, now_s, 0) - burst_s;
  }

  bool is_over_rate(int64_t meter, double now_s) { return rate_excess_s(meter, now_s) >= 0; }

  void charge(int64_t meter, double now_s, uint32_t command_count) {
    meters.charge(meter, now_s, command_count * command_cost_s);
  }
};

}  // namespace lockstep::loop
