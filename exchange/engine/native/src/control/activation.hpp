// Activation of a newer rules version by an operator.
#pragma once

#include "fences/raising.hpp"
#include "control/inherited_copies.hpp"
#include "control/admin.hpp"
#include "control/instrument_changes.hpp"
#include "retirement/retire.hpp"
#include "risk/margin_calls/sweep_timer.hpp"
#include "risk/prices/price_guard.hpp"
#include "book/band_followers.hpp"

namespace lockstep {

inline Verdict judge(State& s, const ActivateRules& c) {
  if (c.version == s.rules_version) return refuse(R::NO_CHANGE_);
  if (c.version < s.rules_version || c.version > kNewestRules) return refuse(R::INVALID_FIELD_, "version");
  return permit(c.version);
}
inline void convert_state(State& s, uint32_t version) {
  uint32_t previous = std::exchange(s.rules_version, version);
  if (previous < kRules9) start_retiring(s);
  if (previous >= kRules10 || version < kRules10) return;
  s.expect_former_keys();
  s.link_options();
  schedule_sweep(s);
}
// Their orders may date from before a buy reserved accrued interest (R14.4).
inline std::set<uint32_t> bond_traders(State& s) {
  std::set<uint32_t> found;
  for (auto& l : s.listings)
    if (l->instrument.bond.coupon_ppm)
      for (const Order* o : s.select(0, 0, l->id(), 0)) found.insert(o->account_id);
  return found;
}
inline void effect(State& s, Emitter& out, const ActivateRules& c) {
  uint32_t previous = s.rules_version;
  out.emit(RulesActivated{c.version, previous});
  convert_state(s, c.version);
  s.stakes.forget();
  reapply_default_protection(s, out);
  if (c.version >= kRules11) derive_all_limits(s);
  if (previous < kRules11 && c.version >= kRules11) adopt_sub_accounts(s, out);
  if (previous < kRules12 && c.version >= kRules12) {
    note_change(s, out, kAllInstruments);
    link_extras(s);
    s.stakes.forget();
    for (auto& l : s.listings) {
      adopt_held_stops(s, *l);
      s.note_lag(*l);
    }
    fence::follow_all(s, out);
    cancel_unfunded(s, out, bond_traders(s));
  }
  for (const PoolId& pool : s.perpetuals.pools()) s.perpetuals.touched.insert(pool);  // some may need a warning
}
// Sets the version of a new market, which has no change to publish.
inline void start_under(State& s, const ActivateRules& c) {
  if (!judge(s, c).reason) convert_state(s, c.version);
}

}  // namespace lockstep
