// Collateral (R8.11, R13.3, R14.2): an account's equity and margin over a pool of assets.
#pragma once

#include "risk/prices/asset_rates.hpp"
#include "risk/order_checks/price_protection.hpp"

namespace lockstep {

// An account's equity, exposure and margin over one pool of assets, in the root currency.
//
// Borrowed assets count in `gross` and `worst`, and the haircuts on what open orders would receive count in `fees`. The
// account's rates apply to `rated_gross` and `rated_worst`. `own_initial` and `own_maintenance` are the margin of the
// rest, by the instruments' own terms.
struct CollateralValuation {
  Int256 equity, gross, worst, instrument_exposure, fees, rated_gross, rated_worst, own_maintenance, own_initial;

  Int256 initial(const AccountLimits& l) const {
    return bp_rounded_up(rated_worst, margin_bp(l, kInitial)) + own_initial;
  }
  Int256 maintenance(const AccountLimits& l) const {
    return bp_rounded_up(rated_gross, margin_bp(l, kMaintenance)) + own_maintenance;
  }
  // The spare margin: equity less fees and initial margin. It can be negative.
  Int256 spare(const AccountLimits& l) const { return equity - fees - initial(l); }
};

// The margin of a short option before rules version 10, in its price units. It is 20 % of the underlying less the
// amount out of the money, and at least 10 % of the underlying for a call or of the strike for a put.
inline int64_t unlinked_option_margin(const State& s, const Instrument& option) {
  const OptionTerms& terms = option.option;
  u128 found = display_unit_price(s.at(terms.underlying_id)) / power_of_ten(18 - option.price_decimals);
  int64_t strike = terms.strike_price;
  int64_t price = found ? static_cast<int64_t>(std::min<u128>(found, kPriceMax)) : strike;
  if (terms.option_type == OptionType::CALL_)
    return std::max(price / 5 - std::max<int64_t>(strike - price, 0), price / 10);
  return std::max(price / 5 - std::max<int64_t>(price - strike, 0), strike / 10);
}

// How much of an asset the open orders in spot pairs would spend and receive after a change.
inline Flow flow_with(State& s, uint32_t account_id, uint32_t asset, const ExposureChange& c = {}) {
  AccountEntry& a = valued(s, account_id);
  Flow flow = a.flows[asset];
  const Listing* l = s.listing(c.instrument_id);
  if (l && l->is_pair && (asset == l->base_id || asset == l->currency_id)) {
    auto part = asset == l->base_id ? &PairFlows::base : &PairFlows::quote;
    flow.exchange(a.pair_flows[l->id()].*part, flows_of(s, s.stakes.of(a, s.line_of(a, l->id())), c).*part);
  }
  return flow;
}

inline bool is_change_in(const State& s, uint32_t currency, const ExposureChange& c) {
  const Listing* changed = s.listing(c.instrument_id);
  return changed && !changed->is_pair && changed->currency_id == currency;
}

// Values an account in one currency after a change, which may be in another currency.
inline ProspectiveValuation value_account_with(State& s, uint32_t account_id, uint32_t currency,
                                               const ExposureChange& c, Offsets offsets) {
  if (is_change_in(s, currency, c)) return value_account(s, account_id, c, offsets);
  return {value_account(s, account_id, currency, offsets), {}, false};
}

// An account's collateral in one currency alone. `w` is its valuation there after the change.
inline CollateralValuation own_collateral(State& s, uint32_t account_id, uint32_t currency,
                                          const ProspectiveValuation& w, const ExposureChange& c) {
  CollateralValuation own{w.equity,
                          w.gross,
                          w.worst,
                          w.instrument_exposure,
                          w.fees,
                          w.gross - w.own.gross,
                          w.worst - w.own.worst,
                          w.own.maintenance,
                          w.own.initial};
  auto add = [&](const Line& line, i128 more) {
    const Listing& l = s.at(line.instrument_id);
    if (l.currency_id != currency || !l.instrument.option.underlying_id || l.underlying) return;
    int64_t price = unlinked_option_margin(s, l.instrument);
    i128 sold = open_qty(s, account_id, line, Side::SELL_) + more;
    own.own_maintenance += at_mark(std::max<i128>(-line.qty, 0), price, l);
    own.own_initial += at_mark(std::max<i128>(sold - line.qty, 0), price, l);
  };
  for (auto [id, line] : s.account(account_id)->written)
    if (id != c.instrument_id) add(*line, 0);
  if (is_change_in(s, currency, c)) add(s.line(account_id, c.instrument_id), c.side == Side::SELL_ ? c.qty : 0);
  return own;
}

// Adds an account's balance of one pooled asset, with the instruments quoted in that asset, to a pool's totals.
inline void add_pooled_asset(State& s, CollateralValuation& to, uint32_t account_id, uint32_t asset,
                             const ExposureChange& c, Offsets offsets) {
  ProspectiveValuation w = value_account_with(s, account_id, asset, c, offsets);
  CollateralValuation own = own_collateral(s, account_id, asset, w, c);
  Flow flow = flow_with(s, account_id, asset, c);
  const Listing *pair = link_of(s, asset)->pair, *changed = s.listing(c.instrument_id);
  int64_t haircut_bp = pair ? pair->instrument.haircut_bp : 0;
  u128 rate = asset_rate(s, asset);
  if (changed && changed->is_pair && changed->base_id == asset)
    own.instrument_exposure = max(w.cash + flow.incoming, flow.outgoing - w.cash);
  auto exposed = [&](const Int256& amount) {
    return amount > (rate ? kAmountMax : Int256()) ? kUnknownValue + amount : -to_root(-amount, rate);
  };
  Int256 equity = to_root(own.equity, rate), gross = own.gross + max(-own.equity, 0);
  Int256 worst = own.worst + max(flow.outgoing - own.equity, 0);
  Int256 all_gross = to_root(gross, rate), all_worst = exposed(worst);
  to.equity += equity - bp_rounded_up(max(equity, 0), haircut_bp);
  to.gross += all_gross;
  to.worst += all_worst;
  to.instrument_exposure += to_root(own.instrument_exposure, rate);
  to.fees += to_root(own.fees + bp_rounded_up(flow.incoming, haircut_bp), rate);
  to.rated_gross += w.own.legs ? to_root(gross - w.own.gross, rate) : all_gross;
  to.rated_worst += w.own.legs ? exposed(worst - w.own.worst) : all_worst;
  to.own_maintenance += to_root(own.own_maintenance, rate);
  to.own_initial += w.own.initial > Int256() ? exposed(own.own_initial) : to_root(own.own_initial, rate);
}

// Gives an account's totals an entry for every currency in which it has a balance or an obligation.
inline void list_currencies(AccountEntry& a) {
  for (auto& [asset, amount] : a.cash) a.total(asset);
  for (auto& [asset, dues] : a.dues) a.total(asset);
}

// Values an account in a currency's pool, as it would be after a change to its open orders.
[[gnu::noinline]] inline CollateralValuation value_collateral(State& s, uint32_t account_id, uint32_t currency,
                                                              const ExposureChange& c = {},
                                                              Offsets offsets = Offsets::applied) {
  const AssetLink* link = link_of(s, currency);
  if (!link) return own_collateral(s, account_id, currency, value_account_with(s, account_id, currency, c, offsets), c);
  // Afterwards `totals` names every asset that matters, and nothing below adds to it.
  AccountEntry& a = valued(s, account_id);
  list_currencies(a);
  if (const Listing* l = s.listing(c.instrument_id)) {
    a.total(l->currency_id);
    if (l->is_pair) a.total(l->base_id);
  }
  CollateralValuation whole;
  for (auto& [asset, sums] : a.totals)
    if (root_currency(s, asset) == link->root) add_pooled_asset(s, whole, account_id, asset, c, offsets);
  return whole;
}

// Whether a cash account owes another currency, or a margin account lacks margin in one.
inline bool has_deficit_elsewhere(State& s, uint32_t account_id, uint32_t currency) {
  const AccountLimits* limits = limits_of(s, account_id);
  if (!limits || !limits->account_type) return false;
  auto owes_in = [&](uint32_t other) {
    if (limits->account_type == AccountType::CASH_) {
      AccountValuation w = value_account(s, account_id, other);
      return w.cash.negative() || w.equity.negative();
    }
    if (root_currency(s, other) == root_currency(s, currency)) return false;
    CollateralValuation pool = value_collateral(s, account_id, other);
    return pool.equity < pool.maintenance(*limits);
  };
  AccountEntry& a = valued(s, account_id);
  list_currencies(a);
  for (size_t i = 0; i < a.totals.size(); ++i)  // it may grow
    if (a.totals[i].first != currency && owes_in(a.totals[i].first)) return true;
  return false;
}

inline bool is_in_margin_call(State& s, uint32_t account_id, uint32_t currency) {
  return !s.calls.empty() && s.calls.contains({account_id, s.currencies[root_currency(s, currency)]});
}

// A scope guard that prices an instrument as if a mark had been supplied. Use it only to value accounts.
class AssumeMark {
 public:
  AssumeMark(State& s, Listing& l, int64_t price) : s_(s), l_(l), supplied_(l.supplied.mark.mark_price) {
    set(price, true);
  }
  AssumeMark(const AssumeMark&) = delete;
  AssumeMark& operator=(const AssumeMark&) = delete;
  ~AssumeMark() { set(supplied_, false); }

 private:
  void set(int64_t price, bool is_supposed) {
    l_.supplied.mark.mark_price = price;
    l_.derive_flags();
    s_.stakes.prices_change(l_);
    s_.stakes.hold_corridors(is_supposed);
  }
  State& s_;
  Listing& l_;
  int64_t supplied_;
};

}  // namespace lockstep
