// Pre-trade check that rejects new risk which only stale or unconfirmed prices would cover. The rules are R19.4 for
// stale prices, R19.7 for latest prices and R19.8 for lending prices.
#pragma once

#include "risk/order_checks/rejection_details.hpp"

namespace lockstep {

// Appends to a shortfall's text the price at which an instrument counts, and why.
[[gnu::cold]] inline std::string with_prices(const State& s, std::string text, const PriceLagCharge& lag) {
  const Listing& l = *lag.listing;
  std::string counted = price_text(l, lag.price), mark = price_text(l, l.valuation_price());
  text += "; " + l.symbol;
  if (lag.price == far_lending_price(s, l))
    text += " is at " + mark + ", but credit is based on its lending price " + counted +
            ", which catches up daily or with staff approval";
  else
    text += " counts at " + counted + ", not at its valuation price " + mark + ", until further trading confirms one";
  return text.substr(0, kTextMax);
}

// The detail of a rejected withdrawal: its currency, or the price that lowers `free`.
[[gnu::cold]] inline std::string withdrawal_detail(State& s, const AdjustCash& c, const Int256& free) {
  std::string currency(c.currency);
  if (!s.margin_accounts.contains(c.account_id)) return currency;
  if (Int256(c.amount) > s.balance(c.account_id, s.currency_id(c.currency))) return currency;
  PriceLagCharge lag = price_lag_charge(s, s.account(c.account_id)->limits, s.currency_id(c.currency));
  if (lag.margin == Int256() || !lag.listing) return currency;
  return with_prices(s, needs_text("the withdrawal", Int256(c.amount), free, currency), lag);
}

// Checks a change to an order of `order_qty` at stale, latest and lending prices. Returns the reject reason or 0.
[[gnu::noinline]] inline Reason refuse_at_worst_prices(State& s, const AccountLimits& limits, const ExposureChange& c,
                                                       int64_t order_qty) {
  bool is_margin = limits.account_type == AccountType::MARGIN_;
  if (!is_margin && !limits.credit_limit) return 0;
  uint32_t currency = s.at(c.instrument_id).currency_id;
  PriceLagCharge lag = price_lag_charge(s, limits, currency, c);
  if (s.rules_version < kRules12) return needs_stale_collateral(s, limits, c) ? R::STALE_PRICE_ : 0;
  Int256 stale = is_margin ? stale_margin(s, limits, currency) : Int256();
  if ((!stale && !lag.listing) || side_only_closes(s, limits.account_id, c)) return 0;
  // An exit is exempt from stale and latest prices. The lending price still applies to it, since a stop and a
  // take-profit together can reverse a position.
  if (is_exit_order(s, limits.account_id, c, c.qty > 0 ? order_qty : 0)) {
    stale = {};
    lag = price_lag_charge(s, limits, currency, c, nullptr, /*with_latest=*/false);
  }
  CollateralValuation then = value_collateral(s, limits.account_id, currency, c);
  Int256 spare = then.spare(limits), used = credit_used(then), credit(limits.credit_limit);
  if (!spare.negative() && spare < stale) return R::STALE_PRICE_;
  if (!lag.listing) return 0;
  auto refusal = [&](Reason reason, const char* what, const Int256& needed, const Int256& available) {
    s.perpetuals.refusal =
        with_prices(s, needs_text(what, needed, available, s.currencies[root_currency(s, currency)]), lag);
    return reason;
  };
  // An account that is already over its limits is left to the later checks. They let it repay a debt in a spot pair, so
  // an order that loses at the lending prices is rejected here.
  bool loses = pair_order_loss(s, limits.account_id, s.at(c.instrument_id), c.side, c).amount > Int256();
  Int256 room = credit - used;
  if (is_margin && (!spare.negative() || loses) && max(spare, 0) < stale + lag.margin)
    return refusal(R::INSUFFICIENT_MARGIN_, "initial margin", then.equity - spare + stale + lag.margin, then.equity);
  if (limits.credit_limit && (!room.negative() || loses) && max(room, 0) < lag.credit)
    return refusal(R::CREDIT_LIMIT_EXCEEDED_, "credit", used + lag.credit, credit);
  return 0;
}

}  // namespace lockstep
