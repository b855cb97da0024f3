// R18.5: book executions to positions and margin pools.
#pragma once

#include "accounts/average_cost.hpp"
#include "perpetuals/funding.hpp"
#include "perpetuals/margin_warnings.hpp"

namespace lockstep::perp {

// Books the funding of a trade's positions before they change.
[[gnu::noinline]] inline void prepare_sides(State& s, Emitter& out, const Order* buy, const Order* sell) {
  PositionEntry *first = &kept_position(s, buy), *second = &kept_position(s, sell);
  if (std::pair(second->account_id, second->side) < std::pair(first->account_id, first->side)) std::swap(first, second);
  for (PositionEntry* p : {first, second}) book_funding(s, out, *p);
}

// Whether it is the venue's order that liquidates or deleverages.
[[gnu::cold, gnu::noinline]] inline bool is_forced(const Order* o) {
  OrderState shown = o->state();
  return shown.source == "liquidation" || shown.source == "adl";
}

// Adds signed amounts to a position, and to its account's holding.
inline void change_position(State& s, PositionEntry& p, int64_t qty, const Int256& cost, const Int256& realised) {
  Line& held = s.holding(p.account_id, p.instrument_id);
  held.cost += cost;
  held.realised += realised;
  s.trade_position(p.account_id, held, qty, cost);
  if (!p.side) return;
  p.side_qty += qty;
  p.side_cost += cost;
}

// Lets a position buy a signed quantity; returns the P&L that this realises.
[[gnu::noinline]] inline Int256 trade_position(State& s, PositionEntry& p, int64_t qty, int64_t price) {
  Int256 value = size_of(*p.listing, i128{price} * qty);
  if (!p.side) {
    p.line->has_holding = true;
    Int256 realised = close_out(*p.line, qty, price, p.listing->scale64, value);
    s.trade_position(p.account_id, *p.line, qty, value + realised);
    return realised;
  }
  Line own;
  own.qty = p.qty();
  own.cost = p.cost();
  Int256 realised = close_out(own, qty, price, p.listing->scale64, value);
  change_position(s, p, qty, value + realised, realised);
  return realised;
}

// A position's quantity or cost has changed.
inline void note_quantity(State& s, Emitter& out, const PositionEntry& p, i128 before) {
  if (p.side) {
    if (p.is_flipped()) throw Invariant("a side keeps its sign");
    out.emit(PositionSideChanged{p.account_id, p.instrument_id, p.side, p.side_qty, p.side_cost});
  }
  contract_of(p).open_interest += std::max<i128>(p.qty(), 0) - std::max<i128>(before, 0);
  s.perpetuals.touched.insert(p.pool());
  if (!p.is_isolated()) return;
  renew_warning(s, p.wallet());
  renew_side_warning(s, p.pool());
  if (p.qty() < std::min<i128>(before, 0) || p.qty() > std::max<i128>(before, 0)) renew_warning(s, p.pool());
}

// Funds an isolated position, as far as the wallet can without being liquidated.
inline void draw(State& s, const PositionEntry& p, const Int256& wanted) {
  s.perpetuals.move(p.wallet(), p.pool(), max(min(wanted, worth_of(s, p.wallet()).surplus()), 0));
}

// Moves the money for an execution that the position already shows; `qty` is signed.
[[gnu::noinline]] inline void book_fill(State& s, Emitter& out, const PositionEntry& p, i128 qty, int64_t price,
                                        const Int256& realised, const Int256& fee) {
  PerpetualBooks& books = s.perpetuals;
  PoolId pool = p.pool();
  i128 before = p.qty() - qty;
  note_quantity(s, out, p, before);
  if (!p.is_isolated() || pool == books.liquidated) return books.add(pool, realised - fee);
  int sign = qty > 0 ? 1 : -1;
  i128 closed = std::clamp<i128>(-sign * before, 0, sign * qty), opened = sign * qty - closed;
  Int256 margin = books.balance(pool), opening_fee = quotient(fee * opened, sign * qty);
  books.add(pool, realised - fee + opening_fee);
  if (closed == -sign * before) {
    close_pool(s, out, *p.listing, pool);
  } else if (closed) {
    Int256 freed = books.balance(pool) - margin + quotient(margin * closed, -sign * before);
    books.move(pool, p.wallet(), max(min(freed, min(available(s, pool), worth_of(s, pool).surplus())), 0));
  }
  if (!opened) return;
  Int256 size = size_of(*p.listing, opened), loss = size * std::max<int64_t>(sign * (price - contract_of(p).mark), 0);
  books.add(pool, -opening_fee);
  draw(s, p, initial_for(p, size * price) + loss + opening_fee);
}

}  // namespace lockstep::perp
