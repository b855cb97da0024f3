// R8.11, R13.3, R14.2: the figures on which margin is judged, across a pool of assets.
#pragma once

#include "risk/asset_rates.hpp"
#include "risk/price_protection.hpp"

namespace lockstep {

// As in `Worth`, in the root currency. Borrowed assets count in `gross` and `worst`, and the
// haircuts on what open orders would receive in `fees`. `written` is the extra margin on short
// options, `written_worst` that with open sells.
struct Collateral {
  Int256 equity, gross, worst, worst_of_one, fees, written, written_worst;

  Int256 initial(const AccountLimits& l) const { return share(worst, margins_bp(l).first) + written_worst; }
  Int256 maintenance(const AccountLimits& l) const { return share(gross, margins_bp(l).second) + written; }
  Int256 spare(const AccountLimits& l) const { return equity - fees - initial(l); }
};

// 20 % of the underlying less the amount out of the money; at least 10 % (put: of the strike).
inline int64_t margin_price(const State& s, const Instrument& option) {
  const OptionTerms& terms = option.option;
  u128 found = whole_price(s.at(terms.underlying_id)) / power_of_ten(18 - option.price_decimals);
  int64_t strike = terms.strike_price;
  int64_t price = found ? static_cast<int64_t>(std::min<u128>(found, kPriceMax)) : strike;
  if (terms.option_type == OptionType::CALL_)
    return std::max(price / 5 - std::max<int64_t>(strike - price, 0), price / 10);
  return std::max(price / 5 - std::max<int64_t>(price - strike, 0), strike / 10);
}

// The flow of an asset as it would be with a change.
inline Flow flow_with(State& s, uint32_t account_id, uint32_t asset, const Change& c = {}) {
  AccountEntry& a = valued(s, account_id);
  Flow flow = a.flows[asset];
  const Listing* l = s.listing(c.instrument_id);
  if (l && l->is_pair && (asset == l->base_id || asset == l->currency_id)) {
    auto part = asset == l->base_id ? &PairFlows::base : &PairFlows::quote;
    flow.exchange(a.pair_flows[l->id()].*part, flows_of(s, a, s.line_of(a, l->id()), c).*part);
  }
  return flow;
}

// An account in one currency alone.
inline Collateral own_collateral(State& s, uint32_t account_id, uint32_t currency, const Change& c) {
  const Listing* changed = s.listing(c.instrument_id);
  bool applies = changed && !changed->is_pair && changed->currency_id == currency;
  Prospect w = applies ? appraise(s, account_id, c) : Prospect{appraise(s, account_id, currency), {}, false};
  Collateral own{w.equity, w.gross, w.worst, w.worst_of_one, w.fees, {}, {}};
  auto add = [&](const Line& line, i128 more) {
    const Listing& l = s.at(line.instrument_id);
    if (l.currency_id != currency || !l.instrument.option.underlying_id) return;
    int64_t price = margin_price(s, l.instrument);
    i128 sold = open_qty(s, account_id, line, Side::SELL_) + more;
    own.written += at_mark(std::max<i128>(-line.qty, 0), price, l);
    own.written_worst += at_mark(std::max<i128>(sold - line.qty, 0), price, l);
  };
  for (auto [id, line] : s.account(account_id)->written)
    if (id != c.instrument_id) add(*line, 0);
  if (applies) add(s.line(account_id, c.instrument_id), c.side == Side::SELL_ ? c.qty : 0);
  return own;
}

inline void add_in_root(State& s, Collateral& to, uint32_t account_id, uint32_t asset, const Change& c) {
  Collateral own = own_collateral(s, account_id, asset, c);
  Flow flow = flow_with(s, account_id, asset, c);
  const Listing *pair = link_of(s, asset)->pair, *changed = s.listing(c.instrument_id);
  int64_t haircut_bp = pair ? pair->instrument.haircut_bp : 0;
  u128 rate = rate_of(s, asset);
  if (changed && changed->is_pair && changed->base_id == asset) {
    Int256 cash = s.balance(account_id, asset);
    own.worst_of_one = max(cash + flow.incoming, flow.outgoing - cash);
  }
  Int256 equity = to_root(own.equity, rate), worst = own.worst + max(flow.outgoing - own.equity, 0);
  to.equity += equity - share(max(equity, 0), haircut_bp);
  to.gross += to_root(own.gross + max(-own.equity, 0), rate);
  to.worst += worst > (rate ? kAmountMax : Int256()) ? kUnknownValue + worst : -to_root(-worst, rate);
  to.worst_of_one += to_root(own.worst_of_one, rate);
  to.fees += to_root(own.fees + share(flow.incoming, haircut_bp), rate);
  to.written += to_root(own.written, rate);
  to.written_worst += to_root(own.written_worst, rate);
}

// An account in the pool of a currency, as it would be with a change to its open orders.
[[gnu::noinline]] inline Collateral collateral(State& s, uint32_t account_id, uint32_t currency,
                                               const Change& c = {}) {
  const AssetLink* link = link_of(s, currency);
  if (!link) return own_collateral(s, account_id, currency, c);
  // Afterwards `totals` names every asset that matters, and nothing below adds to it.
  AccountEntry& a = valued(s, account_id);
  for (auto& [asset, amount] : a.cash) a.total(asset);
  if (const Listing* l = s.listing(c.instrument_id)) {
    a.total(l->currency_id);
    if (l->is_pair) a.total(l->base_id);
  }
  Collateral whole;
  for (auto& [asset, sums] : a.totals)
    if (root_of(s, asset) == link->root) add_in_root(s, whole, account_id, asset, c);
  return whole;
}

// Whether a cash account owes another currency, or a margin account lacks margin in one.
inline bool owes_elsewhere(State& s, uint32_t account_id, uint32_t currency) {
  const AccountLimits* limits = limits_of(s, account_id);
  if (!limits || !limits->account_type) return false;
  auto owes_in = [&](uint32_t other) {
    if (limits->account_type == AccountType::CASH_) {
      Worth w = appraise(s, account_id, other);
      return w.cash.negative() || w.equity.negative();
    }
    if (root_of(s, other) == root_of(s, currency)) return false;
    Collateral pool = collateral(s, account_id, other);
    return pool.equity < pool.maintenance(*limits);
  };
  AccountEntry& a = valued(s, account_id);
  for (auto& [other, amount] : a.cash)
    if (other != currency) a.total(other);
  for (size_t i = 0; i < a.totals.size(); ++i)  // it may grow
    if (a.totals[i].first != currency && owes_in(a.totals[i].first)) return true;
  return false;
}

inline bool is_in_margin_call(State& s, uint32_t account_id, uint32_t currency) {
  return !s.calls.empty() && s.calls.contains({account_id, s.currencies[root_of(s, currency)]});
}

}  // namespace lockstep
