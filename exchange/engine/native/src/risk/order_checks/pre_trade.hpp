// Pre-trade risk checks (R8) of new orders and replaces. validation.hpp sets their order.
//
// An account without limits passes all of them. An order that neither raises the exposure nor opens a position passes
// checks 11 to 13, so an account can always reduce.
#pragma once

#include "fences/refusals.hpp"
#include "risk/order_checks/rejection_details.hpp"
#include "risk/order_checks/headroom_checks.hpp"
#include "risk/order_checks/limit_details.hpp"
#include "risk/order_checks/order_holds.hpp"
#include "risk/account_limits/order_rate.hpp"
#include "risk/order_checks/pair_funds.hpp"
#include "risk/kill_switches/reduce_only_accounts.hpp"
#include "risk/account_limits/restricted_list.hpp"
#include "risk/account_value/stale_positions.hpp"
#include "accounts/trade_booking.hpp"
#include "risk/order_checks/unconfirmed_prices.hpp"
#include "risk/order_checks/static_band_and_collar.hpp"

namespace lockstep {

// A new order or replace as the pre-trade checks see it: what it adds to an account's risk.
struct RiskRequest {
  uint32_t flags;  // those of a new or replaced order, and 0 when the engine extends an order
  uint32_t account_id;
  Listing& listing;
  int64_t order_qty;
  ExposureChange change;
  int64_t price;  // the price at which the order is reserved
  int64_t limit = 0;  // the order's own limit
  int64_t stop_price = 0;
  bool is_request = true;  // false where the engine extends an order that it has accepted
};

// Whether an order is a stop to buy an option, with any limit near its stop price. It will trade near that price, so
// its distance from today's mark is no loss.
inline bool is_stop_loss(const RiskRequest& ask) {
  return ask.listing.underlying && ask.stop_price && ask.change.side == Side::BUY_ &&
         ask.limit - ask.stop_price <= closing_range(ask.listing, ask.stop_price);
}

inline bool counts_slippage(const AccountLimits& limits, const Listing& l) {
  return counts_slippage(l) && limits.account_type == AccountType::MARGIN_;
}

// Whether a request adds no risk. Where slippage needs margin, a sale's lower limit does add risk.
inline bool adds_nothing(const AccountLimits& limits, const RiskRequest& ask) {
  const ExposureChange& c = ask.change;
  return c.qty <= 0 && c.value <= Int256() && (c.side == Side::BUY_ || !counts_slippage(limits, ask.listing));
}

// Whether a request adds quantity that, with the open orders of its side, exceeds the position that they close.
[[gnu::always_inline]] inline bool opens(const State& s, const RiskRequest& ask, const Line& line) {
  const ExposureChange& c = ask.change;
  i128 closable = c.side == Side::BUY_ ? -line.qty : line.qty;
  return c.qty > 0 && open_qty(s, ask.account_id, line, c.side) + c.qty > closable;
}

// An instrument's average daily volume, cached in its listing; 0 = it has none.
inline int64_t adv_of(const State& s, Listing& l) {
  if (l.adv_in != s.stakes.era()) [[unlikely]] {
    auto found = s.adv_qty.find(l.id());
    l.adv_qty = found == s.adv_qty.end() ? 0 : found->second;
    l.adv_in = s.stakes.era();
  }
  return l.adv_qty;
}

// Checks the position limit (R8.9), the share of the daily volume (R8.10), and that a cash account opens no future.
[[gnu::always_inline]] inline Reason refuse_position(State& s, const AccountLimits& limits, const RiskRequest& ask,
                                                     const Line& line) {
  const ExposureChange& c = ask.change;
  if (limits.max_position && c.qty > 0) {
    i128 held = ask.listing.is_pair ? held_qty(s, ask.account_id, ask.listing) : line.qty;
    i128 worst = open_qty(s, ask.account_id, line, c.side) + c.qty + (c.side == Side::BUY_ ? held : -held);
    if (worst > position_limit(*s.account(ask.account_id), ask.listing))
      return above_position_limit(s, ask.listing, ask.account_id, worst);
  }
  int64_t adv = limits.adv_bp && c.qty > 0 ? adv_of(s, ask.listing) : 0;
  if (adv && i128{ask.order_qty} * kBasisPoints > i128{adv} * limits.adv_bp)
    return above_daily_volume(s, ask.listing, adv, limits.adv_bp, ask.order_qty);
  if (limits.account_type == AccountType::CASH_ && ask.listing.is_future() && !ask.listing.perpetual &&
      opens(s, ask, line))
    return R::ACCOUNT_TYPE_NOT_ALLOWED_;
  return 0;
}

// Whether a cash account cannot pay for a buy, or cannot secure a put that it writes.
inline bool lacks_cash(State& s, const RiskRequest& ask, const Line& line, const ProspectiveValuation& then) {
  const ExposureChange& c = ask.change;
  const Listing& l = ask.listing;
  if (l.is_future() || !(c.side == Side::BUY_ ? c.value > Int256() : l.is_put_option() && opens(s, ask, line)))
    return false;
  if (c.side == Side::BUY_ && line.buy_qty + c.qty <= -line.qty) {
    if (!l.is_put_option()) return then.reserved() > then.cash;
    // The cash that secures a put can buy it back, for at most its strike.
    return ask.price > l.strike() || then.reserved() - then.own.secured > then.cash;
  }
  // If a bust has left the account owing securities, the cash to buy them back buys nothing else.
  return then.reserved() + then.owed > then.cash || has_deficit_elsewhere(s, ask.account_id, l.currency_id);
}

// Whether a cash account's sale would be short, or would leave a written call uncovered.
inline bool lacks_securities(State& s, const RiskRequest& ask, const Line& line, const ProspectiveValuation& then) {
  const Listing& l = ask.listing;
  bool is_opening = opens(s, ask, line);
  if (is_opening && !l.underlying) return true;
  bool needs_cover = l.underlying ? is_opening && l.is_call_option() : ask.change.qty > 0 && !l.options.empty();
  return needs_cover && then.own.short_calls && missing_call_cover(s, ask.account_id, l, ask.change) > Int256();
}

// Runs checks R8.11 to R8.13 on a valuation that includes the request. `initial` is a margin account's initial margin,
// and `raises` says whether the request adds risk.
inline Reason refuse_money(State& s, const AccountLimits& limits, const RiskRequest& ask,
                           const ProspectiveValuation& then, const Int256& initial, bool raises) {
  const ExposureChange& c = ask.change;
  bool cash = limits.account_type == AccountType::CASH_;
  bool is_margin = limits.account_type == AccountType::MARGIN_;
  Line& line = s.line(ask.account_id, c.instrument_id);
  bool is_called = is_in_margin_call(s, ask.account_id, ask.listing.currency_id);
  if (raises && (is_called || (is_margin && has_deficit_elsewhere(s, ask.account_id, ask.listing.currency_id))))
    return R::ACCOUNT_IN_MARGIN_CALL_;
  // Losses use credit too. Otherwise a colluding account could win the limit again and again.
  Int256 on_credit = then.worst + max(-then.equity, Int256());
  if (raises && limits.credit_limit && Int256(limits.credit_limit) < on_credit) return R::CREDIT_LIMIT_EXCEEDED_;
  if (cash && lacks_cash(s, ask, line, then)) return R::INSUFFICIENT_CASH_;
  if (cash && c.side != Side::BUY_ && lacks_securities(s, ask, line, then)) return R::INSUFFICIENT_POSITION_;
  if (is_margin && raises && then.equity - then.fees < initial) return R::INSUFFICIENT_MARGIN_;
  if (limits.concentration_bp && raises &&
      times(then.instrument_exposure, kBasisPoints) > times(then.equity, limits.concentration_bp))
    return R::CONCENTRATION_EXCEEDED_;
  if ((limits.flags & AccountFlag::PATTERN_DAY_TRADER_) && raises &&
      (s.rules_version < kRules9 || ask.listing.currency == "USD")) {
    if (then.equity < kDayTraderEquity && has_used_day_trades(*s.account(ask.account_id)))
      return R::DAY_TRADE_LIMIT_REACHED_;
  }
  return 0;
}

inline Int256 initial_of(const AccountValuation& w, const AccountLimits& limits) {
  return bp_rounded_up(w.worst - w.own.worst, margin_bp(limits, kInitial)) + w.own.initial;
}

// Checks a margin account on its whole pool of assets. `then` is its valuation in the request's currency.
inline Reason refuse_on_margin(State& s, const AccountLimits& limits, const RiskRequest& ask,
                               ProspectiveValuation& then, bool raises, Offsets offsets) {
  uint32_t account_id = ask.account_id, currency = ask.listing.currency_id;
  if (!s.has_cross_margin) return refuse_money(s, limits, ask, then, initial_of(then, limits), raises);
  CollateralValuation whole = link_of(s, currency) ? value_collateral(s, account_id, currency, ask.change, offsets)
                                                   : own_collateral(s, account_id, currency, then, ask.change);
  then.equity = whole.equity;
  then.worst = whole.worst;
  then.instrument_exposure = whole.instrument_exposure;
  then.fees = whole.fees;
  return refuse_money(s, limits, ask, then, whole.initial(limits), raises);
}

// Checks a margin account again with the offsets between its hedges, after it has failed without them.
[[gnu::noinline]] inline Reason refuse_with_offsets(State& s, const AccountLimits& limits, const RiskRequest& ask,
                                                    bool raises) {
  constexpr Offsets offsets = Offsets::initial_only;
  ProspectiveValuation then = value_account(s, ask.account_id, ask.change, offsets);
  Int256 initial = initial_of(then, limits);
  Reason reason = refuse_on_margin(s, limits, ask, then, true, offsets);
  if (!reason || raises) return reason;
  if (is_stop_loss(ask)) return 0;
  // A margin account's request passes if it does not raise the margin.
  return initial > initial_of(value_account(s, ask.account_id, ask.listing.currency_id, offsets), limits) ? reason : 0;
}

// Remembers a rejected change, from which the rejection's detail is written (rejection_details.hpp).
inline Reason note_refusal(State& s, const RiskRequest& ask, Reason reason) {
  if (reason && s.rules_version >= kRules10) s.refused = {ask.account_id, ask.change};
  return reason;
}

// Runs checks R8.11 to R8.13 on an exact valuation, and renews the account's headroom if they pass.
[[gnu::noinline]] inline Reason refuse_by_valuation(State& s, const AccountLimits* limits, const RiskRequest& ask) {
  AccountEntry& a = *s.account(ask.account_id);
  ProspectiveValuation then = value_account(s, ask.account_id, ask.change, Offsets::ignored);
  bool raises = then.is_worse || opens(s, ask, s.line_of(a, ask.change.instrument_id));
  Reason reason;
  if (limits->account_type != AccountType::MARGIN_) {
    reason = refuse_money(s, *limits, ask, then, {}, raises);
  } else {
    // Offsets only lower the margin, so a request that passes without them, as if it added risk, needs no more work.
    bool has_offsets = !a.groups.empty();
    reason = refuse_on_margin(s, *limits, ask, then, raises || has_offsets, Offsets::ignored);
    if (reason && has_offsets) reason = refuse_with_offsets(s, *limits, ask, raises);
  }
  if (!reason && !then.unbounded) renew_headroom(s, a);
  return note_refusal(s, ask, reason);
}

// Rejects an order of an account that waits for clearing to book an event (R20.3). Perpetuals are exempt, because they
// have their own wallets, which no such event touches.
[[gnu::cold]] inline Reason refuse_fenced(State& s, const AccountLimits& limits, const RiskRequest& ask) {
  const ExposureChange& c = ask.change;
  if (ask.listing.perpetual || !ask.is_request) return 0;
  bool is_buy = c.side == Side::BUY_, spends_cash = is_buy && limits.account_type == AccountType::CASH_;
  i128 held = held_qty(s, ask.account_id, ask.listing);
  i128 open = open_qty(s, ask.account_id, s.line(ask.account_id, c.instrument_id), c.side) + c.qty;
  bool reduces = !spends_cash && open <= (is_buy ? -held : held);
  std::string event = fence::awaited_by_order(s, ask.account_id, ask.listing, reduces);
  if (event.empty()) return 0;
  s.perpetuals.refusal = fence::detail(event);
  return R::AWAITS_CLEARING_;
}

// Rejects a cash account's buy that leaves too little cash for commissions (R20.7). A buy that lacks cash even without
// commissions is left to the later checks.
[[gnu::noinline]] inline Reason refuse_commission(State& s, const AccountLimits& limits, const RiskRequest& ask) {
  const ExposureChange& c = ask.change;
  const Listing& l = ask.listing;
  if (limits.account_type != AccountType::CASH_ || c.side != Side::BUY_ || l.is_future()) return 0;
  Int256 commission = commission_reserve(s, ask.account_id, l.currency_id, c);
  if (!commission) return 0;
  AccountValuation then = value_account_with(s, ask.account_id, l.currency_id, c, Offsets::applied);
  then.buys +=
      flow_with(s, ask.account_id, l.currency_id, c).outgoing - flow_with(s, ask.account_id, l.currency_id).outgoing;
  Int256 left = then.cash - then.reserved() - then.owed;
  const Line& line = s.line(ask.account_id, c.instrument_id);
  bool buys_back = line.buy_qty + c.qty <= -line.qty;
  if (left.negative() || left >= commission || buys_back) return 0;
  s.perpetuals.refusal =
      needs_text("buying with commission", then.reserved() + commission, then.cash - then.owed, l.currency);
  return R::INSUFFICIENT_CASH_;
}

// Runs the checks that only some accounts have. Those accounts are fenced or pay commissions (R20), or are frozen
// (R16.10), reduce-only (R9.6), in a family (R8.14) or in hedge mode (R18.13).
[[gnu::noinline]] inline Reason refuse_by_account_status(State& s, const AccountEntry& a, const RiskRequest& ask) {
  const ExposureChange& c = ask.change;
  uint32_t id = ask.account_id;
  if (Reason r = s.fences.of_account.contains(id) ? refuse_fenced(s, a.limits, ask) : 0) return r;
  if (Reason r = s.has_commissions ? refuse_commission(s, a.limits, ask) : 0) return r;
  if (is_frozen(s, id)) return frozen_reason(a.limits, c.side);
  if (!a.row.parent_id && !a.row.reduce_only && !a.row.hedge_mode && a.sub_accounts.empty()) return 0;
  auto is_refused = [&](const std::string& detail) {
    if (!detail.empty()) s.perpetuals.refusal = detail;
    return !detail.empty();
  };
  i128 more = std::max<i128>(c.qty, 0) * (c.side == Side::BUY_ ? 1 : -1);
  if (ask.flags & OrderFlag::REDUCE_ONLY_) {
    if (s.reduce_only_accounts.contains(id))
      s.moved.push_back({id, c.instrument_id});  // its other orders make room after this command
  } else if (is_refused(reduce_only_breach(s, id, ask.listing, more))) {
    return R::ACCOUNT_REDUCE_ONLY_;
  }
  if (more && exceeds_main_order_qty(s, id, ask.listing, ask.order_qty))
    return above_main_account_qty(s, ask.listing, id, ask.order_qty);
  if (is_refused(family_position_breach(s, id, ask.listing, more)) ||
      is_refused(hedge_side_breach(s, a, ask.listing, more)))
    return R::POSITION_LIMIT_EXCEEDED_;
  return is_over_family_credit(s, id, ask.listing, c) ? R::CREDIT_LIMIT_EXCEEDED_ : 0;
}

// Runs checks R8.9 to R8.13. Returns the reject reason, or 0 if they pass.
[[gnu::hot]] inline Reason refuse_exposure(State& s, const RiskRequest& ask) {
  const AccountLimits* limits = limits_of(s, ask.account_id);
  if (!limits || adds_nothing(*limits, ask)) return 0;
  AccountEntry& a = *s.account(ask.account_id);
  if (a.has_owner_checks) [[unlikely]]
    if (Reason r = refuse_by_account_status(s, a, ask)) return note_refusal(s, ask, r);
  Line& line = s.line_of(a, ask.change.instrument_id);
  if (Reason r = refuse_position(s, *limits, ask, line)) return r;
  if (ask.listing.perpetual) return 0;
  if (s.stale_count || !s.lagging.empty()) [[unlikely]]
    if (Reason r = refuse_at_worst_prices(s, *limits, ask.change, ask.order_qty)) return note_refusal(s, ask, r);
  if (ask.listing.is_pair) return note_refusal(s, ask, refuse_pair_funds(s, *limits, ask.change));
  bool is_uncovered =
      limits->account_type == AccountType::CASH_ && ask.change.side != Side::BUY_ && opens(s, ask, line);
  if (!is_uncovered && fits_headroom(s, a, ask.listing, line, ask.change)) [[likely]]
    return 0;
  return refuse_by_valuation(s, limits, ask);
}

// An order's open quantity and its notional, in price units.
struct OpenAmount {
  i128 qty, value;
};

// What an order adds to the reservations when it goes from `former` to `now`. Only one order of an OCO on one side can
// execute, so what it shares with its `twin` is reserved only once.
inline OpenAmount added_exposure(OpenAmount now, OpenAmount former, const Order* twin) {
  OpenAmount other = twin ? OpenAmount{twin->leaves_qty, twin->open_value()} : OpenAmount{0, 0};
  return {std::max(now.qty, other.qty) - std::max(former.qty, other.qty),
          std::max(now.value, other.value) - std::max(former.value, other.value)};
}

// Runs checks R8.9 to R8.13 when the engine extends a NewOrder or an Order by a quantity and notional, up to a price.
template <class AnyOrder>
Reason refuse_extension(State& s, const AnyOrder& o, OpenAmount more, int64_t price) {
  Listing& l = s.at(o.instrument_id);
  ExposureChange change{l.id(), o.side, more.qty, product(more.value, l.scale64), 1};
  int64_t stop_price = 0;
  if constexpr (std::is_same_v<AnyOrder, Order>) {
    change.orders = o.is_suspended();
    stop_price = o.terms().stop_price;
  }
  std::string detail = s.perpetuals.refusal;
  Reason reason = refuse_exposure(
      s, {0, o.account_id, l, static_cast<int64_t>(more.qty), change, price, o.price, stop_price, false});
  s.perpetuals.refusal = detail;  // no rejection reports this check, so it must not leave a detail behind
  return reason;
}

// Caps what a reduce-only order adds at the position that other such orders leave. In hedge mode it adds nothing,
// because `open_qty` does not count it.
template <class AnyOrder>
i128 cap_reduce_only(State& s, const AnyOrder& o, const Order* twin, i128 qty) {
  if (!(o.flags & OrderFlag::REDUCE_ONLY_) || s.rules_version < kRules9) [[likely]]
    return qty;
  if (twin && !(twin->flags & OrderFlag::REDUCE_ONLY_)) return qty;
  if (s.is_hedged(o.account_id, o.instrument_id)) return 0;
  i128 left = position_less_reduce_only(s, o.account_id, s.line(o.account_id, o.instrument_id));
  return std::min(qty, left) - std::min<i128>(left, 0);
}

// Runs checks R8.9 to R8.13 on a new order. Returns the reject reason or 0.
inline Reason refuse_new_exposure(State& s, Listing& l, const NewOrder& o, const OrderTerms& t) {
  if (!t.parent_cl_ord_id.empty()) return 0;  // an exit is checked when it starts to work
  int64_t worst = order_protection(s, l, o, t).worst;
  if (l.has_own_margin && o.price && counts_slippage(s.account(o.account_id)->limits, l)) [[unlikely]]
    worst = o.price;
  Order* twin = nullptr;
  if (worst && !t.oco_cl_ord_id.empty()) {
    twin = linked_order(s, o, t.oco_cl_ord_id);
    if (twin->side != o.side) twin = nullptr;
  }
  OpenAmount more = added_exposure({o.order_qty, static_cast<i128>(worst) * o.order_qty}, {0, 0}, twin);
  Int256 value = worst ? product(more.value, l.scale64) : kUnknownValue;
  ExposureChange change{o.instrument_id, o.side, cap_reduce_only(s, o, twin, more.qty), value, 1};
  return refuse_exposure(s, {o.flags, o.account_id, l, o.order_qty, change, worst, o.price, t.stop_price});
}

// Runs checks R8.3, R8.5 to R8.7 and R8.9 to R8.13 on a replace. One that only lowers the quantity passes. `converted`
// is the order with its new type or time in force, if it gets one.
inline Reason refuse_replace(State& s, Order* o, int64_t order_qty, int64_t price, const OrderTerms& terms,
                             uint32_t session_id, const NewOrder* converted) {
  Listing& l = *s.listing(o->instrument_id);
  if (is_held(s, o)) [[unlikely]]
    return R::RESTRICTED_;
  if (order_qty <= o->order_qty && price == o->price && !converted && terms == o->terms()) return 0;
  if (is_restricted(s, o->member_id, o->account_id, o->instrument_id)) return R::RESTRICTED_;
  if (is_rate_exceeded(s, o->member_id, o->account_id, session_id)) return above_order_rate(s, o->account_id);
  const AccountLimits* limits = limits_of(s, o->account_id);
  if (!limits) return 0;
  if (order_qty > o->order_qty && is_order_too_large(*limits, l, order_qty))
    return above_account_qty(s, l, *limits, order_qty);
  bool has_limit = price && o->ord_type != OrdType::PEGGED_;
  int64_t worst =
      has_limit ? risk_check_price(l, o->side, price)
                : (converted ? order_protection(s, l, *converted, terms) : order_protection(s, l, *o, terms)).worst;
  i128 whole = static_cast<i128>(worst) * order_qty;
  if (limits->max_order_notional && Int256(limits->max_order_notional) < product(whole, l.scale64) &&
      whole > static_cast<i128>(o->reserved_price()) * o->order_qty)
    return above_account_value(s, l, *limits, worst, order_qty);
  bool moves = price != o->price || terms.stop_price != o->terms().stop_price;
  int64_t stop_price = o->is_waiting || o->is_suspended() ? terms.stop_price : 0;
  if (moves && breaks_collar(s, *limits, l, o->side, price, stop_price)) return R::PRICE_OUTSIDE_COLLAR_;
  if (o->is_suspended()) return 0;
  if (has_limit && counts_slippage(*limits, l)) worst = price;
  int64_t qty = std::max<int64_t>(order_qty - o->cum_qty, 0);
  OpenAmount more =
      added_exposure({qty, static_cast<i128>(qty) * worst}, {o->leaves_qty, o->open_value()}, s.twin_of(o));
  Int256 value = more.qty > 0 && !worst ? kUnknownValue : product(more.value, l.scale64);
  ExposureChange change{o->instrument_id, o->side, cap_reduce_only(s, *o, s.twin_of(o), more.qty), value};
  return refuse_exposure(s, {o->flags, o->account_id, l, order_qty, change, worst, price, terms.stop_price});
}

}  // namespace lockstep
