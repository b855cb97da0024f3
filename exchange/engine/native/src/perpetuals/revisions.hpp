// R18.10: bust or correct a trade in a perpetual.
#pragma once

#include "control/admin.hpp"
#include "perpetuals/booking.hpp"
#include "risk/order_checks/rejection_details.hpp"

namespace lockstep::perp {

// The buyer's position or the seller's.
inline PositionEntry& party(State& s, const TradeRecord& r, bool is_buyer) {
  return kept_position(s, s.orders.find(is_buyer ? r.buy_order_id : r.sell_order_id));
}

// Whether both sides can pay for a trade becoming `now`, which has no quantity in a bust.
[[gnu::cold]] inline Verdict judge_revision(State& s, const TradeRecord& r, const TradeRecord& now) {
  Listing& l = s.at(r.instrument_id);
  i128 mark = l.perpetual->mark;
  PositionEntry spares[2];
  auto position = [&](uint64_t order_id, PositionEntry& spare) -> const PositionEntry& {
    const Order* o = s.orders.find(order_id);
    return position_or(s, o->account_id, l, side_for(s, o->account_id, o->side, o->flags), spare);
  };
  const PositionEntry &buyer = position(r.buy_order_id, spares[0]), &seller = position(r.sell_order_id, spares[1]);
  Int256 moved =
      buyer.pool() == seller.pool() ? 0 : size_of(l, (mark - r.price) * r.qty - (mark - now.price) * now.qty);
  for (bool is_buyer : {true, false}) {
    Int256 loss = is_buyer ? now.buy_fee - r.buy_fee + moved : now.sell_fee - r.sell_fee - moved;
    const PositionEntry& p = is_buyer ? buyer : seller;
    std::string who = is_buyer ? "the buyer's wallet" : "the seller's wallet";
    uint64_t forced_id = std::max(p.forced_trade_id, p.other ? p.other->forced_trade_id : 0);
    if (now.qty != r.qty && forced_id > r.trade_id)
      return refuse(R::TRADE_FINAL_, who + " was liquidated or deleveraged since, in trade " +
                                         std::to_string(forced_id) + "; correct the price instead, or settle in cash");
    Int256 means = worth_of(s, p.pool()).equity;
    if (p.is_isolated()) means += max(worth_of(s, p.wallet()).surplus(), 0);
    if (loss > max(means, 0)) return refuse(R::INSUFFICIENT_BALANCE_, needs_text(who, loss, means, l.currency));
  }
  return permit();
}

inline void pay_revised(State& s, Emitter& out, const TradeRecord& r, const PositionEntry& p, const Int256& realised,
                        const Int256& fee) {
  s.perpetuals.add(p.pool(), realised - fee);
  s.add_cash(0, p.listing->currency_id, fee);
  if (realised) out.emit(VariationSettled{p.account_id, r.instrument_id, r.price, {}, realised, r.currency});
}

// What was taken from a side beyond its size counts for the other, and so does its margin.
inline void merge_sides(State& s, Emitter& out, const TradeRecord& r, PositionEntry& flipped) {
  PositionEntry *source = &flipped, *target = flipped.other;
  Int256 qty = source->side_qty + target->side_qty;
  if (qty && side_holding(!qty.negative()) == source->side)
    std::swap(source, target);  // a trade between the two has flipped both
  target->side_qty += std::exchange(source->side_qty, {});
  target->side_cost += std::exchange(source->side_cost, {});
  if (source->is_isolated()) s.perpetuals.move(source->pool(), target->pool(), s.perpetuals.balance(source->pool()));
  if (qty) return;
  Int256 paid = -target->side_cost;
  change_position(s, *target, 0, paid, paid);
  pay_revised(s, out, r, *target, paid, {});
}

// Runs the booking of a bust or correction. Within it, a side of a hedge may be flipped.
template <class Booking>
void revising(State& s, Emitter& out, const TradeRecord& r, Booking&& booking) {
  Listing& l = s.at(r.instrument_id);
  std::map<std::pair<uint32_t, uint8_t>, std::pair<PositionEntry*, i128>> before;
  auto note = [&](PositionEntry& p) { before.try_emplace({p.account_id, p.side}, &p, p.qty()); };
  if (l.perpetual) {
    prepare_sides(s, out, s.orders.find(r.buy_order_id), s.orders.find(r.sell_order_id));
    for (bool is_buyer : {true, false}) note(party(s, r, is_buyer));
  }
  booking();
  for (auto parties = before; auto& [key, was] : parties) {
    if (!was.first->is_flipped()) continue;
    note(*was.first->other);
    book_funding(s, out, *was.first->other);
    merge_sides(s, out, r, *was.first);
  }
  for (auto& [key, was] : before) note_quantity(s, out, *was.first, was.second);
  for (auto& [key, was] : before) {
    const PositionEntry& p = *was.first;
    if (!p.is_isolated()) continue;
    renew_warning(s, p.pool());
    PoolWorth w = worth_of(s, p.pool());
    draw(s, p, w.initial - w.equity);
    if (!w.gross) close_pool(s, out, l, p.pool());
  }
}

// Takes back a trade. A position that is then flat keeps no cost: that becomes P&L.
[[gnu::cold]] inline void unbook(State& s, Emitter& out, const TradeRecord& r) {
  for (bool is_buyer : {true, false}) {
    PositionEntry& p = party(s, r, is_buyer);
    int64_t qty = is_buyer ? -r.qty : r.qty;
    Int256 value = product(i128{qty} * r.price, r.scale), realised = is_buyer ? r.buy_realised : r.sell_realised;
    Int256 paid = p.qty() == -qty ? -p.cost() - value : -realised;
    change_position(s, p, qty, value + paid, paid);
    pay_revised(s, out, r, p, paid, is_buyer ? -r.buy_fee : -r.sell_fee);
  }
}

// Books a corrected trade, and notes its results in it.
[[gnu::cold]] inline void rebook(State& s, Emitter& out, TradeRecord& r) {
  PositionEntry &buyer = party(s, r, true), &seller = party(s, r, false);
  r.buy_realised = trade_position(s, buyer, r.qty, r.price);
  r.sell_realised = trade_position(s, seller, -r.qty, r.price);
  pay_revised(s, out, r, buyer, r.buy_realised, r.buy_fee);
  pay_revised(s, out, r, seller, r.sell_realised, r.sell_fee);
}

}  // namespace lockstep::perp
