// What an account is worth and what it could come to: marks, equity, worst case, requirements (R8);
// and the fees it pays. Of the lines of an account only those that changed are valued (valuation_cache.hpp).
#pragma once

#include "declarations.hpp"

namespace lockstep {

inline constexpr u128 kFeeScale = 1'000'000;
inline constexpr int64_t kBasisPoints = 10'000;

inline const FeeSchedule* schedule_of(const State& s, uint32_t instrument_id, uint32_t member_id) {
  if (s.fees.empty()) return nullptr;
  MemberEntry* m = s.member(member_id);
  uint16_t tier = m && m->has_limits ? m->limits.fee_tier : 0;
  auto found = s.fees.find({instrument_id, tier});
  if (found == s.fees.end()) found = s.fees.find({0, tier});
  return found == s.fees.end() ? nullptr : &found->second;
}
inline Int256 fee_of(const Int256& value, int64_t ppm) {
  if (!ppm) return {};
  if (!(value.w[3] | value.w[2] | value.w[1] >> 46)) [[likely]] {  // a rate has 17 bits
    u128 scaled = value.low() * static_cast<uint64_t>(std::abs(ppm));
    uint64_t d = kFeeScale, high = static_cast<uint64_t>(scaled >> 64), rest = high % d;
    i128 fee = i128{high / d} << 64 | divide_word(rest, static_cast<uint64_t>(scaled), d);
    return ppm > 0 ? fee : -fee;
  }
  Int256 fee = floor_div(times(value, static_cast<uint64_t>(std::abs(ppm))), kFeeScale);
  return ppm > 0 ? fee : -fee;
}
inline Int256 fee_of_side(const FeeSchedule* f, const Int256& value, int side, int aggressor) {
  if (!f) return {};
  if (!aggressor) return fee_of(value, f->auction_ppm);
  return fee_of(value, side == aggressor ? f->taker_ppm : f->maker_ppm);
}
// What buyer and seller pay. A rebate comes out of the fee of the other side: it is no larger.
struct Fees {
  Int256 buy, sell;
};
inline Fees trade_fees(const FeeSchedule* buyer, const FeeSchedule* seller, const Int256& value,
                       int aggressor) {
  Fees f{fee_of_side(buyer, value, Side::BUY_, aggressor),
         fee_of_side(seller, value, Side::SELL_, aggressor)};
  if (f.buy.negative() || f.sell.negative()) {
    Int256 buy = f.buy;
    f.buy = max(f.buy, -max(f.sell, Int256()));
    f.sell = max(f.sell, -max(buy, Int256()));
  }
  return f;
}
inline uint32_t worst_fee_ppm(const FeeSchedule* f) {
  if (!f) return 0;
  return static_cast<uint32_t>(std::max({f->maker_ppm, f->taker_ppm, f->auction_ppm, int64_t{0}}));
}

// What an order, or a replace, would add to the open orders of its side.
struct Change {
  uint32_t instrument_id = 0;
  int side = 0;
  i128 qty = 0;
  Int256 value;
};

// What an order may come to where nothing says a price: more than anybody has.
inline const Int256 kUnknownValue = Int256(i128{1} << 80) * Int256(i128{1} << 80);

// An account in one currency; its equity has the cash in it.
struct Worth : Sums {
  Int256 cash;
  Int256 reserved() const { return buys + buy_fees; }  // `buys` includes what pairs would spend
};

inline Int256 at_mark(i128 qty, int64_t mark, const Listing& l) {
  return times(product(qty, static_cast<uint64_t>(mark)), l.scale64);
}
inline Int256 value_at(int64_t mark, const Listing& l, const Line& line) {
  return mark ? at_mark(line.qty, mark, l) : line.cost;
}
inline Int256 position_value(const Listing& l, const Line& line) {
  return value_at(l.quoted_mark(), l, line);
}
// What is retired nobody can sell: it secures nothing.
inline Int256 securing_value(int64_t mark, const Listing& l, const Line& line) {
  Int256 value = value_at(mark, l, line);
  return l.is_retired() ? min(value, Int256()) : value;
}
// Of a future: what it gained since it was last settled.
inline Int256 equity_of(const Int256& value, const Listing& l, const Line& line) {
  return l.is_future() && value ? value - line.cost : value;
}

// What a position and the orders of one side come to: long and buys, or both turned round. Orders that
// only close the position are left out; those that turn it count whole, as closing it may lose what
// the rest of them needs.
inline Int256 side_case(i128 position, const Int256& value, i128 open_qty,
                        const Int256& open_value) {
  if (position >= 0) return value + open_value;
  return open_qty > -position ? open_value : Int256();
}

// The position, or for a spot pair the balance of its base asset in base units.
inline i128 held_qty(State& s, uint32_t account_id, const Listing& l) {
  if (!l.is_pair) return s.position(account_id, l.id());
  Int256 qty = floor_div(s.balance(account_id, l.base_id), l.base_scale), most(i128{1} << 100);
  return static_cast<i128>(max(-most, min(qty, most)).low());
}

// The size of a position less its reduce-only orders; negative where they overlap.
[[gnu::noinline]] inline i128 unexited_qty(const State& s, uint32_t account_id, const Line& line) {
  i128 left = line.qty < 0 ? -line.qty : line.qty;
  for (auto at = s.reduce_only.lower_bound({line.instrument_id, account_id, 0, nullptr});
       at != s.reduce_only.end() && at->is_of(account_id, line.instrument_id); ++at) {
    const Order *o = at->order, *twin = s.twin_of(o);
    if (o->is_buy() == (line.qty > 0) || (twin && !(twin->flags & OrderFlag::REDUCE_ONLY_))) continue;
    int64_t shared = twin && twin->order_id < o->order_id ? twin->leaves_qty : 0;
    left -= std::max<int64_t>(o->leaves_qty - shared, 0);
  }
  return left;
}

// What the open orders of a side can execute: reduce-only orders no more than the position.
[[gnu::always_inline]]
inline i128 open_qty(const State& s, uint32_t account_id, const Line& line, int side) {
  bool is_buy = side == Side::BUY_;
  i128 qty = is_buy ? line.buy_qty : line.sell_qty;
  if (!line.has_reducers || is_buy == (line.qty > 0) || s.rules_version < kRules9) [[likely]] return qty;
  return qty + std::min<i128>(unexited_qty(s, account_id, line), 0);
}

inline PairFlows flows_of(State& s, const AccountEntry& a, const Line& line, const Change& c = {}) {
  const Listing& l = s.at(line.instrument_id);
  Int256 buys = line.buy_value, sells = line.sell_value;
  i128 buy_qty = line.buy_qty, sell_qty = line.sell_qty;
  (c.side == Side::BUY_ ? buys : sells) += c.value;
  (c.side == Side::BUY_ ? buy_qty : sell_qty) += c.qty;
  Int256 fee = fee_of(buys, worst_fee_ppm(schedule_of(s, l.id(), a.row.member_id)));
  return {{product(sell_qty, l.base_scale), product(buy_qty, l.base_scale)}, {buys + fee, sells}};
}

// Brings an account's flows and written options up to date with a line; true for a spot pair.
[[gnu::noinline]] inline bool renew_cross(State& s, AccountEntry& a, const Listing& l, const Line& line) {
  if (l.instrument.option.underlying_id && line.sell_qty > line.qty)
    a.written[l.id()] = &line;
  else
    a.written.erase(l.id());
  if (!l.is_pair) return false;
  PairFlows now = flows_of(s, a, line), former = std::exchange(a.pair_flows[l.id()], now);
  a.flows[l.base_id].exchange(former.base, now.base);
  a.flows[l.currency_id].exchange(former.quote, now.quote);
  a.total(l.base_id).buys += now.base.outgoing - former.base.outgoing;
  a.total(l.currency_id).buys += now.quote.outgoing - former.quote.outgoing;
  return true;
}

// What a line adds to the worth of its account, or would with a change.
[[gnu::flatten]] inline Sums sums_of(State& s, Stake& stake, Listing& l, const Change* change) {
  const Line& line = *stake.line;
  if (!line.qty && !line.buy_qty && !line.sell_qty && !change) return {};
  if (stake.fee_ppm == Stakes::kFeeUnknown)
    stake.fee_ppm = worst_fee_ppm(schedule_of(s, l.id(), stake.owner->row.member_id));
  int64_t mark = s.stakes.mark_for(stake, l);
  Int256 value = line.qty ? securing_value(mark, l, line) : Int256();
  Int256 buys = line.buy_value, sells = line.sell_value;
  i128 buy_qty = line.buy_qty, sell_qty = line.sell_qty;
  if (line.has_reducers) [[unlikely]] {
    buy_qty = open_qty(s, stake.owner->row.account_id, line, Side::BUY_);
    sell_qty = open_qty(s, stake.owner->row.account_id, line, Side::SELL_);
  }
  if (change && change->side == Side::BUY_) {
    buys += change->value;
    buy_qty += change->qty;
  } else if (change) {
    sells += change->value;
    sell_qty += change->qty;
  }
  bool is_future = l.is_future();
  Int256 sold = max(sells, at_mark(sell_qty, mark, l));
  Int256 worst = max(side_case(line.qty, value, buy_qty, buys),
                     side_case(-line.qty, -value, sell_qty, sold));
  if (line.has_reducers) [[unlikely]] sold = max(sold, at_mark(line.sell_qty, mark, l));
  Int256 buy_fees = fee_of(buys, stake.fee_ppm);
  return {.equity = equity_of(value, l, line),
          .gross = abs(value),
          .worst = max(worst, Int256()),
          .buys = is_future ? Int256() : buys,
          .fees = buy_fees + fee_of(sells, stake.fee_ppm),
          .buy_fees = buy_fees,
          .owed = !is_future && line.qty < 0 ? max(-value - buys, Int256()) : Int256(),
          .exposure = abs(value) + max(buys, sold),
          .shorts = line.qty < 0};
}

// An account, with totals that are up to date.
inline AccountEntry& valued(State& s, uint32_t account_id) {
  AccountEntry& a = *s.account(account_id);
  s.stakes.refresh(a, [&](Stake& stake) {
    Listing& l = s.at(stake.line->instrument_id);
    if (s.has_cross_margin && renew_cross(s, a, l, *stake.line)) return;
    Sums now = sums_of(s, stake, l, nullptr);
    a.total(l.currency_id).exchange(stake.sums, now);
    stake.sums = now;
  });
  return a;
}
inline Worth appraise(State& s, uint32_t account_id, uint32_t currency) {
  Worth w{valued(s, account_id).total(currency), s.balance(account_id, currency)};
  w.equity += w.cash;
  return w;
}

// An account as it would be with a change, in the currency of that.
struct Prospect : Worth {
  Int256 worst_of_one;  // in the instrument of the change
  bool is_worse;        // than the worst case without it
};
inline Prospect appraise(State& s, uint32_t account_id, const Change& change) {
  Listing& l = s.at(change.instrument_id);
  Prospect then{appraise(s, account_id, l.currency_id), {}, false};
  Stake& stake = s.stakes.of(*s.account(account_id), s.line(account_id, l.id()));
  Sums changed = sums_of(s, stake, l, &change);
  then.exchange(stake.sums, changed);
  then.worst_of_one = changed.worst;
  then.is_worse = changed.worst > stake.sums.worst;
  return then;
}

// `bp` basis points of an amount, rounded up.
inline Int256 share(const Int256& value, int64_t bp) {
  return -floor_div(-times(value, static_cast<uint64_t>(bp)), static_cast<u128>(kBasisPoints));
}
inline std::pair<int64_t, int64_t> margins_bp(const AccountLimits& l) {
  return {l.initial_margin_bp ? l.initial_margin_bp : 5'000,
          l.maintenance_margin_bp ? l.maintenance_margin_bp : 2'500};
}

}  // namespace lockstep
