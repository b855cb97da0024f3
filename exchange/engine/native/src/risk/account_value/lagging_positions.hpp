// The margin and credit that an account needs for prices that lag its market (R19.7, R19.8).
//
// New risk must be covered with each position at the worst of its valuation price, its latest prices and its lending
// price.
#pragma once

#include "risk/account_value/collateral.hpp"
#include "risk/prices/latest_prices.hpp"
#include "risk/account_value/pool_lending_losses.hpp"

namespace lockstep {

// The extra margin and credit that an account needs at latest and lending prices.
struct PriceLagCharge {
  Int256 margin, credit;
  const Listing* listing = nullptr;  // this instrument at `price` causes the largest part
  int64_t price = 0;
};

// What counts against a credit limit: the exposure, plus losses beyond the account's money.
inline Int256 credit_used(const CollateralValuation& worth) { return worth.worst + max(-worth.equity, 0); }

// Whether an instrument has latest prices or a far lending price. If not, it is removed from `State::lagging`.
inline bool still_lags(State& s, Listing& l) {
  if (l.may_lag && latest_prices(s, l) == LatestPrices{} && !lending_price_beyond_width(s, l)) {
    l.may_lag = false;
    s.lagging.erase(l.id());
  }
  return l.may_lag;
}

// The lagging instruments whose prices can enter an account's valuation.
inline std::set<uint32_t> lagging_for(State& s, AccountEntry& a, uint32_t currency, const ExposureChange& c) {
  std::set<uint32_t> found;
  auto add = [&](Listing* l) {
    if (l && still_lags(s, *l)) found.insert(l->id());
  };
  auto add_with_shares = [&](Listing& l) {
    add(&l);
    add(l.underlying);
    for (const Extra& one : l.extras) add(one.share);
  };
  auto holds = [&](uint32_t id) {
    const Line* line = a.find(id);
    return line && is_involved(*line);
  };
  auto add_rate = [&](uint32_t asset) {
    for (const AssetLink* link = link_of(s, asset); link && link->pair; link = link_of(s, link->parent))
      add(link->pair);
  };
  while (!s.lagging.empty() && !still_lags(s, s.at(*s.lagging.begin()))) continue;
  if (s.lagging.empty()) return found;
  if (a.lines().size() < s.lagging.size()) {
    for (const Line* line : a.lines())
      if (is_involved(*line)) add_with_shares(s.at(line->instrument_id));
  } else {
    for (auto at = s.lagging.begin(); at != s.lagging.end();) {
      Listing& l = s.at(*at++);
      auto holds_option = [&](const auto& option) { return holds(option.first); };
      if (still_lags(s, l) && (holds(l.id()) || std::ranges::any_of(l.options, holds_option))) found.insert(l.id());
    }
  }
  if (Listing* l = s.listing(c.instrument_id)) {
    add_with_shares(*l);
    add_rate(l->currency_id);
    if (l->is_pair) add_rate(l->base_id);
  }
  if (link_of(s, currency)) {
    list_currencies(valued(s, a.row.account_id));
    for (auto& [asset, sums] : a.totals) add_rate(asset);
  }
  for (uint32_t id : found) {  // an option takes a lending price from its underlying
    if (!lending_price_beyond_width(s, s.at(id))) continue;
    for (const auto& option : s.at(id).options)
      if (option.first == c.instrument_id || holds(option.first)) found.insert(option.first);
  }
  return found;
}

// The extra margin and credit in a currency's pool, after a change to the open orders. The instrument `skipped` is left
// out. Without `with_latest`, only lending prices count.
[[gnu::noinline]] inline PriceLagCharge price_lag_charge(State& s, const AccountLimits& limits, uint32_t currency,
                                                         const ExposureChange& c = {}, const Listing* skipped = nullptr,
                                                         bool with_latest = true) {
  PriceLagCharge lag;
  if (s.lagging.empty()) return lag;
  std::set<uint32_t> lagging = lagging_for(s, *s.account(limits.account_id), currency, c);
  if (skipped) lagging.erase(skipped->id());
  if (lagging.empty()) return lag;
  CollateralValuation confirmed = value_collateral(s, limits.account_id, currency, c);
  // Offsets, or a lack of equity, leave less margin than the sum over the instruments.
  Int256 unused_margin = min(confirmed.initial(limits), confirmed.equity);
  Int256 unused_equity = confirmed.equity;  // a loss uses credit only beyond this
  std::optional<PoolLendingLosses> in_pairs;
  Int256 largest;
  for (uint32_t id : lagging) {
    Listing& l = s.at(id);
    Int256 margin, credit;
    auto weigh = [&](const Int256& margin_there, const Int256& credit_there, int64_t price) {
      margin = max(margin, margin_there);
      credit = max(credit, credit_there);
      if (margin + credit <= largest) return;
      largest = margin + credit;
      lag.listing = &l;
      lag.price = price;
    };
    for (int64_t price : with_latest ? latest_prices(s, l) : LatestPrices{}) {
      if (!price) continue;
      AssumeMark supposed(s, l, price);
      CollateralValuation worth = value_collateral(s, limits.account_id, currency, c);
      weigh(confirmed.spare(limits) - worth.spare(limits), credit_used(worth) - credit_used(confirmed), price);
    }
    if (int64_t price = far_lending_price(s, l);
        price && root_currency(s, l.currency_id) == root_currency(s, currency)) {
      if (l.is_pair && !in_pairs) in_pairs = pool_lending_losses(s, limits, root_currency(s, currency), c, skipped);
      LendingPriceLoss loss = l.is_pair ? (*in_pairs)[id] : lending_price_loss(s, limits, l, price, c);
      Int256 covered = max(min(min(loss.amount, loss.margin), unused_margin), 0);
      unused_margin -= covered;
      Int256 absorbed = max(min(loss.amount - loss.exposure, unused_equity), 0);
      unused_equity -= absorbed;
      weigh(loss.amount - covered, loss.amount - loss.exposure - absorbed, price);
    }
    lag.margin += margin;
    lag.credit += credit;
  }
  return lag;
}

}  // namespace lockstep
