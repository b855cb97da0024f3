// R7.4, R7.5: halt and resume by an operator: one instrument, an asset class, the whole market.
#pragma once

#include "control/breaker.hpp"
#include "auctions/calls.hpp"
#include "control/scope.hpp"

namespace lockstep {

// R7.4: reopens a halted instrument by auction.
inline void reopen(State& s, Emitter& out, Listing& l, Why why) {
  int from = l.session.halted_from;
  if (from == Phase::PRE_OPEN_) return move(s, out, l, Phase::PRE_OPEN_, why);
  bool returns = from == Phase::OPENING_AUCTION_ || from == Phase::CLOSING_AUCTION_;
  begin_call(s, out, l, returns ? from : int(Phase::VOLATILITY_AUCTION_), why, l.session.rules.volatility_call_ns);
}

// R7.3: the time of the breaker's halt is over.
inline void end_breaker_halt(State& s, Emitter& out, Listing& l) {
  forget_reopening(s, l);
  if (l.phase != Phase::HALTED_) return;  // it was closed all the while, or is by now
  Why why{kByEngine, "end of the breaker's halt"};
  if (l.session.holds)
    move(s, out, l, Phase::HALTED_, why);
  else
    reopen(s, out, l, why);
}

template <class Command>
Verdict judge_halt_request(State& s, const Command& c) {
  if (c.reason.empty()) return refuse(R::REASON_REQUIRED_);
  Verdict v = refuse_scope(c.instrument_id, c.asset_class);
  if (v.reason || !c.instrument_id) return v;
  return refuse_listing(s, c.instrument_id);
}
template <class Command>
std::string symbol_of(const std::vector<Listing*>& scope, const Command& c) {
  return c.instrument_id ? scope[0]->symbol : "";
}
template <class Command>
uint8_t scope_of(const Command& c) {
  if (c.instrument_id) return HaltScope::INSTRUMENT_;
  return c.asset_class ? HaltScope::ASSET_CLASS_ : HaltScope::MARKET_;
}
// The holds that a resume ends: of its scope and wider, and an ex-date's only by name.
inline uint8_t holds_ended_by(const Resume& c, const Listing& l) {
  int kept = HaltScope::UNDERLYING_ | (c.instrument_id ? 0 : int{HaltScope::EX_DATE_});
  return static_cast<uint8_t>(l.session.holds & -scope_of(c) & ~kept);
}
inline bool may_reopen(const Listing& l) {
  return l.phase == Phase::HALTED_ && !l.session.holds && !l.session.is_barred;
}
// R7.7: options halt with their underlying, and reopen by auction after it.
inline void follow_underlyings(State& s, Emitter& out) {
  auto follow_one = [&](Listing& option) {
    if (!option.is_retired() && option.delivers_halted()) {
      option.session.holds |= HaltScope::UNDERLYING_;
      if (is_open_phase(option.phase)) move(s, out, option, Phase::HALTED_, {kByEngine, "underlying halted"});
    } else if (option.session.holds & HaltScope::UNDERLYING_) {
      option.session.holds -= HaltScope::UNDERLYING_;
      if (may_reopen(option)) reopen(s, out, option, {kByEngine, "underlying resumed"});
    }
  };
  while (!s.halts_touched.empty()) {
    Listing& l = s.at(s.halts_touched.extract(s.halts_touched.begin()).value());
    follow_one(l);
    for (auto [id, option] : l.options) follow_one(*option);
  }
}

inline Verdict judge(State& s, const Halt& c) {
  Verdict v = judge_halt_request(s, c);
  if (v.reason) return v;
  auto scope = in_scope(s, c.instrument_id, c.asset_class);
  for (Listing* l : scope)
    if (!(l->session.holds & scope_of(c))) return v;
  return refuse(R::WRONG_PHASE_, symbol_of(scope, c));
}
inline std::vector<Order*> ended_by(State& s, const Halt& c) {
  if (!c.cancel) return {};
  std::vector<Listing*> halted;
  for (Listing* l : in_scope(s, c.instrument_id, c.asset_class))
    if (is_open_phase(l->phase) || l->phase == Phase::HALTED_) halted.push_back(l);
  return s.of_instruments(halted);
}
inline void effect(State& s, Emitter& out, const Halt& c) {
  std::vector<Listing*> scope = in_scope(s, c.instrument_id, c.asset_class);
  for (Listing* l : scope) {
    l->session.holds |= scope_of(c);
    s.note_halt(*l);
  }
  cancel_all(s, out, ended_by(s, c), CancelReason::CANCEL_ON_TRADING_HALT_);
  for (Listing* l : scope)
    if (is_open_phase(l->phase)) move(s, out, *l, Phase::HALTED_, {c.operator_, c.reason});
}
inline Verdict judge(State& s, const Resume& c) {
  Verdict v = judge_halt_request(s, c);
  if (v.reason) return v;
  auto scope = in_scope(s, c.instrument_id, c.asset_class);
  bool barred = false;
  for (Listing* l : scope) {
    if (holds_ended_by(c, *l) || may_reopen(*l)) return v;
    barred |= l->phase == Phase::HALTED_ && l->session.is_barred;
  }
  return refuse(barred ? R::HALTED_UNTIL_NEXT_DAY_ : R::WRONG_PHASE_, symbol_of(scope, c));
}
inline void effect(State& s, Emitter& out, const Resume& c) {
  Why why{c.operator_, c.reason};
  auto scope = in_scope(s, c.instrument_id, c.asset_class);
  for (Listing* l : scope) {
    l->session.holds -= holds_ended_by(c, *l);
    s.note_halt(*l);
  }
  for (Listing* l : scope) {
    if (c.direct && l->underlying && !l->delivers_halted())
      l->session.holds &= static_cast<uint8_t>(~HaltScope::UNDERLYING_);
    if (!may_reopen(*l)) continue;  // the uncross of one may trip the breaker of all
    if (c.direct)
      move_on(s, out, *l, Phase::CONTINUOUS_, why);
    else
      reopen(s, out, *l, why);
  }
}

}  // namespace lockstep
