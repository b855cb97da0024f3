// The restricted list (R8.3), which bars members and accounts from trading instruments.
#pragma once

#include "control/admin.hpp"

namespace lockstep {

// Whether any row covers an order of this member, account and instrument.
[[gnu::always_inline]] inline bool is_restricted(const State& s, uint32_t member, uint32_t account,
                                                 uint32_t instrument) {
  // Nobody may trade an index, because one lot of it could halt the whole market (R7.3).
  if (s.listing(instrument)->session.rules.breaker_scope == BreakerScope::MARKET_) [[unlikely]]
    return true;
  auto& rows = s.restrictions;
  if (rows.empty()) [[likely]]
    return false;
  uint32_t main = s.accounts[account - 1]->row.parent_id;
  if (main && (rows.contains({0, main, 0}) || rows.contains({0, main, instrument}))) return true;
  return rows.contains({member, 0, 0}) || rows.contains({0, account, 0}) || rows.contains({0, 0, instrument}) ||
         rows.contains({member, 0, instrument}) || rows.contains({0, account, instrument});
}
template <class Command>
Verdict judge_restriction(State& s, const Command& c, bool restricting) {
  const Restriction& r = c.restriction;
  if (c.reason.empty()) return refuse(R::REASON_REQUIRED_);
  if (r.member_id && r.account_id) return refuse(R::INVALID_FIELD_, "account");
  if (!r.member_id && !r.account_id && !r.instrument_id) return refuse(R::INVALID_FIELD_, "member");
  if (r.member_id && !s.member(r.member_id)) return refuse(R::UNKNOWN_TARGET_, "member");
  if (r.account_id && !s.account(r.account_id)) return refuse(R::UNKNOWN_TARGET_, "account");
  if (r.instrument_id && !s.listing(r.instrument_id)) return refuse(R::UNKNOWN_TARGET_, "instrument");
  if (s.is_moved(r.instrument_id)) return refuse(R::SYMBOL_MOVED_);
  bool listed = s.restrictions.contains({r.member_id, r.account_id, r.instrument_id});
  if (restricting) return listed ? refuse(R::ALREADY_RESTRICTED_) : permit();
  return listed ? permit() : refuse(R::NOT_RESTRICTED_);
}
inline Verdict judge(State& s, const Restrict& c) { return judge_restriction(s, c, true); }
inline Verdict judge(State& s, const Unrestrict& c) { return judge_restriction(s, c, false); }
inline void effect(State& s, Emitter& out, const Restrict& c) {
  const Restriction& r = c.restriction;
  s.restrictions.insert({r.member_id, r.account_id, r.instrument_id});
  out.emit(RestrictionChanged{1, r, c.operator_, c.reason});
}
inline void effect(State& s, Emitter& out, const Unrestrict& c) {
  const Restriction& r = c.restriction;
  s.restrictions.erase({r.member_id, r.account_id, r.instrument_id});
  out.emit(RestrictionChanged{0, r, c.operator_, c.reason});
}

}  // namespace lockstep
