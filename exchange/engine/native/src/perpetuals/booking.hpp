// R18.5, R18.10: book executions, busts and corrections to margin pools.
#pragma once

#include "control/admin.hpp"
#include "perpetuals/funding.hpp"
#include "perpetuals/margin_warnings.hpp"
#include "risk/shortfall.hpp"

namespace lockstep::perp {

// Books the funding of a trade's accounts before their positions change.
[[gnu::noinline]] inline void prepare_sides(State& s, Emitter& out, const TradeRecord& r) {
  auto [first, second] = std::minmax(r.buy_account_id, r.sell_account_id);
  for (uint32_t id : {first, second}) book_funding(s, out, kept_position(s, id, s.at(r.instrument_id)));
}

// A position's quantity or cost has changed.
inline void note_quantity(State& s, const PositionEntry& p, i128 before) {
  contract_of(p).open_interest += std::max<i128>(p.qty(), 0) - std::max<i128>(before, 0);
  s.perpetuals.touched.insert(p.pool());
  if (!p.is_isolated()) return;
  renew_warning(s, p.wallet());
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
  note_quantity(s, p, before);
  if (!p.is_isolated() || p.account_id == books.liquidated) return books.add(pool, realised - fee);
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

// Whether both sides can pay for a trade becoming `now`, which has no quantity in a bust.
[[gnu::cold]] inline Verdict judge_revision(State& s, const TradeRecord& r, const TradeRecord& now) {
  Listing& l = s.at(r.instrument_id);
  i128 mark = l.perpetual->mark;
  Int256 moved = r.buy_account_id == r.sell_account_id ? 0 : size_of(l, (mark - r.price) * r.qty - (mark - now.price) * now.qty);
  for (bool is_buyer : {true, false}) {
    Int256 loss = is_buyer ? now.buy_fee - r.buy_fee + moved : now.sell_fee - r.sell_fee - moved;
    PositionEntry spare;
    PositionEntry& p = position_or(s, is_buyer ? r.buy_account_id : r.sell_account_id, l, spare);
    std::string who = is_buyer ? "the buyer's wallet" : "the seller's wallet";
    if (now.qty != r.qty && p.forced_trade_id > r.trade_id)
      return refuse(R::TRADE_FINAL_, who + " was liquidated or deleveraged since, in trade " + std::to_string(p.forced_trade_id) +
                                         "; correct the price instead, or settle in cash");
    Int256 means = worth_of(s, p.pool()).equity;
    if (p.is_isolated()) means += max(worth_of(s, p.wallet()).surplus(), 0);
    if (loss > max(means, 0))
      return refuse(R::INSUFFICIENT_BALANCE_, needs_text(who, loss, means, l.currency));
  }
  return permit();
}

// Runs the booking of a bust or correction; a perpetual's pools take what that did to cash.
template <class Booking>
void revising(State& s, Emitter& out, const TradeRecord& r, Booking&& booking) {
  Listing& l = s.at(r.instrument_id);
  std::map<uint32_t, std::pair<i128, Int256>> before;
  if (l.perpetual) {
    prepare_sides(s, out, r);
    for (uint32_t id : {r.buy_account_id, r.sell_account_id}) before[id] = {s.position(id, l.id()), s.balance(id, l.currency_id)};
  }
  booking();
  for (auto& [id, was] : before) {
    Int256 amount = s.balance(id, l.currency_id) - was.second;
    s.add_cash(id, l.currency_id, -amount);
    s.perpetuals.add(kept_position(s, id, l).pool(), amount);
    note_quantity(s, kept_position(s, id, l), was.first);
  }
  for (auto& [id, was] : before) {
    const PositionEntry& p = kept_position(s, id, l);
    if (!p.is_isolated()) continue;
    renew_warning(s, p.pool());
    PoolWorth w = worth_of(s, p.pool());
    draw(s, p, w.initial - w.equity);
    if (!w.gross) close_pool(s, out, l, p.pool());
  }
}

}  // namespace lockstep::perp
