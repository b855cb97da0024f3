// R20.8: the fence around the accounts whose money a default is about to move.
#pragma once
#include "fences/paused_pools.hpp"
#include "perpetuals/review.hpp"
#include "risk/margin_calls/sweep_timer.hpp"
#include "state.hpp"

namespace lockstep::fence {

// Its record was written or deleted.
[[gnu::cold, gnu::noinline]] inline void follow_default_record(State& s) {
  if (s.rules_version < kRules12) return;
  if (s.fences.accounts.contains(kDefaultFence)) {
    s.fences.lift(kDefaultFence);
    schedule_sweep(s);
    perp::start_round(s);
  }
  if (!s.records.find(kClearingDue, kDefaultDue)) return;
  s.fences.accounts.try_emplace(kDefaultFence);
  each_named(s, [&](char letter, uint32_t id) {
    if ((letter == 'a' || letter == 'p') && s.account(id)) s.enclose(kDefaultFence, id);
    if (letter == 'm' && s.member(id))
      for (uint32_t account_id : s.member(id)->accounts) s.enclose(kDefaultFence, account_id);
  });
}

}  // namespace lockstep::fence
