// R15.4: remember mass cancels for the orders of a symbol that is between shards.
#pragma once

#include "declarations.hpp"

namespace lockstep {

// Keeps the time of the last one of each filter that names no instrument.
template <class Command>
[[gnu::noinline]] void note_mass_cancel(State& s, const Command& c, bool quotes_only, uint8_t reason) {
  if (!c.instrument_id && s.rules_version >= kRules11)
    s.mass_cancels[{c.member_id, c.account_id, c.side, quotes_only, reason}] = s.now_ns();
}

// The reason of a mass cancel that would have ended an arriving order, or 0.
[[gnu::noinline]] inline int missed_cancel(const State& s, const Order* o, uint64_t exported_ns) {
  uint64_t since = std::max<uint64_t>(o->entry_ts_ns, exported_ns - std::min<uint64_t>(exported_ns, kCancelSkewNs));
  int found = 0;
  for (uint32_t member : {0u, o->member_id})
    for (uint32_t account : {0u, o->account_id})
      for (auto at = s.mass_cancels.lower_bound({member, account, 0, 0, 0}); at != s.mass_cancels.end(); ++at) {
        auto [member_id, account_id, side, quotes_only, reason] = at->first;
        if (member_id != member || account_id != account) break;
        bool covers = (!side || side == o->side) && (!quotes_only || o->flags & OrderFlag::QUOTE_);
        if (covers && at->second > since && found != CancelReason::MASS_CANCEL_) found = reason;
      }
  return found;
}

}  // namespace lockstep
