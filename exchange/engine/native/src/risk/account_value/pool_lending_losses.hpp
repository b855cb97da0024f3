// An account's loss in a pool of assets if spot pairs return to their lending prices (R19.8).
//
// Holdings count at their lowest exchange rate, and debts at their highest. Assets do not offset each other, because an
// order that closes one would end the offset.
#pragma once

#include "risk/account_value/lending_loss.hpp"

namespace lockstep {

// The loss of an account's open buys or sells in a spot pair at the lending prices. `cause` is the pair whose far
// lending price causes it, and `closes` says whether the orders together only close.
struct PairOrderLoss {
  Int256 amount;
  const Listing* cause = nullptr;
  bool closes = false;
};

// How much more of an asset the orders would buy than is owed, or sell than is owned.
[[gnu::cold]] inline Int256 asset_excess(State& s, uint32_t account_id, uint32_t asset, int side,
                                         const ExposureChange& c) {
  AccountValuation worth = value_account(s, account_id, asset);
  Flow flow = flow_with(s, account_id, asset, c);
  return side == Side::BUY_ ? flow.incoming + max(worth.cash, worth.equity)
                            : flow.outgoing - min(worth.cash, worth.equity);
}

// How far a side's orders take the position past zero. A coin's orders in all pairs count.
inline Int256 opening_qty(State& s, uint32_t account_id, const Listing& l, int side, const ExposureChange& c = {}) {
  if (l.is_pair) return floor_div(asset_excess(s, account_id, l.base_id, side, c), l.base_scale);
  MarginLeg leg = leg_of(s, account_id, l, c);
  return Int256(side == Side::BUY_ ? leg.high() : -leg.low());
}

// The first pair with a far lending price, among an active pair and those that value its two assets.
inline const Listing* lagging_cause(State& s, const Listing& pair, const Listing* skipped = nullptr) {
  if (!pair.is_pair || pair.is_retired()) return nullptr;
  if (&pair != skipped && far_lending_price(s, pair)) return &pair;
  const Listing* cause = RateRange(s, pair.base_id, skipped).cause;
  return cause ? cause : RateRange(s, pair.currency_id, skipped).cause;
}

// The loss of one side's open orders in a spot pair, filled a width worse than the mark. Orders that only close are
// exempt if they would lose nothing a width better than the mark.
[[gnu::cold]] inline PairOrderLoss pair_order_loss(State& s, uint32_t account_id, const Listing& pair, int side,
                                                   const ExposureChange& c = {}, const Listing* skipped = nullptr) {
  const Listing* cause = lagging_cause(s, pair, skipped);
  if (!cause || !pair.valuation_price()) return {};
  MarginLeg leg = leg_of(s, account_id, pair, c);
  PriceRange near = protection_range(pair, leg.mark);
  bool closes = opening_qty(s, account_id, pair, side, c) <= Int256();
  auto value = [&](uint32_t asset, const Int256& amount, bool is_owed) {
    RateRange rates(s, asset, skipped);
    Int256 present = value_in_root(s, amount, asset);
    return is_owed ? rates.highest(present) : rates.lowest(present);
  };
  auto partly_owed = [&](const Int256& amount, Int256 owed) {
    owed = max(min(owed, amount), 0);
    return value(pair.currency_id, owed, true) + value(pair.currency_id, amount - owed, false);
  };
  bool is_buy = side == Side::BUY_;
  auto loss_at = [&](int64_t price) -> Int256 {
    Int256 spent, received;
    if (is_buy) {
      Int256 cost = min(leg.buy_value, kAmountMax);
      Int256 coins = floor_div(floor_div(cost, pair.scale64) * pair.base_scale, static_cast<u128>(price));
      Int256 borrowed = asset_excess(s, account_id, pair.currency_id, Side::SELL_, c);
      spent = partly_owed(cost, borrowed);
      received = value(pair.base_id, coins, closes);
    } else {
      Int256 repaid = leg.sell_value - max(asset_excess(s, account_id, pair.currency_id, Side::BUY_, c), 0);
      spent = value(pair.base_id, Int256(leg.sell_qty) * pair.base_scale, !closes);
      received = partly_owed(Int256(leg.sell_qty) * price * pair.scale, repaid);
    }
    return max(spent - received, 0);
  };
  int64_t better = is_buy ? near.low : near.high, worse = is_buy ? near.high : near.low;
  bool is_exempt = closes && !loss_at(better);
  return {is_exempt ? Int256() : loss_at(worse), cause, closes};
}

// The losses on a pool's assets and orders in pairs, by the id of the pair that causes them.
// `value_collateral` must have listed the account's assets, with the same change.
using PoolLendingLosses = std::map<uint32_t, LendingPriceLoss>;
[[gnu::cold]] inline PoolLendingLosses pool_lending_losses(State& s, const AccountLimits& limits, uint32_t root,
                                                           const ExposureChange& c, const Listing* skipped) {
  uint32_t account_id = limits.account_id;
  AccountEntry& a = valued(s, account_id);
  PoolLendingLosses losses;
  for (auto& [asset, sums] : a.totals) {
    RateRange rates(s, asset, skipped);
    if (!rates.cause || root_currency(s, asset) != root) continue;
    CollateralValuation part;
    add_pooled_asset(s, part, account_id, asset, c, Offsets::applied);
    Int256 held = max(part.equity, 0), owed = max(-part.equity, 0) + part.fees + part.initial(limits);
    losses[rates.cause->id()].amount += held - rates.lowest(held) + max(rates.highest(owed) - owed, 0);
  }
  std::set<uint32_t> involved;
  if (c.instrument_id) involved.insert(c.instrument_id);
  for (const Line* line : a.lines())
    if (is_involved(*line)) involved.insert(line->instrument_id);
  for (uint32_t id : involved) {
    if (root_currency(s, s.at(id).currency_id) != root) continue;
    for (int side : {Side::BUY_, Side::SELL_}) {
      PairOrderLoss loss = pair_order_loss(s, account_id, s.at(id), side, c, skipped);
      if (!loss.cause) continue;
      LendingPriceLoss& total = losses[loss.cause->id()];
      total.amount += loss.amount;
      if (loss.closes) total.margin += loss.amount;  // a close may use the margin that it frees
    }
  }
  return losses;
}

// Whether the orders on the side of a change together only close, without a lending loss.
[[gnu::cold]] inline bool side_only_closes(State& s, uint32_t account_id, const ExposureChange& c) {
  const Listing& l = s.at(c.instrument_id);
  return opening_qty(s, account_id, l, c.side, c) <= Int256() && !pair_order_loss(s, account_id, l, c.side, c).amount;
}

}  // namespace lockstep
