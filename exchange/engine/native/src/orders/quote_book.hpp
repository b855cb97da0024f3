// Open quotes, and the counters of market-maker protection (R3.8).
#pragma once

#include <map>
#include <set>

#include "control/timers.hpp"

namespace lockstep {

struct QuoteBook {
  std::map<std::tuple<uint32_t, uint32_t, int>, Order*> open;  // by account, instrument and side
  std::map<uint32_t, QuoteGuard> guards;  // by account
  std::set<uint32_t> tripped;

  // Counts an execution. The first one after a window starts the next window.
  [[gnu::noinline]] void count(const Order* quote, int64_t qty, uint64_t now_ns) {
    auto found = guards.find(quote->account_id);
    if (found == guards.end()) return;
    QuoteGuard& guard = found->second;
    const QuoteProtection limits = guard.protection;
    if (now_ns >= guard.window_end_ns) guard = {limits, later(now_ns, limits.window_ns), guard.frozen_until_ns};
    ++guard.trades;
    guard.qty += qty;
    guard.net_qty += quote->is_buy() ? qty : -qty;
    auto reaches = [](Int256 sum, uint64_t limit) { return limit && sum >= Int256(limit); };
    if (reaches(guard.trades, limits.max_trades) || reaches(guard.qty, limits.max_qty) ||
        reaches(abs(guard.net_qty), limits.max_net_qty))
      tripped.insert(quote->account_id);
  }
  bool is_frozen(uint32_t account_id, uint64_t now_ns) const {
    auto found = guards.find(account_id);
    return found != guards.end() && now_ns < found->second.frozen_until_ns;
  }
};

}  // namespace lockstep
