// R18.12: the legs of a transfer that move a position in a perpetual, or its margin.
#pragma once

#include "accounts/cash.hpp"
#include "perpetuals/booking.hpp"

namespace lockstep::perp {

// Isolated margin is reported as passing through the wallet.
[[gnu::cold]] inline void fund_pool(State& s, Emitter& out, const Listing& l, const PoolId& pool, const Int256& amount) {
  s.add_cash(pool.account_id, l.currency_id, -amount);
  s.perpetuals.add(pool, amount);
  out.emit(MarginMoved{pool.account_id, l.id(), 0, amount, l.currency});
  if (pool.instrument_id) out.emit(MarginMoved{pool.account_id, l.id(), 1, amount, l.currency});
}

// Books and publishes a change of position or, if the leg has a currency, of margin.
[[gnu::cold]] inline void book_leg(State& s, Emitter& out, const TransferLeg& leg, const Why& why) {
  Listing& l = s.at(leg.instrument_id);
  PositionEntry& p = kept_position(s, leg.account_id, l);
  i128 before = p.qty();
  book_funding(s, out, p);
  if (!leg.currency.empty()) return fund_pool(s, out, l, before ? p.pool() : p.wallet(), leg.amount);
  Line& held = s.holding(leg.account_id, l.id());
  auto qty = static_cast<int64_t>(leg.amount.w[0]);
  Int256 realised = close_out(held, qty, leg.price, l.scale64, at_mark(qty, leg.price, l));
  s.move_position(leg.account_id, held, qty);
  note_quantity(s, p, before);
  out.emit(PositionAdjusted{leg.account_id, l.id(), qty, leg.price, held.qty, why.first, why.second});
  if (!realised) return;
  s.perpetuals.add(p.pool(), realised);
  out.emit(VariationSettled{leg.account_id, l.id(), leg.price, Int256(), realised, l.currency});
}

// After the last leg: isolated margin returns to cash, and cash pays a deficit.
[[gnu::cold]] inline void settle_flat_pools(State& s, Emitter& out, const TransferLeg& leg) {
  Listing& l = s.at(leg.instrument_id);
  const PositionEntry& p = kept_position(s, leg.account_id, l);
  for (const PoolId& pool : {p.pool(), p.wallet()}) {
    PoolWorth w = worth_of(s, pool);
    if (w.balance && !w.gross && (pool.instrument_id || w.balance.negative())) fund_pool(s, out, l, pool, -w.balance);
  }
}

}  // namespace lockstep::perp
