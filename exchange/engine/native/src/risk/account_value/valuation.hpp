// Account valuation (R8): equity, worst-case exposure, reservations and margin in one currency.
//
// A line is an account's position and open orders in one instrument. Only the lines that have changed are valued again
// (valuation_cache.hpp).
#pragma once

#include "accounts/accrued_interest.hpp"
#include "accounts/fees.hpp"
#include "risk/margin_requirements/offsets.hpp"

namespace lockstep {

// An account's cash, equity, exposure and reservations in one currency. Its equity includes cash and obligations.
// `owed` includes its payables and the cover that its short calls lack.
struct AccountValuation : Sums {
  Int256 cash;
  OwnSums own;
  Int256 reserved() const { return buys + buy_fees + own.secured; }  // `buys` includes what pairs would spend
};

// Whether a valuation takes offsets between hedges off the margin. Ignoring them is cheap, and never gives less margin.
enum class Offsets { applied, initial_only, ignored };

// The signed value of a position at a mark, or its cost if the mark is 0.
inline Int256 value_at(int64_t mark, const Listing& l, const Line& line) {
  return mark ? at_mark(line.qty, mark, l) : line.cost;
}
inline Int256 position_value(const Listing& l, const Line& line) { return value_at(l.valuation_price(), l, line); }

// A position's value as collateral. Delisted holdings have none, but short positions in them remain owed.
inline Int256 securing_value(int64_t mark, const Listing& l, const Line& line) {
  Int256 value = value_at(mark, l, line);
  return l.is_retired() ? min(value, Int256()) : value;
}

// What a position adds to equity: its value, or for a future its P&L since it was last settled.
inline Int256 equity_of(const Int256& value, const Listing& l, const Line& line) {
  return l.is_future() && value ? value - line.cost : value;
}

// The position, or for a spot pair the balance of its base asset in base units.
inline i128 held_qty(State& s, uint32_t account_id, const Listing& l) {
  if (!l.is_pair) return s.position(account_id, l.id());
  Int256 qty = floor_div(s.balance(account_id, l.base_id), l.base_scale), most(i128{1} << 100);
  return static_cast<i128>(max(-most, min(qty, most)).low());
}

// The signed position that an order of a side changes, unless the order is reduce-only. In hedge mode (R18.13) that is
// the long for a buy and the short for a sale.
inline i128 position_for_side(State& s, uint32_t account_id, const Listing& l, int side) {
  if (!s.is_hedged(account_id, l.id())) return held_qty(s, account_id, l);
  return s.side_qty(account_id, l.id(), position_side_of(side, 0));
}

// The open quantity of a side's reduce-only orders. An OCO counts with its larger order, and only if both of its orders
// are reduce-only.
[[gnu::noinline]] inline i128 reduce_only_qty(const State& s, uint32_t account_id, const Line& line, bool is_buy) {
  i128 qty = 0;
  for (auto at = s.reduce_only.lower_bound({line.instrument_id, account_id, 0, nullptr});
       at != s.reduce_only.end() && at->is_of(account_id, line.instrument_id); ++at) {
    const Order *o = at->order, *twin = s.twin_of(o);
    if (o->is_buy() != is_buy || (twin && !(twin->flags & OrderFlag::REDUCE_ONLY_))) continue;
    int64_t shared = twin && twin->order_id < o->order_id ? twin->leaves_qty : 0;
    qty += std::max<int64_t>(o->leaves_qty - shared, 0);
  }
  return qty;
}

// The size of a position less its reduce-only orders. It is negative if they exceed it.
inline i128 position_less_reduce_only(const State& s, uint32_t account_id, const Line& line) {
  return (line.qty < 0 ? -line.qty : line.qty) - reduce_only_qty(s, account_id, line, line.qty <= 0);
}

// The part of a side's reduce-only orders that `open_qty` leaves out.
[[gnu::noinline]] inline i128 uncounted_qty(const State& s, uint32_t account_id, const Line& line, bool is_buy) {
  if (s.is_hedged(account_id, line.instrument_id)) return reduce_only_qty(s, account_id, line, is_buy);
  if (is_buy == (line.qty > 0) || s.rules_version < kRules9) return 0;
  return std::max<i128>(-position_less_reduce_only(s, account_id, line), 0);
}

// How much the open orders of a side can execute. Reduce-only orders count up to the position. In hedge mode only
// opening orders count, because the others change the opposite position.
[[gnu::always_inline]] inline i128 open_qty(const State& s, uint32_t account_id, const Line& line, int side) {
  bool is_buy = side == Side::BUY_;
  i128 qty = is_buy ? line.buy_qty : line.sell_qty;
  if (!line.has_reducers) [[likely]]
    return qty;
  return qty - uncounted_qty(s, account_id, line, is_buy);
}

// A line's position and open orders at a given mark, as they would be after a change.
[[gnu::always_inline]] inline MarginLeg leg_at(const State& s, uint32_t account_id, const Listing& l, const Line& line,
                                               int64_t mark, const ExposureChange* change) {
  MarginLeg leg{&l,
                line.qty,
                line.buy_qty,
                line.sell_qty,
                mark,
                kNoSpot,
                line.qty ? securing_value(mark, l, line) : Int256(),
                line.buy_value,
                line.sell_value};
  if (line.has_reducers) [[unlikely]] {
    leg.buy_qty = open_qty(s, account_id, line, Side::BUY_);
    leg.sell_qty = open_qty(s, account_id, line, Side::SELL_);
  }
  if (change && change->side == Side::BUY_) {
    leg.buy_value += change->value;
    leg.buy_qty += change->qty;
  } else if (change) {
    leg.sell_value += change->value;
    leg.sell_qty += change->qty;
  }
  return leg;
}

// An account's position and open orders in one instrument at its valuation price, as they would be after a change.
[[gnu::noinline]] inline MarginLeg leg_of(const State& s, uint32_t account_id, const Listing& l,
                                          const ExposureChange& c = {}) {
  static const Line none;
  const Line* line = s.account(account_id)->find(l.id());
  MarginLeg leg =
      leg_at(s, account_id, l, line ? *line : none, l.valuation_price(), c.instrument_id == l.id() ? &c : nullptr);
  leg.spot = spot_of(l);
  return leg;
}

// Whether a line has a position or an open order.
inline bool is_involved(const Line& line) { return line.qty || line.buy_qty || line.sell_qty; }

// Looks up the fees that a stake's account pays in its instrument, and caches them in the stake.
[[gnu::noinline]] inline void learn_fees(State& s, Stake& stake, const Listing& l) {
  const Account& owner = stake.owner->row;
  const FeeSchedule* f = schedule_of(s, l.id(), owner.member_id);
  stake.fee_ppm = worst_fee_ppm(f);
  stake.fixed = f && (worst_per_unit(*f) || f->per_order || f->in_received_asset) ? f : nullptr;
  static constexpr FeeSchedule no_fees{};
  stake.accrues = accrues_interest(s, l);
  if (stake.accrues && !stake.fixed) stake.fixed = &no_fees;
}

// The most that the open buys of a stake can cost in fees and accrued interest.
[[gnu::always_inline]] inline Int256 worst_buy_fee(const Stake& stake, const Listing& l, const Int256& value, i128 qty,
                                                   const ExposureChange* c) {
  Int256 fee = fee_of(value, stake.fee_ppm);
  if (!stake.fixed) [[likely]]
    return fee;
  if (stake.accrues) fee += l.worst_interest(qty);
  return fee +
         worst_fixed_fee(*stake.fixed, l, qty, stake.line->buy_orders + (c && c->side == Side::BUY_ ? c->orders : 0));
}

// How much of both assets the open orders in a spot pair would spend and receive after a change.
inline PairFlows flows_of(State& s, Stake& stake, const ExposureChange& c = {}) {
  const Line& line = *stake.line;
  const Listing& l = s.at(line.instrument_id);
  if (stake.fee_ppm == Stakes::kFeeUnknown) learn_fees(s, stake, l);
  Int256 buys = line.buy_value, sells = line.sell_value;
  i128 buy_qty = line.buy_qty, sell_qty = line.sell_qty;
  (c.side == Side::BUY_ ? buys : sells) += c.value;
  (c.side == Side::BUY_ ? buy_qty : sell_qty) += c.qty;
  Int256 bought = product(buy_qty, l.base_scale);
  if (stake.fixed && stake.fixed->in_received_asset)
    bought -= fee_of(bought, stake.fee_ppm);
  else
    buys += worst_buy_fee(stake, l, buys, buy_qty, &c);
  return {{product(sell_qty, l.base_scale), bought}, {buys, sells}};
}

// Updates an account's asset flows and its unlinked short options from a stake. Returns true for a spot pair.
[[gnu::noinline]] inline bool renew_cross(State& s, AccountEntry& a, const Listing& l, Stake& stake) {
  const Line& line = *stake.line;
  if (l.instrument.option.underlying_id && !l.underlying && line.sell_qty > line.qty)
    a.written[l.id()] = &line;
  else if (!a.written.empty())
    a.written.erase(l.id());
  if (!l.is_pair) return false;
  PairFlows now = flows_of(s, stake), former = std::exchange(a.pair_flows[l.id()], now);
  a.flows[l.base_id].exchange(former.base, now.base);
  a.flows[l.currency_id].exchange(former.quote, now.quote);
  a.total(l.base_id).buys += now.base.outgoing - former.base.outgoing;
  a.total(l.currency_id).buys += now.quote.outgoing - former.quote.outgoing;
  return true;
}

// What a leg that has its own margin adds to its account's totals, before offsets.
[[gnu::noinline]] inline OwnSums own_sums_of(const AccountLimits& limits, MarginLeg leg, const Int256& worst) {
  const Listing& l = *leg.listing;
  if (l.underlying) leg.spot = spot_with_prices(l, l.underlying->kept_mark);
  if (limits.account_type == AccountType::MARGIN_)
    return {abs(leg.value), worst, own_margin(limits, leg, kInitial), own_margin(limits, leg, kMaintenance), {}, 1, 0};
  return {{}, {}, {}, {}, secured_cash(leg), 1, l.underlying && l.is_call_option() && leg.low() < 0};
}

// What a line adds to its account's valuation, after `change` if there is one. If the instrument has its own margin, it
// also sets `*own`.
[[gnu::flatten]] inline Sums sums_of(State& s, Stake& stake, Listing& l, const ExposureChange* change, OwnSums* own) {
  const Line& line = *stake.line;
  if (!is_involved(line) && !change) return {};
  if (stake.fee_ppm == Stakes::kFeeUnknown) learn_fees(s, stake, l);
  MarginLeg leg = leg_at(s, stake.owner->row.account_id, l, line, s.stakes.mark_for(stake, l), change);
  const Int256 &value = leg.value, &buys = leg.buy_value;
  Int256 sold = leg.sold(), worst = leg.worst_case(sold);
  if (line.has_reducers) [[unlikely]]
    sold = max(sold, leg.at_mark(line.sell_qty));
  Int256 buy_fees = worst_buy_fee(stake, l, buys, leg.buy_qty, change),
         sell_fees = fee_of(leg.sell_value, stake.fee_ppm);
  if (stake.fixed) [[unlikely]]
    sell_fees += worst_fixed_fee(*stake.fixed, l, leg.sell_qty, 0);
  if (own && l.has_own_margin) *own = own_sums_of(stake.owner->limits, leg, worst);
  bool is_future = l.is_future();
  Sums sums{.equity = equity_of(value, l, line),
            .gross = abs(value),
            .worst = worst,
            .buys = is_future ? Int256() : buys,
            .fees = buy_fees + sell_fees,
            .buy_fees = buy_fees,
            .owed = !is_future && line.qty < 0 && !l.underlying ? max(-value - buys, Int256()) : Int256(),
            .exposure = abs(value) + max(buys, sold),
            .shorts = line.qty < 0,
            .unbounded = !l.is_bounded};
  if (l.underlying && !change) [[unlikely]]
    bound_option(sums, stake.owner->limits, l, line);
  return sums;
}

// The risk group of a stake. The stake joins it on the first call.
inline RiskGroup& join_group(Stake& stake, const Listing& l) {
  if (stake.group) return *stake.group;
  stake.group = &stake.owner->groups[{l.currency_id, risk_group_of(l)}];
  stake.group->has_extras |= !l.extras.empty();
  auto& lines = stake.group->lines;
  lines.insert(std::ranges::upper_bound(lines, l.id(), {}, &Line::instrument_id), stake.line);
  return *stake.group;
}

// Values a stake in a risk group again, updates its account's own margin totals, and drops the group's cached offsets.
[[gnu::noinline]] inline Sums renew_grouped(State& s, AccountEntry& a, Stake& stake, Listing& l) {
  OwnSums own;
  Sums sums = sums_of(s, stake, l, nullptr, &own);
  RiskGroup& group = join_group(stake, l);
  for (MarginLevel level : {kInitial, kMaintenance}) {
    group.relief[level].reset();
    if (own.legs && !l.underlying) a.highest_bp[level] = std::max(a.highest_bp[level], outright_bp(a.limits, l, level));
  }
  if (!l.underlying || own.short_calls || stake.own.short_calls) group.uncovered.reset();
  a.own_totals[l.currency_id].exchange(stake.own, own);
  stake.own = own;
  return sums;
}

// An account's entry, after its cached totals have been brought up to date.
inline AccountEntry& valued(State& s, uint32_t account_id) {
  AccountEntry& a = *s.account(account_id);
  s.stakes.refresh(a, [&](Stake& stake) {
    Listing& l = s.at(stake.line->instrument_id);
    if (l.perpetual) return;  // its margin pools stand apart (R18.5)
    if (s.has_cross_margin && renew_cross(s, a, l, stake)) return;
    bool is_grouped = l.is_grouped && a.limits.account_type;
    Sums now = is_grouped ? renew_grouped(s, a, stake, l) : sums_of(s, stake, l, nullptr, nullptr);
    a.total(l.currency_id).exchange(stake.sums, now);
    stake.sums = now;
  });
  return a;
}

// The legs of a risk group that have their own margin, sorted by instrument id.
inline std::vector<MarginLeg> legs_of(const State& s, uint32_t account_id, const RiskGroup& group,
                                      const ExposureChange& c) {
  std::vector<MarginLeg> legs;
  legs.reserve(group.lines.size());
  for (const Line* line : group.lines)
    if (const Listing& l = s.at(line->instrument_id);
        l.has_own_margin && (is_involved(*line) || c.instrument_id == l.id()))
      legs.push_back(leg_of(s, account_id, l, c));
  return legs;
}

// The value of the cover that short calls lack in one risk group.
inline Int256 missing_cover_in(const State& s, uint32_t account_id, const RiskGroup& group,
                               const ExposureChange& c = {}) {
  return uncovered_call_value(legs_of(s, account_id, group, c),
                              [&](const Listing& l) { return leg_of(s, account_id, l, c); });
}

// The value of the cover that a cash account's short calls lack, in the risk groups that use an instrument.
[[gnu::noinline]] inline Int256 missing_call_cover(State& s, uint32_t account_id, const Listing& l,
                                                   const ExposureChange& c = {}) {
  AccountEntry& a = valued(s, account_id);
  if (const Listing* changed = s.listing(c.instrument_id); changed && changed->underlying)
    join_group(s.stakes.of(a, s.line_of(a, changed->id())), *changed);
  auto in_group = [&](uint32_t id) {
    auto found = a.groups.find({l.currency_id, id});
    return found == a.groups.end() ? Int256() : missing_cover_in(s, account_id, found->second, c);
  };
  Int256 cost = in_group(risk_group_of(l));
  std::set<uint32_t> others;
  for (const Listing* option : (l.underlying ? *l.underlying : l).extra_of)
    if (uint32_t id = risk_group_of(*option); id != risk_group_of(l) && others.insert(id).second) cost += in_group(id);
  return cost;
}

// Takes the offsets between hedges off an account's own margin. `changed` is the risk group of the change, if any.
[[gnu::noinline]] inline void apply_offsets(State& s, AccountEntry& a, uint32_t currency, OwnSums& own, Offsets offsets,
                                            const RiskGroup* changed = nullptr, const ExposureChange& change = {}) {
  if (a.limits.account_type != AccountType::MARGIN_) return;
  uint32_t account_id = a.row.account_id;
  for (auto at = a.groups.lower_bound({currency, 0}); at != a.groups.end() && at->first.first == currency; ++at) {
    RiskGroup& group = at->second;
    for (MarginLevel level : {kInitial, kMaintenance}) {
      if (level == kMaintenance && offsets == Offsets::initial_only) break;
      bool is_changed = (&group == changed || group.has_extras) && level == kInitial;  // maintenance ignores orders
      auto compute = [&](const ExposureChange& c) {
        return margin_offset(
            a.limits, s.at(at->first.second), legs_of(s, account_id, group, c),
            [&](const Listing& l) { return leg_of(s, account_id, l, c); }, level);
      };
      if (!is_changed && (!group.relief[level] || group.has_extras)) group.relief[level] = compute({});
      (level == kInitial ? own.initial : own.maintenance) -= is_changed ? compute(change) : *group.relief[level];
    }
  }
}

// Adds an account's obligations, its own margin totals and the cover that its short calls lack to a valuation.
[[gnu::noinline]] inline void add_dues_and_groups(State& s, AccountEntry& a, uint32_t currency, AccountValuation& w) {
  if (auto dues = a.dues.find(currency); dues != a.dues.end()) {
    w.equity += dues->second.receivable - dues->second.payable;
    w.owed += dues->second.payable;
  }
  if (auto own = a.own_totals.find(currency); own != a.own_totals.end()) w.own = own->second;
  if (!w.own.short_calls) return;
  for (auto at = a.groups.lower_bound({currency, 0}); at != a.groups.end() && at->first.first == currency; ++at) {
    RiskGroup& group = at->second;
    if (!group.uncovered || group.has_extras) group.uncovered = missing_cover_in(s, a.row.account_id, group);
    w.owed += *group.uncovered;
  }
}

// Values an account in one currency.
inline AccountValuation value_account(State& s, uint32_t account_id, uint32_t currency,
                                      Offsets offsets = Offsets::applied) {
  AccountEntry& a = valued(s, account_id);
  AccountValuation w{a.total(currency), s.balance(account_id, currency), {}};
  w.equity += w.cash;
  if (s.has_cross_margin) add_dues_and_groups(s, a, currency, w);
  if (w.own.legs && offsets != Offsets::ignored) apply_offsets(s, a, currency, w.own, offsets);
  return w;
}

// An account's valuation as it would be after a change to its open orders, in the currency of that change.
struct ProspectiveValuation : AccountValuation {
  Int256 instrument_exposure;  // the worst-case exposure in the instrument of the change
  bool is_worse;  // whether the change raises that exposure
};

// Values an account as it would be after a change to its open orders, in the currency of that change.
inline ProspectiveValuation value_account(State& s, uint32_t account_id, const ExposureChange& change,
                                          Offsets offsets = Offsets::applied) {
  Listing& l = s.at(change.instrument_id);
  AccountEntry& a = *s.account(account_id);
  ProspectiveValuation then{value_account(s, account_id, l.currency_id, Offsets::ignored), {}, false};
  Stake& stake = s.stakes.of(a, s.line_of(a, l.id()));
  const RiskGroup* group = l.is_grouped && a.limits.account_type ? &join_group(stake, l) : nullptr;
  OwnSums own;
  Sums changed = sums_of(s, stake, l, &change, group ? &own : nullptr);
  then.exchange(stake.sums, changed);
  if (group) then.own.exchange(stake.own, own);
  if (then.own.legs && offsets != Offsets::ignored)
    apply_offsets(s, a, l.currency_id, then.own, offsets, group, change);
  then.instrument_exposure = changed.worst;
  then.is_worse = changed.worst > stake.sums.worst;
  return then;
}

}  // namespace lockstep
