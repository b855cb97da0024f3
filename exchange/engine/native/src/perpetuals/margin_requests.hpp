// R18.5: an account changes its leverage or margin mode, or moves margin.
#pragma once

#include "accounts/uncleared.hpp"
#include "perpetuals/contracts.hpp"
#include "perpetuals/order_checks.hpp"

namespace lockstep {
namespace perp {

inline Verdict judge_target(const State& s, uint32_t account_id, uint32_t instrument_id) {
  if (!s.account(account_id)) return refuse(R::UNKNOWN_ACCOUNT_);
  const Listing* l = s.listing(instrument_id);
  if (!l) return refuse(R::UNKNOWN_SYMBOL_);
  return l->perpetual ? permit(account_id) : refuse(R::INVALID_FIELD_, l->symbol + " is not a perpetual");
}

// New settings, and what moves from the wallet to isolated margin.
struct Plan {
  PerpetualPosition settings;
  Int256 amount;
};

inline Plan planned(const State& s, const PositionEntry& p, const SetLeverage& c) {
  PerpetualPosition next = p;
  if (c.leverage) next.leverage = c.leverage;
  if (c.mode) next.mode = c.mode;
  Int256 margin = p.is_isolated() ? s.perpetuals.balance(p.pool()) : Int256();
  if (next.mode != MarginMode::ISOLATED_) return {next, -margin};
  Int256 initial = initial_for(next, marked_value(p)), unrealised = unrealised_of(p);
  if (!p.is_isolated()) return {next, initial + max(-unrealised, 0)};
  return {next, next.leverage < p.leverage ? max(initial - margin - unrealised, 0) : Int256()};
}

inline void switch_to(State& s, PositionEntry& p, const Plan& plan) {
  PoolId isolated = p.isolated_pool();
  static_cast<PerpetualPosition&>(p) = plan.settings;
  s.perpetuals.move(p.wallet(), isolated, plan.amount);
  s.perpetuals.touched.insert({p.wallet(), isolated});
}

inline std::string shortfall_after(State& s, const PositionEntry& p, const Int256& spare, bool moves) {
  for (const PoolId& pool : {p.wallet(), p.pool(), p.other ? p.other->pool() : p.pool()}) {
    PoolWorth w = worth_of(s, pool);
    Int256 equity = w.equity - commitments_of(s, pool, w).cost;
    if (moves && w.gross && equity < w.maintenance)
      return needs_text("it would cause a liquidation: maintenance margin", w.maintenance, equity, p.listing->currency);
  }
  Int256 left = available(s, p.wallet());
  if (!left.negative() || !(left < spare || (moves && p.is_isolated()))) return "";
  return needs_text("the change", max(spare, 0) - left, max(spare, 0), p.listing->currency);
}

}  // namespace perp

[[gnu::cold]] inline Verdict judge(State& s, const SetLeverage& c) {
  Verdict v = perp::judge_target(s, c.account_id, c.instrument_id);
  if (v.reason) return v;
  Listing& l = s.at(c.instrument_id);
  if (uint32_t most = l.perpetual->terms.tiers[0].max_leverage; c.leverage > most)
    return refuse(R::INVALID_FIELD_,
                  "leverage " + std::to_string(c.leverage) + " is above the maximum of " + std::to_string(most));
  if (c.mode > MarginMode::ISOLATED_) return refuse(R::INVALID_FIELD_, "mode");
  PositionEntry defaults;
  PositionEntry& p = perp::position_or(s, c.account_id, l, perp::side_for(s, c.account_id, Side::BUY_, 0), defaults);
  Int256 own = perp::orders_of(s, p).worst(), worst = own + perp::of_other_side(s, p);
  if (!worst) return v;
  Int256 others = perp::of_relatives(s, p.account_id, l);
  std::string detail = c.leverage > p.leverage ? perp::above_tier(l, c.leverage, worst, others) : "";
  if (detail.empty() && p.side && c.mode == MarginMode::ISOLATED_ && !p.is_isolated())
    detail = perp::splits_tiers(s, p, true, own, others);
  if (!detail.empty()) return refuse(R::POSITION_LIMIT_EXCEEDED_, detail);
  std::vector<std::tuple<PositionEntry*, perp::Plan, perp::Plan>> plans;  // there and back
  bool moves = false, is_stale = perp::worth_of(s, p.wallet()).is_stale, changes_mode = c.mode && c.mode != p.mode;
  for (PositionEntry* each : {&p, p.other}) {
    if (!each) continue;
    perp::Plan plan = perp::planned(s, *each, c);
    plans.emplace_back(each, plan, perp::Plan{*each, -plan.amount});
    moves |= bool(plan.amount);
    is_stale |= perp::worth_of(s, each->pool()).is_stale;
  }
  if (moves && is_stale) return refuse(R::NO_INDEX_PRICE_, perp::kStaleDetail);
  Int256 spare = perp::available(s, p.wallet());
  std::set<PoolId> touched = s.perpetuals.touched;
  for (auto& [each, plan, back] : plans) perp::switch_to(s, *each, plan);
  detail = perp::shortfall_after(s, p, spare, moves || changes_mode);
  for (auto& [each, plan, back] : plans) perp::switch_to(s, *each, back);
  s.perpetuals.touched = touched;
  return detail.empty() ? v : refuse(R::INSUFFICIENT_MARGIN_, detail);
}

[[gnu::cold]] inline void effect(State& s, Emitter& out, const SetLeverage& c) {
  const PositionEntry& p = perp::position_holding(s, c.account_id, s.at(c.instrument_id), true);
  perp::each_position(s, c.account_id, c.instrument_id, [&](PositionEntry& each) {
    perp::switch_to(s, each, perp::planned(s, each, c));
    perp::renew_warning(s, each.wallet());
    perp::renew_warning(s, each.isolated_pool());
  });
  out.emit(LeverageChanged{p.account_id, p.instrument_id, p.leverage, p.mode});
}

[[gnu::cold]] inline Verdict judge(State& s, const MoveMargin& c) {
  Verdict v = perp::judge_target(s, c.account_id, c.instrument_id);
  if (v.reason) return v;
  if (abs(c.amount) < Int256(1) || abs(c.amount) > Int256(kNotionalMax)) return refuse(R::INVALID_FIELD_, "amount");
  if (c.isolated && s.is_hedged(c.account_id, c.instrument_id) ? !is_PositionSide(c.position_side) : c.position_side)
    return refuse(R::POSITION_SIDE_MISMATCH_,
                  "isolated margin in hedge mode needs a position side, and nothing else takes one");
  Listing& l = s.at(c.instrument_id);
  PositionEntry defaults;
  const PositionEntry& p = perp::position_or(s, c.account_id, l, c.position_side, defaults);
  if (c.isolated && !(p.is_isolated() && p.qty()))
    return refuse(R::INVALID_FIELD_, "the account has no isolated position in " + l.symbol);
  bool is_deposit = !c.amount.negative() && !c.isolated;
  PoolId source = c.isolated && c.amount.negative() ? p.pool() : p.wallet();
  if (!is_deposit && perp::worth_of(s, source).is_stale) return refuse(R::NO_INDEX_PRICE_, perp::kStaleDetail);
  Int256 means = is_deposit ? free_cash(s, c.account_id, l.currency_id) : perp::removable(s, source);
  if (abs(c.amount) > means)
    return refuse(R::INSUFFICIENT_BALANCE_, needs_text("the transfer", abs(c.amount), means, l.currency));
  if (!is_deposit) return v;
  Verdict held = refuse_uncleared(s, c.account_id, l.currency_id, c.amount);
  return held.reason ? held : v;
}

[[gnu::cold]] inline void effect(State& s, Emitter& out, const MoveMargin& c) {
  const Listing& l = s.at(c.instrument_id);
  PoolId wallet{c.account_id, l.perpetual->wallet_id};
  if (c.isolated) {
    s.perpetuals.move(wallet, {c.account_id, wallet.wallet_id, l.id(), c.position_side}, c.amount);
  } else {
    s.add_cash(c.account_id, l.currency_id, -c.amount);
    s.perpetuals.add(wallet, c.amount);
    schedule_sweep(s);
  }
  out.emit(MarginMoved{c.account_id, l.id(), c.isolated != 0, c.amount, l.currency, c.position_side});
}

// R18.13: only an account without orders and positions in perpetuals can switch.
[[gnu::cold]] inline Verdict judge(State& s, const SetPositionMode& c) {
  const AccountEntry* a = s.account(c.account_id);
  if (!a) return refuse(R::UNKNOWN_ACCOUNT_);
  if (c.hedge_mode > 1) return refuse(R::INVALID_FIELD_, "hedge_mode");
  if (c.hedge_mode == a->row.hedge_mode) return refuse(R::NO_CHANGE_);
  for (const Order* o : s.select(0, c.account_id, 0, 0))
    if (s.at(o).perpetual) return refuse(R::OPEN_ORDERS_EXIST_, s.at(o).symbol);
  for (auto& [key, p] : s.perpetuals.of(c.account_id).positions)
    if (p.qty()) return refuse(R::POSITIONS_EXIST_, p.listing->symbol);
  return permit(c.account_id);
}

// Leverage and margin mode stay.
[[gnu::cold]] inline void effect(State& s, Emitter& out, const SetPositionMode& c) {
  for (auto& [key, old] : std::exchange(s.perpetuals.of(c.account_id).positions, {})) {
    perp::kept_position(s, c.account_id, *old.listing, c.hedge_mode ? PositionSide::LONG_ : 0);
    perp::each_position(s, c.account_id, old.instrument_id, [&](PositionEntry& p) {
      PerpetualPosition settings = old;
      settings.side = p.side;
      settings.forced_trade_id = std::max(old.forced_trade_id, p.forced_trade_id);
      static_cast<PerpetualPosition&>(p) = settings;
    });
  }
  AccountEntry& a = *s.account(c.account_id);
  a.row.hedge_mode = c.hedge_mode;
  a.has_owner_checks = true;
  out.emit(AccountChanged{0, a.row});
}

}  // namespace lockstep
