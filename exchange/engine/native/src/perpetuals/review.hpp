// R18.6, R18.7: after a change, find the pools to liquidate and the orders without cover.
//
// Each position is indexed by its safe mark. While no position of a pool has passed its own, the pool
// has its maintenance margin and is due no warning. So a new mark values only the pools that it may affect.
#pragma once

#include "perpetuals/pools.hpp"

namespace lockstep::perp {

// Has a slice run before the next log entry, unless one is scheduled.
inline void request_slice(State& s) {
  if (s.perpetuals.round.due_ns) return;
  s.perpetuals.round.due_ns = s.now_ns();
  s.timers.insert({s.now_ns(), TimerKind::PERPETUAL_SLICE, 0});
}

// The positions of a pool share its surplus by value. A short also needs more margin as it loses.
inline int64_t safe_mark(const PositionEntry& p, const PoolWorth& w, bool warns) {
  const Perpetual& c = contract_of(p);
  Int256 surplus =
      w.surplus() - (warns ? w.cushion() : 0) - int{4 * kPerpetualsMax};  // each position rounds its margin up
  if (surplus.negative()) return p.qty() > 0 ? kPriceMax + 1 : -1;
  Int256 distance = w.distance(surplus, c.mark);
  if (p.qty() > 0) return as_price(Int256(c.mark) - distance);
  Int256 highest = abs(marked_value(p)) + surplus;
  auto tier = std::find_if(c.terms.tiers.begin(), c.terms.tiers.end() - 1,
                           [&](const MarginTier& t) { return highest <= Int256(t.notional_cap); });
  uint32_t rate = tier->maintenance_rate + (warns ? kWholeRate / 4 / p.leverage + 1 : 0);
  return as_price(floor_div(times(min(distance, kPriceMax), kWholeRate), kWholeRate + rate) + c.mark);
}

inline void reindex(PositionEntry& p, const PoolWorth& w, bool warns) {
  Perpetual& c = contract_of(p);
  int sign = p.qty() > 0 ? 1 : -1;
  RankKey rank;
  ReviewKey review;
  if (p.qty()) {
    Int256 entry = quotient(signed_by(sign, p.cost()), abs(size_of(*p.listing, p.qty())));
    rank = {p.leverage, sign * as_price(entry), p.account_id};
    if (!w.surplus().negative()) review = {-sign * safe_mark(p, w, warns), p.account_id};
  }
  PerpetualSide &before = c.side(p.rank.entry > 0), &now = c.side(sign > 0);
  if (p.review.safe_mark) before.by_safe_mark.erase(p.review);
  if ((p.review = review).safe_mark) now.by_safe_mark.insert(review);
  if (rank == p.rank) return;
  bool had_one = p.rank.entry, has_other = p.other && p.other->rank.entry;
  if (had_one) before.by_rank.erase(p.rank);
  if ((p.rank = rank).entry) now.by_rank.insert(rank);
  if (!has_other && had_one != bool(rank.entry))
    had_one ? c.holders.erase(p.account_id) : c.holders.insert(p.account_id);
}

// Notes and returns whether a pool is below its maintenance margin.
[[gnu::noinline]] inline bool classify(State& s, const PoolId& pool) {
  PoolWorth w = worth_of(s, pool);
  bool warns = s.rules_version >= kRules11 && !w.surplus().negative() && !s.perpetuals.warned.contains(pool);
  if (warns && w.surplus() < w.cushion())
    s.perpetuals.unwarned.insert(pool);
  else
    s.perpetuals.unwarned.erase(pool);
  for (auto& [id, p] : s.perpetuals.of(pool.account_id).positions)
    if (p.pool() == pool) reindex(p, w, warns);
  auto entry = s.perpetuals.endangered.try_emplace(pool).first;
  Int256 deficit = max(-w.equity, 0);
  s.at(pool.wallet_id).perpetual->deficits += deficit - std::exchange(entry->second, deficit);
  if (!w.surplus().negative()) s.perpetuals.endangered.erase(entry);
  return w.surplus().negative();
}

inline void start_round(State& s) {
  bool has_work = (s.perpetuals.round.visits = s.perpetuals.endangered.size()) || !s.perpetuals.unwarned.empty();
  for (auto& [id, c] : s.perpetuals.contracts) {
    c.backstop.carried = {};
    has_work |= c.backstop.until_ns != 0;
  }
  if (has_work) request_slice(s);
}

// Has the wallets reviewed whose orders the mark has passed by more than the maintenance rate.
inline void note_outdated_orders(State& s, const Listing& l) {
  const Contract& c = *l.perpetual;
  Int256 most = at_rate(c.mark, c.terms.tiers[0].maintenance_rate);
  for (const BookSide* side : {&l.book.bids, &l.book.asks})
    for (size_t i = side->rungs.size(); i-- > 0;) {
      const Level& level = *side->rungs[i].level;
      if (Int256(sign_of(side->side) * (level.price - c.mark)) <= most) break;
      for (const Order* o : {level.queue.head, level.dark.head})
        for (; o; o = o->next) s.perpetuals.touched.insert(PoolId{o->account_id, c.wallet_id});
    }
}

inline void review_marks(State& s, const SetMarks& command) {
  if (s.perpetuals.contracts.empty()) return;
  std::vector<PoolId> pools;
  for (auto& [pool, deficit] : s.perpetuals.endangered) pools.push_back(pool);
  for (const SuppliedMark& row : command.marks) {
    Listing& l = s.at(row.instrument_id);
    if (!l.perpetual) continue;
    for (int sign : {1, -1})
      for (const ReviewKey& key : l.perpetual->side(sign > 0).by_safe_mark) {
        if (key.safe_mark >= -sign * l.perpetual->mark) break;
        pools.push_back(position_holding(s, key.account_id, l, sign > 0).pool());
      }
  }
  for (const PoolId& pool : pools) classify(s, pool);
  start_round(s);
}

// Cancels opening orders if executing them would mean liquidation.
inline void cancel_uncovered(State& s, Emitter& out, const PoolId& wallet) {
  if (!s.account(wallet.account_id)->open_count) return;
  PoolWorth w = worth_of(s, wallet);
  Commitments c = commitments_of(s, wallet, w);
  if (w.surplus() >= c.cost + c.maintenance) return;
  for (auto& [id, p] : s.perpetuals.of(wallet.account_id).positions) {
    if (p.wallet() != wallet) continue;
    Sides sides = orders_of(s, p);
    for (Order* o : orders_for(s, p))
      if (o->is_resting && sides.of(sign_of(o->side)).qty > 0 && !(o->flags & OrderFlag::REDUCE_ONLY_))
        cancel(s, out, o, CancelReason::UNFUNDED_);
  }
}

// Looks at the pools that the running command has changed.
inline void review_pools(State& s, Emitter& out) {
  std::set<PoolId> touched = std::exchange(s.perpetuals.touched, {});
  bool has_endangered = false;
  for (const PoolId& pool : touched)
    if (s.perpetuals.warned.contains(pool))
      if (PoolWorth w = worth_of(s, pool); w.surplus() >= times(w.cushion(), 2)) s.perpetuals.warned.erase(pool);
  for (const PoolId& pool : touched) has_endangered |= classify(s, pool);
  if (has_endangered) start_round(s);
  if (!s.perpetuals.unwarned.empty()) request_slice(s);
  for (const PoolId& pool : touched)
    if (!pool.instrument_id) cancel_uncovered(s, out, pool);
}

}  // namespace lockstep::perp
