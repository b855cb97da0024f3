// R18.12: the legs of a transfer that move a position in a perpetual, or its margin.
#pragma once

#include "accounts/cash.hpp"
#include "perpetuals/booking.hpp"

namespace lockstep::perp {

// Isolated margin is reported as passing through the wallet.
[[gnu::cold]] inline void fund_pool(State& s, Emitter& out, const Listing& l, const PoolId& pool,
                                    const Int256& amount) {
  s.add_cash(pool.account_id, l.currency_id, -amount);
  s.perpetuals.add(pool, amount);
  out.emit(MarginMoved{pool.account_id, l.id(), 0, amount, l.currency});
  if (pool.instrument_id) out.emit(MarginMoved{pool.account_id, l.id(), 1, amount, l.currency, pool.side});
}

// In hedge mode, a leg that names no side is for the side that its amount would reduce.
inline uint8_t side_of(const State& s, const TransferLeg& leg) {
  if (!s.is_hedged(leg.account_id, leg.instrument_id)) return 0;
  return leg.position_side ? leg.position_side : side_holding(leg.amount.negative());
}

// Whether a leg's position side is valid, and keeps its sign after the legs `moved` so far.
using SideMoves = std::map<std::tuple<uint32_t, uint32_t, uint8_t>, Int256>;
inline bool fits_side(const State& s, const TransferLeg& leg, SideMoves& moved) {
  if (!leg.account_id || !s.is_hedged(leg.account_id, leg.instrument_id)) return !leg.position_side;
  if (leg.position_side > PositionSide::SHORT_) return false;
  if (!leg.currency.empty()) return true;
  uint8_t side = side_of(s, leg);
  Int256 qty = (moved[{leg.account_id, leg.instrument_id, side}] += leg.amount) +
               s.side_qty(leg.account_id, leg.instrument_id, side);
  qty = signed_by(side == PositionSide::LONG_ ? 1 : -1, qty);
  return !qty.negative() && qty <= Int256(kPositionMax);
}

// Books and publishes a change of position or, if the leg has a currency, of margin.
[[gnu::cold]] inline void book_leg(State& s, Emitter& out, const TransferLeg& leg, const Why& why) {
  Listing& l = s.at(leg.instrument_id);
  PositionEntry& p = kept_position(s, leg.account_id, l, side_of(s, leg));
  i128 before = p.qty();
  book_funding(s, out, p);
  if (!leg.currency.empty())
    return fund_pool(s, out, l, before && p.side == leg.position_side ? p.pool() : p.wallet(), leg.amount);
  auto qty = static_cast<int64_t>(leg.amount.w[0]);
  Int256 realised = trade_position(s, p, qty, leg.price);
  note_quantity(s, out, p, before);
  out.emit(PositionAdjusted{leg.account_id, l.id(), qty, leg.price, p.line->qty, why.first, why.second});
  if (!realised) return;
  s.perpetuals.add(p.pool(), realised);
  out.emit(VariationSettled{leg.account_id, l.id(), leg.price, Int256(), realised, l.currency});
}

// After the last leg: isolated margin returns to cash, and cash pays a deficit.
[[gnu::cold]] inline void settle_flat_pools(State& s, Emitter& out, const TransferLeg& leg) {
  Listing& l = s.at(leg.instrument_id);
  const PositionEntry& p = kept_position(s, leg.account_id, l, side_of(s, leg));
  for (const PoolId& pool : {p.pool(), p.wallet()}) {
    PoolWorth w = worth_of(s, pool);
    if (w.balance && !w.gross && (pool.instrument_id || w.balance.negative())) fund_pool(s, out, l, pool, -w.balance);
  }
}

}  // namespace lockstep::perp
