// The state of the runaway limits of accounts and members, with their current windows (R9.5).
#pragma once

#include <map>
#include <set>
#include <string>

#include "records.gen.hpp"

namespace lockstep {

// The state of one set of runaway limits: its counters, and signed quantities by instrument. Their value plus
// `counts.cash` is the window's P&L.
struct RunawayGuard {
  RunawayCounts counts;
  std::map<uint32_t, Int256> held;
};

// All runaway limits with their state, by target and currency.
struct RunawayBook {
  using Target = std::pair<uint8_t, uint32_t>;  // KillScope and id

  std::map<Target, std::map<std::string, RunawayGuard, std::less<>>> guards;  // by currency
  std::set<Target> touched;  // the targets whose counters the running command has changed

  RunawayGuard& put(const RunawayCounts& counts) {
    const RunawayLimits& limits = counts.limits;
    auto at = guards[{limits.scope, limits.target_id}].try_emplace(std::string(limits.currency)).first;
    at->second = {counts, {}};
    at->second.counts.limits.currency = at->first;
    return at->second;
  }

  RunawayGuard* find(Target target, std::string_view currency) {
    auto of_target = guards.find(target);
    if (of_target == guards.end()) return nullptr;
    auto found = of_target->second.find(currency);
    return found == of_target->second.end() ? nullptr : &found->second;
  }

  template <class F>
  void each_of(Target target, F&& f) {
    if (auto found = guards.find(target); found != guards.end())
      for (auto& [currency, guard] : found->second) f(guard);
  }

  template <class F>
  void each(F&& f) {
    for (auto& [target, of_target] : guards)
      for (auto& [currency, guard] : of_target) f(guard);
  }
};

}  // namespace lockstep
