// R18.6: whether an account can afford an order in a perpetual, and up to which price.
#pragma once

#include "fences/refusals.hpp"
#include "orders/position_sides.hpp"
#include "perpetuals/pools.hpp"
#include "risk/edition.hpp"
#include "risk/order_checks/rejection_details.hpp"
#include "book/executable_qty.hpp"

namespace lockstep::perp {

inline constexpr const char* kStaleDetail = "positions can only be reduced until the index price is current";

// An order as it would be.
struct Ticket {
  uint32_t account_id;
  int side, flags;
  int64_t qty, price;  // its margin is computed at `price`; 0 = the mark
  uint64_t replaces = 0;  // the resting order that it stands for
  int64_t tried = 0;  // a price at which it must be able to execute
};

// Why an order is refused, or else how far through the mark it can execute.
struct Allowance {
  Reason reason;
  std::string detail;
  Int256 reach{};
};

inline PositionEntry& position_or(State& s, Listing& l, const Ticket& t, PositionEntry& spare) {
  return position_or(s, t.account_id, l, side_for(s, t.account_id, t.side, t.flags), spare);
}

// The price that is `reach` worse than the mark for a buyer (1) or seller (-1).
inline int64_t price_through(const Listing& l, int sign, const Int256& reach) {
  return as_price(signed_by(sign, reach) + l.perpetual->mark);
}

// Visits the value that each position of the family's other accounts can reach.
inline void each_relative_value(State& s, uint32_t account_id, const Listing& l, auto&& visit) {
  s.each_relative(account_id, [&](uint32_t other) {
    each_position(s, other, l.id(), [&](const PositionEntry& p) { visit(orders_of(s, p).worst()); });
  });
}

// The value that the other side of a hedge can reach.
inline Int256 of_other_side(const State& s, const PositionEntry& p) {
  return p.other ? orders_of(s, *p.other).worst() : Int256();
}

// The sum of those values.
inline Int256 of_relatives(State& s, uint32_t account_id, const Listing& l) {
  Int256 others;
  each_relative_value(s, account_id, l, [&](const Int256& value) { others += value; });
  return others;
}

// Why one owner's pools would need much less maintenance margin than a single one, or "".
[[gnu::noinline]] inline std::string splits_tiers(State& s, const PositionEntry& p, bool is_isolated,
                                                  const Int256& value, Int256 others) {
  if (others && !has_trading_edition(s, kUnsplitTiersEditions)) others = {};
  if (!value || !(others || (p.side && is_isolated))) return "";
  const Listing& l = *p.listing;
  const PerpetualTerms& terms = l.perpetual->terms;
  Int256 own = of_other_side(s, p);
  Int256 apart = maintenance_of(terms, value) + maintenance_of(terms, own),
         together = maintenance_of(terms, value + own + others);
  if (others)
    each_relative_value(s, p.account_id, l, [&](const Int256& other) { apart += maintenance_of(terms, other); });
  if (times(apart, 100) >= times(together, kSplitMaintenancePercent)) return "";
  return (std::string(others ? "the owner's accounts" : "both sides") + " would keep " + cash_text(apart) + " " +
          l.currency + " of maintenance margin, not " + cash_text(together) +
          (others ? "; use one account" : "; use cross margin"))
      .substr(0, kTextMax);
}

// Why a value is too large for a leverage, or "". Both sides of a hedge count together, and a family counts as one.
inline std::string above_tier(const Listing& l, uint32_t leverage, const Int256& value, const Int256& others) {
  Int256 cap;
  for (const MarginTier& tier : l.perpetual->terms.tiers)
    if (tier.max_leverage >= leverage) cap = tier.notional_cap;
  if (value + others <= cap || !value) return "";
  return ("leverage " + std::to_string(leverage) + " allows " + cash_text(cap) + " " + l.currency +
          ", position and orders come to " + cash_text(value + others) +
          (others ? " with those of the owner's other accounts" : ""))
      .substr(0, kTextMax);
}

[[gnu::cold]] inline std::string ends_at(const std::string& what, const Listing& l, int sign, const Int256& reach) {
  return what + " allows no price " + (sign > 0 ? "above " : "below ") +
         number_text(price_through(l, sign, reach), l.instrument.price_decimals);
}

[[gnu::cold]] inline std::string band_text(const State& s, const Listing& l) {
  std::string text = "the band around the mark";
  if (s.rules_version < kRules11) return text;
  return text + " (" + price_text(l, l.perpetual->mark) +
         (l.supplied.until_ts_ns ? ", from the index)" : ", from the stale index)");
}

// Why an order could take the open interest beyond its cap, or "". A trade raises it only if both
// sides open, so makers can go on quoting to those who close.
[[gnu::noinline]] inline std::string above_cap(State& s, Listing& l, const Ticket& t) {
  const Contract& c = *l.perpetual;
  if (!c.terms.open_interest_cap || t.flags & OrderFlag::REDUCE_ONLY_) return "";
  PositionEntry defaults;
  const PositionEntry& p = position_or(s, l, t, defaults);
  i128 opened = t.qty - std::max<i128>(-sign_of(t.side) * p.qty(), 0);
  if (l.phase != Phase::CONTINUOUS_) {  // the whole side may execute at once
    if (t.qty + orders_of(s, p, t.replaces).of(sign_of(t.side)).qty <= 0) return "";
    for (Order* o = l.book.side(t.side).market.head; o; o = o->next) opened += o->leaves_qty;
    for (auto& rung : l.book.side(t.side).rungs) opened += rung.level->auction_qty;
  } else if (!price_taken(s, l, t.side, t.price, t.qty)) {
    return "";
  }
  Int256 value = (c.open_interest + opened) * size_of(l, c.mark), cap = c.terms.open_interest_cap;
  if (opened <= 0 || value <= cap) return "";
  return "open interest is capped at " + cash_text(cap) + " " + l.currency + ", and could reach " + cash_text(value) +
         " with this order";
}

inline Int256 closing_reach(State& s, const PositionEntry& p, int64_t qty, int64_t price, uint64_t replaces) {
  PoolWorth w = worth_of(s, p.pool());
  if ((w.equity + w.doubt).negative() && s.rules_version >= kRules11)
    return w.distance(w.equity, contract_of(p).mark);  // only a liquidation uses the fund
  Int256 free = w.equity - commitments_of(s, p.pool(), w, replaces).cost, size = size_of(*p.listing, qty);
  Int256 reach = max(w.distance(free, contract_of(p).mark), quotient(free - w.maintenance, size));
  return max(reach + quotient(-fee_for(s, p, price, qty), size), 0);
}

[[gnu::noinline]] inline Allowance allowance(State& s, Listing& l, const Ticket& t) {
  PositionEntry defaults;
  const PositionEntry& p = position_or(s, l, t, defaults);
  int sign = sign_of(t.side);
  int64_t mark = l.perpetual->mark, price = t.price ? t.price : mark;
  i128 closable = -sign * p.qty();
  Sides sides = orders_of(s, p, t.replaces);
  Int256 size = size_of(l, t.qty), before = sides.worst();
  SideOrders& side = sides.of(sign);
  side.qty += t.qty;
  side.value += size * price;
  Int256 after = sides.worst();
  bool reduces = t.flags & OrderFlag::REDUCE_ONLY_ || (t.qty <= closable && after == before);
  if (!reduces && (!l.supplied.until_ts_ns || worth_of(s, p.wallet()).is_stale))
    return {R::NO_INDEX_PRICE_, kStaleDetail};
  Int256 through = t.tried ? std::max<int64_t>(sign * (t.tried - mark), 0) : 0,
         reach = at_rate(mark, l.perpetual->terms.price_band);
  if (through > reach) return {R::PRICE_OUT_OF_BAND_, ends_at(band_text(s, l), l, sign, reach)};
  if (closable > 0 && (reduces || p.is_isolated())) {
    reach = min(reach, closing_reach(s, p, static_cast<int64_t>(std::min<i128>(t.qty, closable)), price, t.replaces));
    if (t.tried && Int256(sign * (t.tried - mark)) > reach)
      return {R::INSUFFICIENT_MARGIN_, ends_at("the position's margin", l, sign, reach)};
  }
  if (reduces) return {0, "", reach};
  if (PoolWorth w = worth_of(s, p.pool()); w.surplus().negative())
    return {R::ACCOUNT_IN_MARGIN_CALL_, needs_text("maintenance margin", w.maintenance, w.equity, l.currency)};
  Int256 others = of_relatives(s, p.account_id, l);
  std::string detail = above_tier(l, p.leverage, p.other ? side.worst() + of_other_side(s, p) : side.worst(), others);
  if ((others || p.side) && detail.empty()) detail = splits_tiers(s, p, p.is_isolated(), side.worst(), others);
  if (!detail.empty() || side.qty > kPositionMax) return {R::POSITION_LIMIT_EXCEEDED_, detail};
  Int256 needed = initial_for(p, after) - initial_for(p, before) + fee_for(s, p, price, t.qty);
  Int256 spare = available(s, p.wallet(), t.replaces);
  if (Int256 all = needed + through * size; all > spare)
    return {R::INSUFFICIENT_MARGIN_, needs_text("the order", all, spare, l.currency) + " in the perpetuals wallet"};
  return {0, "", min(reach, quotient(spare - needed, size))};
}

// For a new or replaced order. A stop's price is checked when it is released.
[[gnu::noinline]] inline Reason refuse_ticket(State& s, Listing& l, Ticket t, int64_t stop_price) {
  if (fence::is_paused(s, t.account_id)) {
    s.perpetuals.refusal = fence::detail(std::string(kDefaultEvent));
    return R::AWAITS_CLEARING_;
  }
  if (stop_price)
    t.price = t.price ? t.price : stop_price;
  else if (t.price || l.phase == Phase::CONTINUOUS_)
    t.tried = t.price ? t.price : l.book.opposite(t.side).best_price();
  Allowance found = allowance(s, l, t);
  if (!found.reason && !stop_price && !(found.detail = above_cap(s, l, t)).empty())
    found.reason = R::POSITION_LIMIT_EXCEEDED_;
  s.perpetuals.refusal = found.detail;
  return found.reason;
}

inline bool has_most_orders(State& s, uint32_t account_id, Listing& l) {
  PositionEntry defaults;
  const PositionEntry& p = position_or(s, account_id, l, side_for(s, account_id, Side::BUY_, 0), defaults);
  // The first order of a list that is being checked is open, but in no book and not in `order_ids`.
  if (p.order_ids.size() + (p.other ? p.other->order_ids.size() : 0) + p.line->contingent < kOpenOrdersMax - 1)
    return false;
  size_t count = 0;
  s.account(account_id)->each_open([&](Order* o) { count += o->instrument_id == l.id(); });
  return count >= kOpenOrdersMax;
}

// An exit is checked when it starts to work.
inline Reason refuse_order(State& s, Listing& l, const NewOrder& o, const OrderTerms& t) {
  if (has_wrong_side(s, o, t)) return R::POSITION_SIDE_MISMATCH_;  // a plain order has skipped the checks of terms
  if (o.flags & (OrderFlag::ALL_OR_NONE_ | OrderFlag::DARK_BOOK_) || o.ord_type == OrdType::PEGGED_ ||
      o.time_in_force == TimeInForce::AT_THE_CLOSE_) {
    s.perpetuals.refusal = "a perpetual takes no pegged, all-or-none, at-the-close or dark order";
    return R::INVALID_COMBINATION_;
  }
  if (!(o.flags & OrderFlag::REDUCE_ONLY_) && has_most_orders(s, o.account_id, l)) {
    s.perpetuals.refusal = std::to_string(kOpenOrdersMax) + " orders are open in the perpetual; cancel one";
    return R::LIMIT_REACHED_;
  }
  if (!t.parent_cl_ord_id.empty()) return 0;
  return refuse_ticket(s, l, {o.account_id, o.side, o.flags, o.order_qty, o.price}, t.stop_price);
}

// Bounds the price of an incoming order by what its account can pay; false = it is canceled.
[[gnu::noinline]] inline bool admit_incoming(State& s, Emitter& out, Listing& l, Order* o) {
  auto& ids = kept_position(s, o).order_ids;
  std::erase_if(ids, [&](uint64_t id) {
    const Order* other = s.orders.find(id);
    return !other || other == o || !other->leaves_qty;
  });
  ids.push_back(o->order_id);
  trim(s, out, o->account_id, l.id());
  if (!o->leaves_qty) return false;
  // A stop does not need margin for the take-profit that its execution cancels.
  const Order* twin = o->terms().stop_price && s.rules_version >= kRules11 ? s.twin_of(o) : nullptr;
  Ticket ticket{o->account_id, o->side, o->flags, o->leaves_qty, o->price, twin ? twin->order_id : 0};
  auto [reason, detail, reach] = allowance(s, l, ticket);
  if (!reason && !above_cap(s, l, ticket).empty()) reason = R::POSITION_LIMIT_EXCEEDED_;
  int sign = sign_of(o->side);
  int64_t bound = price_through(l, sign, reach);
  if (!reason && !o->price) {
    if (!o->cap_price() || sign * bound < sign * o->cap_price()) s.extras_of(o).cap_price = bound;
  } else if (!reason && sign * o->price > sign * bound) {
    i128 tick = l.instrument.tick_size;
    i128 price = on_tick_table(l.instrument, (sign > 0 ? bound : bound + tick - 1) / tick * tick, o->side);
    if (1 <= price && price <= kPriceMax) {
      s.set_price(o, static_cast<int64_t>(price));
      out.emit(Restated{CancelReason::BAND_REPRICED_, o->state()});
    } else {
      reason = R::INVALID_PRICE_;
    }
  }
  if (reason) cancel(s, out, o, CancelReason::UNFUNDED_);
  return !reason;
}

// The worst price that band and margin allow a resting order now; 0 = it is refused.
[[gnu::cold]] inline int64_t furthest_price(State& s, Listing& l, const Order* o) {
  auto [reason, detail, reach] = allowance(s, l, {o->account_id, o->side, o->flags, o->leaves_qty, 0, o->order_id});
  return reason ? 0 : price_through(l, sign_of(o->side), reach);
}

}  // namespace lockstep::perp
