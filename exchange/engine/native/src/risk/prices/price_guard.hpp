// The guard price (R19.2, R19.4), which follows a real market move but no single trade.
//
// Without a supplied mark, the valuation price stays within the guard range, one step either side of the guard price. A
// ValuationChanged record holds both. This file moves them after trades, quotes, auctions and supplied prices, and has
// the command that sets price protection.
#pragma once

#include "control/scope.hpp"
#include "orders/unsecured_orders.hpp"
#include "risk/edition.hpp"
#include "risk/margin_calls/sweep_timer.hpp"
#include "risk/prices/confirming_volume.hpp"
#include "risk/prices/latest_prices.hpp"

namespace lockstep {

// Has pegs, dark orders and orders that follow the band priced again after this command.
inline void schedule_repricing(State& s, Listing& l) {
  if (!l.pegs.empty()) l.peg_bid = l.peg_ask = -1;  // they are priced again after this command
  if (!l.pegs.empty() || !l.dark.is_empty()) l.book.mark();
  s.follow_band_soon(l);
}

// Stores and publishes an instrument's guard price and range, if they have changed.
[[gnu::noinline]] inline void publish_guard(State& s, Emitter& out, Listing& l, const ValuationChanged& v) {
  if (v == l.guard.valuation) return;
  s.stale_count += v.is_stale - l.guard.valuation.is_stale;
  out.emit(l.guard.valuation = v);
  forget_reached_trades(l);
  schedule_repricing(s, l);
  l.derive_flags();
  s.note_lag(l);
  s.stakes.mark_may_move(l);
  s.note_quotes(l);
  schedule_sweep(s);
}

// Clamps a price to within `distance` of `center`.
inline int64_t within_of(int64_t price, int64_t center, int64_t distance) {
  return center + std::clamp(price - center, -distance, distance);
}

// A guard range of a single price, which holds until the market confirms another.
inline ValuationChanged pinned_guard(const Listing& l, int64_t price, bool is_stale) {
  ValuationChanged v = l.guard.valuation;
  v.price = v.low = v.high = price;
  v.is_stale = is_stale;
  return v;
}

// A guard range of one step either side of a trusted price. A price of 0 means no guard.
[[gnu::noinline]] inline ValuationChanged centered_guard(const Listing& l, int64_t price) {
  ValuationChanged v = pinned_guard(l, price, false);
  if (!price) return v;
  int64_t step = std::max(l.protection_width(price) / kGuardSteps, tick_at(l.instrument, price));
  v.low = within_of(1, price, step);
  v.high = within_of(kPriceMax, price, step);
  return v;
}

// A guard range with a trusted price inside it. Without price protection there is no guard.
inline ValuationChanged covering_guard(const Listing& l, int64_t price) {
  const ValuationChanged& v = l.guard.valuation;
  if (!v.protection_bp) return centered_guard(l, 0);
  return v.low < price && price < v.high ? v : centered_guard(l, price);
}

// Moves the guard range and the lending price to a price from outside the venue's book.
inline void follow_external_price(State& s, Emitter& out, Listing& l, int64_t price) {
  l.discovery.lending_price = 0;
  publish_guard(s, out, l, covering_guard(l, price));
}

// Publishes a guard price that comes from the venue's own book. The lending price lags it.
[[gnu::cold]] inline void follow_book_price(State& s, Emitter& out, Listing& l, const ValuationChanged& v) {
  if (s.rules_version >= kRules12) store_lending_price(s, l);
  publish_guard(s, out, l, v);
  trim_unsecured_orders(s, out, l);
}

// Restarts the guard and lending prices from an operator's price, or from one in new units.
[[gnu::cold]] inline void restart_guard(State& s, Emitter& out, Listing& l, int64_t price) {
  l.guard.strays = 0;
  l.guard.scenarios.clear();
  reset_price_evidence(l);
  l.discovery.former_price = l.discovery.lending_price = 0;
  s.stakes.prices_change(l);
  ValuationChanged v = centered_guard(l, l.guard.valuation.protection_bp ? price : 0);
  v.withheld_price = 0;
  publish_guard(s, out, l, l.perpetual || l.is_retired() ? ValuationChanged{l.id()} : v);
}

// Restates the guard price and the other remembered prices after a split or dividend. A stale price stays stale.
inline void convert_guard(State& s, Emitter& out, Listing& l, auto convert) {
  int64_t former = l.guard.valuation.price, price = convert(former);
  PriceDiscovery &seen = l.discovery, before = seen;
  if (l.guard.valuation.is_stale)
    publish_guard(s, out, l, pinned_guard(l, price, true));
  else
    restart_guard(s, out, l, price);
  if (!former) return;
  for (auto far :
       {&PriceDiscovery::low, &PriceDiscovery::high, &PriceDiscovery::former_price, &PriceDiscovery::lending_price})
    seen.*far = before.*far ? std::max<int64_t>(convert(before.*far), 1) : 0;
  seen.doubt_qty = before.doubt_qty;
  seen.traded_ns = before.traded_ns;
  s.note_lag(l);
  forget_reached_trades(l);
}

// Whether continuous trading has a bid and an offer at most a protection width apart.
inline bool has_tight_quotes(Listing& l) {
  int64_t bid = l.book.bids.best_price(), ask = l.book.asks.best_price();
  return l.phase == Phase::CONTINUOUS_ && bid && bid < ask && ask - bid <= l.protection_width(bid);
}

// The guard pinned at a lapsed mark. It is stale in continuous trading without tight quotes.
inline ValuationChanged lapsed_guard(Listing& l, int64_t mark) {
  return pinned_guard(l, mark, l.phase == Phase::CONTINUOUS_ && !has_tight_quotes(l));
}

// Replaces a price by the current index price, if there is one. An option ignores the index. A future has a basis, so
// its price is only clamped to within a protection width of the index.
inline int64_t clamp_to_index(const Listing& l, int64_t price) {
  int64_t index = l.supplied.mark.index_price;
  if (!index || l.underlying) return price;
  return within_of(price, index, l.is_future() && price ? l.protection_width(index) : 0);
}

// Moves the guard price to the price of an uncross, if that had enough volume.
[[gnu::cold]] inline void follow_auction_price(State& s, Emitter& out, Listing& l, int64_t price, i128 volume) {
  PriceDiscovery& seen = l.discovery;
  int64_t confirmed = l.guard.valuation.price;
  seen.pause_price = seen.collar_price = 0;
  seen.called_id = 0;
  if (s.rules_version < kRules12 || !l.is_guarded) return;
  bool is_supplied = l.supplied.mark.mark_price || clamp_to_index(l, price) != price;
  if (std::abs(price - seen.run_price) <= l.protection_width(price) / kGuardSteps)
    volume = std::max<i128>(volume, seen.run_qty);
  if (is_supplied || l.hours.extended_from || !auction_confirms_price(s, l, price, volume)) {
    seen.collar_price = price;
    return;
  }
  if (std::abs(price - confirmed) > l.protection_width(confirmed)) {
    if (!former_price(s, l)) seen.former_price = confirmed;
    seen.former_until_ns = 0;
  }
  l.guard.strays = 0;
  reset_price_evidence(l);
  follow_book_price(s, out, l, covering_guard(l, price));
}

// Updates the guard and lending prices after a mark or index price was supplied or removed.
inline void follow_supplied_prices(State& s, Emitter& out, Listing& l) {
  if (s.rules_version >= kRules12) schedule_repricing(s, l);
  if (l.perpetual || s.rules_version < kRules11) return;
  l.guard.supplied_ns = s.now_ns();
  l.guard.scenarios.clear();
  l.derive_flags();
  int64_t mark = l.supplied.mark.mark_price;
  publish_guard(s, out, l, covering_guard(l, mark ? mark : clamp_to_index(l, l.guard.valuation.price)));
  forget_reached_trades(l);
  if (l.supplied.until_ts_ns && s.now_ns() >= u128{l.discovery.traded_ns} + kFeedDelayNs) forget_far_trades(l);
  if (mark) l.discovery.former_price = 0;
  if (mark || (l.supplied.mark.index_price && !l.underlying)) l.discovery.lending_price = 0;
}

// Handles the timer MARK_EXPIRY: the last supplied mark becomes the guard price (R19.4).
[[gnu::cold]] inline void lapse_supplied_prices(State& s, Emitter& out, Listing& l) {
  bool is_settling = l.is_future() && l.is_expired(s.now_ns());
  if (is_settling && s.fences.accounts.contains(l.id())) return;  // it is settled at the mark of its due time
  SuppliedMark last = l.supplied.mark;
  expire_supplied(s, out, l);
  if (l.perpetual || s.rules_version < kRules11) return;
  l.guard.strays = 0;
  l.guard.scenarios = last.scenarios;
  s.note_quotes(l);
  if (last.mark_price) publish_guard(s, out, l, lapsed_guard(l, last.mark_price));
}

// The price to which the trades and quotes lead; nothing if it is inside the guard range.
[[gnu::cold]] inline std::optional<int64_t> guard_target(Listing& l, bool has_traded, bool has_quotes) {
  const ValuationChanged& v = l.guard.valuation;
  bool is_open = l.phase == Phase::CONTINUOUS_;
  int64_t target = has_traded && l.last_or_reference_price() ? l.last_or_reference_price() : v.price;
  int64_t bid = is_open ? l.book.bids.best_price() : 0, ask = is_open ? l.book.asks.best_price() : 0;
  if (has_quotes)
    target = std::clamp(target, bid, ask);
  else if (has_traded)  // a lone quote can only contradict the trades
    target = std::max(std::min(bid, v.price), std::min(target, std::max(ask ? ask : target, v.price)));
  else
    return {};
  target = clamp_to_index(l, target);
  if (v.low < target && target < v.high) return {};
  return target;
}

// The guard price that a review would set, and the volume needed for it; nothing = it stays.
[[gnu::cold]] inline std::optional<std::pair<int64_t, int64_t>> next_guard_step(State& s, Listing& l) {
  const ValuationChanged& v = l.guard.valuation;
  if (!l.is_guarded || l.supplied.mark.mark_price) return {};
  bool has_traded = l.guard.strays > (v.price ? 1 : 0) && !v.is_stale, has_quotes = has_tight_quotes(l);
  auto target = guard_target(l, has_traded, has_quotes);
  int64_t needed = 0;
  if (target && s.rules_version >= kRules12 && v.low < v.high) {
    if (l.hours.extended_from) return {};
    needed = confirming_qty(s, l);
    target = guard_target(l, has_traded && l.discovery.run_qty >= needed, has_quotes && has_depth(l, needed));
  }
  if (!target) return {};
  return std::pair(held_by(centered_guard(l, v.price), *target), needed);
}

inline constexpr uint64_t kThinStepNs = 60'000'000'000;

// The price to which tight quotes with a tenth of the confirming volume lead, if any.
[[gnu::cold]] inline std::optional<int64_t> thin_target(State& s, Listing& l) {
  if (s.rules_version < kRules12 || l.hours.extended_from || !l.is_guarded || l.supplied.mark.mark_price) return {};
  auto target = guard_target(l, false, has_tight_quotes(l));
  if (!target) return {};
  int64_t least = std::max<int64_t>(confirming_qty(s, l) / kGuardSteps, l.instrument.lot_size + 1);
  return has_depth(l, least) ? target : std::nullopt;
}

// Moves one step for each minute that quotes with a tenth of the confirming volume stand.
[[gnu::cold]] inline void follow_thin_quotes(State& s, Emitter& out, Listing& l) {
  PriceDiscovery& seen = l.discovery;
  auto target = thin_target(s, l);
  if (!target) {
    seen.thin_step_ns = 0;
    return;
  }
  if (!seen.thin_step_ns) {
    seen.thin_step_ns = later(s.now_ns(), kThinStepNs);
  } else if (seen.thin_step_ns <= s.now_ns()) {
    seen.thin_step_ns = 0;
    follow_book_price(s, out, l, centered_guard(l, held_by(l.guard.valuation, *target)));
  }
  s.review_guard_soon(l);
}

// Handles the timer GUARD_REVIEW: moves one step towards repeated trades or tight quotes.
[[gnu::cold]] inline void review_guard(State& s, Emitter& out, Listing& l) {
  auto next = next_guard_step(s, l);
  l.guard.review_ns = 0;
  l.guard.strays = l.guard.strays > 0;
  if (!next) return follow_thin_quotes(s, out, l);
  auto [price, needed] = *next;
  PriceDiscovery& seen = l.discovery;
  seen.thin_step_ns = 0;
  seen.run_qty = std::max<int64_t>(seen.run_qty - needed / kGuardSteps, 0);
  seen.doubt_qty = std::min(seen.doubt_qty, std::max(needed, l.instrument.lot_size + 1));
  follow_book_price(s, out, l, centered_guard(l, price));
}

using Protection = std::pair<uint32_t, uint8_t>;  // basis points, and whether an operator set them
inline Protection protection_of(const Listing& l) {
  return {l.guard.valuation.protection_bp, l.guard.valuation.is_explicit};
}

[[gnu::cold]] inline Protection default_protection(const State& s) {
  return {has_edition(s, kProtectingEditions) ? kProtectionBp : 0, 0};
}

// Publishes a new protection setting, with the guard range that follows from it.
[[gnu::cold]] inline void set_protection(State& s, Emitter& out, Listing& l, Protection setting) {
  if (setting == protection_of(l)) return;
  ValuationChanged &own = l.guard.valuation, former = own;
  std::tie(own.protection_bp, own.is_explicit) = setting;  // the range follows from the new width
  if (!own.is_stale) own = centered_guard(l, !own.protection_bp ? 0 : own.price ? own.price : l.valuation_price());
  publish_guard(s, out, l, std::exchange(own, former));
}

// Gives an instrument the edition's price protection, unless an operator has set its own.
inline void apply_default_protection(State& s, Emitter& out, Listing& l) {
  if (!l.is_retired() && !l.perpetual && !l.guard.valuation.is_explicit)
    set_protection(s, out, l, default_protection(s));
}

// Updates all instruments' price protection after the edition or the rules version has changed.
[[gnu::cold]] inline void reapply_default_protection(State& s, Emitter& out) {
  for (auto& l : s.listings) apply_default_protection(s, out, *l);
}

inline Protection protection_of(const State& s, const SetPriceProtection& c) {
  return c.is_explicit ? Protection{c.protection_bp, 1} : default_protection(s);
}

inline Verdict judge(State& s, const SetPriceProtection& c) {
  Verdict v = refuse_listing(s, c.instrument_id);
  if (v.reason) return v;
  const Listing& l = s.at(c.instrument_id);
  if (l.perpetual) return refuse(R::INVALID_FIELD_, "a perpetual is protected by the price_band of its terms");
  if (c.protection_bp > kProtectionMaxBp) return refuse(R::INVALID_FIELD_, "protection_bp");
  return protection_of(s, c) == protection_of(l) ? refuse(R::NO_CHANGE_) : v;
}

inline void effect(State& s, Emitter& out, const SetPriceProtection& c) {
  set_protection(s, out, s.at(c.instrument_id), protection_of(s, c));
}

}  // namespace lockstep
