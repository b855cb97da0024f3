// R2, R6.1: auction calls: their beginning, their timed end, what is indicated meanwhile.
#pragma once

#include "auctions/auction_price.hpp"
#include "auctions/overlap.hpp"
#include "control/phase_change.hpp"
#include "control/trading_reference.hpp"
#include "risk/prices/confirming_volume.hpp"

namespace lockstep {

inline void time_call(State& s, Listing& l, uint64_t length_ns) {
  l.session.call_length_ns = length_ns;
  l.session.call_end_ns = later(s.now_ns(), length_ns);
  s.timers.insert({l.session.call_end_ns, TimerKind::CALL_END, l.id()});
}
inline void begin_call(State& s, Emitter& out, Listing& l, int phase, Why why, uint64_t length_ns) {
  if (l.matching.is_ipo) {  // R6.7: only its release ends the opening call
    if (l.phase == Phase::OPENING_AUCTION_) return;
    phase = Phase::OPENING_AUCTION_;
    length_ns = 0;
  }
  move(s, out, l, phase, why);
  s.calls_touched.insert(l.id());
  if (length_ns) time_call(s, l, length_ns);
}
// Restarts the timed calls that would end before a time, so that they end then, and reports that.
inline void prolong_calls(State& s, Emitter& out, uint64_t until_ns) {
  for (auto& l : s.listings) {
    SessionState& session = l->session;
    uint64_t end_ns = session.uncross_ns ? session.uncross_ns : session.call_end_ns;
    if (!end_ns || end_ns >= until_ns) continue;
    auto next_phase = session.next_phase;
    stop_call_timers(s, *l);
    time_call(s, *l, until_ns - s.now_ns());
    session.next_phase = next_phase;
    out.emit(AuctionExtended{l->id(), 0, until_ns});
  }
}
// The length of the call has passed: draws how much longer it lasts.
inline void draw_random_end(State& s, Listing& l) {
  uint64_t longest = l.session.rules.random_end_max_ns;
  l.session.uncross_ns = drawn_after(l.session.call_end_ns, longest, s.entry_hash(), l.id());
  l.session.call_end_ns = 0;
  s.timers.insert({l.session.uncross_ns, TimerKind::CALL_UNCROSS, l.id()});
}
// Every market order keeps to its own protection price.
inline constexpr PriceRange kNoReach{kPriceMax + 1, 0};

// How far market orders go where no limits cross. Beyond that, an order is a stub quote.
inline PriceRange lone_reach(State& s, const Listing& l) {
  int64_t price = protected_price(l), last = l.last_or_reference_price() ? l.last_or_reference_price() : price;
  int64_t nearer = std::clamp(last, price / 2, valid_price(i128{2} * price));
  if (nearer != last && !is_confirming_volume(s, l, l.discovery.doubt_qty)) last = nearer;
  return price ? PriceRange{std::min(price, last) / 2, valid_price(i128{2} * std::max(price, last))} : kNoReach;
}

// The best limit of a side that takes part in auctions; 0 = none.
inline int64_t best_call_limit(const BookSide& side) {
  int64_t best = 0;
  each_quote(side, [&](int64_t price, i128) {
    best = price;
    return false;
  });
  return best;
}

inline PriceRange narrowed(PriceRange range, PriceRange bounds) {
  return {std::max(range.low, bounds.low), std::min(range.high, bounds.high)};
}

// Crossing limits lead market orders of up to this many times their volume to any price.
inline constexpr int kLeadRatio = 10;

[[gnu::cold]] inline PriceRange reach_by_book(State& s, const Listing& l, const Uncross& plain, bool is_final) {
  PriceRange lone = lone_reach(s, l);
  int64_t bid = best_call_limit(l.book.bids), ask = best_call_limit(l.book.asks);
  bool is_pause = l.phase == Phase::VOLATILITY_AUCTION_;
  if (auto volume = static_cast<i128>(plain.volume); volume && ask && ask <= bid) {
    PriceRange near = protection_range(l, plain.price);
    bool leads = volume * kLeadRatio >= std::max<i128>(l.book.bids.market_qty, l.book.asks.market_qty);
    if (l.discovery.is_unbanded) return near;
    if (!is_final) {
      bool goes_far = !lone.holds(plain.price) && leads && is_confirming_volume(s, l, volume);
      return goes_far ? near : narrowed(near, lone);
    }
    if (leads && !is_pause && auction_confirms_price(s, l, plain.price, volume)) {
      bool is_scheduled = l.session.call_length_ns || !l.session.schedule.empty();
      bool is_unattended = is_scheduled && l.phase == Phase::CLOSING_AUCTION_;
      return is_unattended ? narrowed(near, call_collar(s, l)) : near;
    }
  }
  if (!(is_pause || has_moving_band(l)) || !trading_reference(s, l)) return kNoReach;
  return plain.volume || is_final ? narrowed(call_collar(s, l), lone) : lone;
}

// R6.2: the prices at which market orders count, whatever their own protection prices. `plain` is the
// uncross with each of them held to its own. `is_final`: the call ends without regard to its collar.
inline PriceRange market_reach(State& s, const Listing& l, const Uncross& plain, bool is_final) {
  if (s.rules_version < kRules12 || l.perpetual || !l.book.has_market_orders()) return kNoReach;
  PriceRange found = reach_by_book(s, l, plain, is_final);
  int64_t supplied = l.supplied.mark.mark_price;
  return supplied ? narrowed(found, protection_range(l, supplied)) : found;
}

// The uncross if market orders also count within `further`.
inline Uncross uncross_within(State& s, Listing& l, PriceRange further) {
  Idle idle = overlap(s, l);
  auto gather = [&](int sign) {
    for (auto [o, qty] : idle)
      if (o->price)
        o->level->auction_qty += sign * qty;
      else
        l.book.side(o->side).gather_market(o, sign * qty);
  };
  gather(-1);
  Uncross found = find_uncross(l.book.bids, l.book.asks, l.last_or_reference_price(), l.instrument, l.band(),
                               s.rules_version, further);
  gather(1);
  return found;
}

// What an uncross would do now (R6.2), if every market order is funded.
inline Uncross indicated(State& s, Listing& l) {
  Uncross plain = uncross_within(s, l, kNoReach);
  PriceRange further = market_reach(s, l, plain, false);
  return further == kNoReach ? plain : uncross_within(s, l, further);
}
// R6.1: one event for each call whose indicative uncross the entry changed.
inline void publish_indicative(State& s, Emitter& out) {
  for (uint32_t id : s.calls_touched) {
    Listing& l = *s.listing(id);
    if (!is_call(l.phase)) continue;
    Uncross now = indicated(s, l);
    if (now == l.session.indicated) continue;
    l.session.indicated = now;
    s.note_lag(l);
    out.emit(Indicative{id, now.price, now.volume, now.imbalance_side, now.imbalance_qty});
  }
  s.calls_touched.clear();
}

}  // namespace lockstep
