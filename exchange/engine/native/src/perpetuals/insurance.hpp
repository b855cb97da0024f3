// R18.7, R18.9: the insurance fund, and the sharing of what it cannot pay.
#pragma once

#include "accounts/withdrawable.hpp"
#include "perpetuals/margin_warnings.hpp"

namespace lockstep::perp {

inline uint32_t fund_of(const Listing& l) { return l.perpetual->terms.insurance_account_id; }
[[gnu::noinline]] inline Int256 fund_means(State& s, const Listing& l) {
  return free_cash(s, fund_of(l), l.currency_id);
}
inline Listing& listing_of(State& s, const PoolId& pool) {
  return s.at(pool.instrument_id ? pool.instrument_id : pool.wallet_id);
}

[[gnu::noinline]] inline void report_payment(Emitter& out, const Listing& l, uint32_t account_id, const Int256& amount,
                                             uint8_t cause) {
  out.emit(VariationSettled{account_id, l.id(), l.perpetual->mark, {}, amount, l.currency, cause});
}

// Moves a signed amount from a pool to the fund.
inline void pay_fund(State& s, Emitter& out, const Listing& l, const PoolId& pool, const Int256& amount,
                     uint8_t cause) {
  if (!amount) return;
  s.perpetuals.add(pool, -amount);
  renew_side_warning(s, pool);
  s.add_cash(fund_of(l), l.currency_id, amount);
  report_payment(out, l, pool.account_id, -amount, cause);
  report_payment(out, l, fund_of(l), amount, cause);
}

// A pool's positions are gone: the fund pays a deficit, and isolated margin returns.
[[gnu::noinline]] inline void close_pool(State& s, Emitter& out, const Listing& l, const PoolId& pool) {
  Int256 balance = s.perpetuals.balance(pool);
  if (balance.negative()) {
    if (Int256 lacking = max(-balance - fund_means(s, l), 0)) {
      s.at(pool.wallet_id).perpetual->overdraft += lacking;
      request_slice(s);
    }
    pay_fund(s, out, l, pool, balance, PaymentCause::INSURANCE_);
  } else if (pool.instrument_id) {
    s.perpetuals.move(pool, {pool.account_id, pool.wallet_id}, balance);
  }
}

inline Int256 overdraft_of(State& s, const Listing& first) {
  return min(first.perpetual->overdraft, max(-s.balance(fund_of(first), first.currency_id), 0));
}

inline Int256 uninsured(State& s, const Listing& first) {
  Int256 deficits = overdraft_of(s, first) + first.perpetual->deficits;
  return deficits ? max(deficits - fund_means(s, first), 0) : deficits;
}

// What can leave a pool. A wallet keeps the most that loss sharing could ask of it.
[[gnu::noinline]] inline Int256 removable(State& s, const PoolId& pool) {
  PoolWorth w = worth_of(s, pool);
  Int256 cushion = min(available(s, pool), w.surplus() - w.funding_owed);
  if (w.is_stale || min(w.balance, cushion) <= Int256()) return {};
  if (!pool.instrument_id) cushion -= uninsured(s, s.at(pool.wallet_id));
  return max(min(w.balance, cushion), 0);
}

// Repays a currency's overdraft from unrealised profits, and then from all equity.
[[gnu::cold]] inline void share_losses(State& s, Emitter& out, Listing& first) {
  Int256 left = overdraft_of(s, first);
  first.perpetual->overdraft = {};
  for (bool from_profit : {true, false}) {
    if (!left) return;
    std::vector<std::pair<PoolId, Int256>> means;
    Int256 total;
    for (const PoolId& pool : s.perpetuals.pools()) {
      if (pool.wallet_id != first.id()) continue;
      PoolWorth w = worth_of(s, pool);
      total += means.emplace_back(pool, max(from_profit ? w.equity - max(w.balance, 0) : w.equity, 0)).second;
    }
    if (!total) continue;
    Int256 ratio = -quotient(-times(min(left, total), kCashScale), total);
    for (auto& [pool, most] : means) {
      Int256 part = min(ceil_div(most * ratio, kCashScale), left);
      pay_fund(s, out, listing_of(s, pool), pool, part, PaymentCause::LOSS_SHARE_);
      left -= part;
    }
  }
}

}  // namespace lockstep::perp
