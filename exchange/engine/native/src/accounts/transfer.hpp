// R12.2, R12.3, R16.6: transfers between accounts, holds on withdrawals, and amounts owed. Account 0
// is the outside.
#pragma once

#include "accounts/cash.hpp"
#include "control/instrument_changes.hpp"
#include "orders/unfunded.hpp"
#include "perpetuals/transfers.hpp"

namespace lockstep {

inline std::string leg_name(const Transfer& c, const TransferLeg& leg) {
  return "legs[" + std::to_string(&leg - c.legs.data()) + "]";
}

// Of a valid leg in an instrument.
inline int64_t qty_of(const TransferLeg& leg) { return static_cast<int64_t>(leg.amount.w[0]); }

inline const char* perpetual_fault(const State& s, const Transfer& c, const TransferLeg& leg, const Listing* l) {
  if (!l || !l->perpetual) return nullptr;
  if (s.rules_version < kRules11 || !c.allow_overdraft || !leg.account_id) return "asset";
  if (!leg.currency.empty()) return leg.currency == l->currency ? nullptr : "asset";
  if (l->instrument.status != InstrumentStatus::ACTIVE_ || !l->perpetual->mark) return "asset";
  return qty_of(leg) % static_cast<int64_t>(l->instrument.lot_size) ? "qty" : nullptr;
}

inline const char* fault_of(const TransferLeg& leg, const Listing* l) {
  auto is_within = [&](Int256 most) { return leg.amount && -most <= leg.amount && leg.amount <= most; };
  if (!l || (l->perpetual && !leg.currency.empty())) {
    if (!is_currency(leg.currency)) return "asset";
    if (!is_within(kNotionalMax)) return "amount";
    return leg.price ? "price" : nullptr;
  }
  if (!leg.currency.empty() || l->is_pair) return "asset";
  if (!is_within(kPositionMax)) return "qty";
  return leg.price < int{l->is_future()} || leg.price > kPriceMax ? "price" : nullptr;
}

// Checks each debit as a withdrawal, with the earlier debits applied and then undone.
inline Verdict judge_funds(State& s, const Transfer& c) {
  auto apply = [&](const TransferLeg& leg, int sign) {
    if (leg.instrument_id)
      s.move_position(leg.account_id, s.line(leg.account_id, leg.instrument_id), sign * qty_of(leg));
    else
      s.add_cash(leg.account_id, s.currency_id(leg.currency), leg.amount * Int256(sign));
  };
  Verdict verdict;
  std::vector<const TransferLeg*> debited;
  size_t moved = s.moved.size();
  for (const TransferLeg& leg : c.legs) {
    if (!leg.account_id || !leg.amount.negative()) continue;
    bool is_covered = leg.instrument_id ? can_deliver(s, leg.account_id, s.at(leg.instrument_id), -qty_of(leg))
                                        : -leg.amount <= free_cash(s, leg.account_id, s.currency_id(leg.currency));
    if (!is_covered) {
      verdict = refuse(R::INSUFFICIENT_BALANCE_, leg_name(c, leg));
      break;
    }
    verdict = leg.instrument_id ? refuse_unsettled(s, leg.account_id, s.at(leg.instrument_id), -qty_of(leg))
                                : refuse_uncleared(s, leg.account_id, s.currency_id(leg.currency), -leg.amount);
    if (verdict.reason) break;
    apply(leg, 1);
    debited.push_back(&leg);
  }
  for (const TransferLeg* leg : debited) apply(*leg, -1);
  s.moved.resize(moved);
  return verdict;
}

inline Verdict judge(State& s, const Transfer& c) {
  if (c.reason.empty()) return refuse(R::REASON_REQUIRED_);
  if (c.legs.empty() || c.legs.size() > kLegsMax) return refuse(R::INVALID_FIELD_, "legs");
  if (c.unchanged_id || c.since_seq)
    if (Verdict v = judge_unchanged(s, c.unchanged_id, c.since_seq); v.reason) return v;
  std::map<std::tuple<uint32_t, int64_t, std::string_view>, Int256> sums;
  std::map<std::pair<uint32_t, uint32_t>, i128> positions;
  perp::SideMoves sides;
  for (const TransferLeg& leg : c.legs) {
    if (leg.account_id && !s.account(leg.account_id)) return refuse(R::UNKNOWN_ACCOUNT_, leg_name(c, leg));
    const Listing* l = s.listing(leg.instrument_id);
    if (leg.instrument_id && !l) return refuse(R::UNKNOWN_SYMBOL_, leg_name(c, leg));
    for (const char* field : {perpetual_fault(s, c, leg, l), fault_of(leg, l)})
      if (field) return refuse(R::INVALID_FIELD_, leg_name(c, leg) + "." + field);
    if (!perp::fits_side(s, leg, sides)) return refuse(R::POSITION_SIDE_MISMATCH_, leg_name(c, leg));
    if (l && !leg.currency.empty()) continue;  // margin stays in its account
    if (l && leg.account_id) {
      i128 moved = positions[{leg.account_id, l->id()}] += qty_of(leg);
      if (magnitude(s.position(leg.account_id, l->id()) + moved) > u128{kPositionMax})
        return refuse(R::POSITION_LIMIT_EXCEEDED_, leg_name(c, leg));
    }
    // Futures balance per price: different prices would create variation margin from nothing.
    sums[{leg.instrument_id, l && l->is_future() ? leg.price : 0, leg.currency}] += leg.amount;
  }
  for (auto& [unit, total] : sums) {
    auto [id, price, currency] = unit;
    if (total) return refuse(R::TRANSFER_UNBALANCED_, id ? s.at(id).symbol : std::string(currency));
  }
  return c.allow_overdraft ? permit() : judge_funds(s, c);
}

// Books and publishes a signed quantity that an account gets at a price.
inline void book_position(State& s, Emitter& out, uint32_t account_id, const Purchase& p, const Why& why) {
  const Listing& l = *p.listing;
  Line& held = s.holding(account_id, l.id());
  auto qty = static_cast<int64_t>(p.qty);
  Int256 realised = close_out(held, qty, p.price, l.scale64, at_mark(qty, p.price, l));
  s.move_position(account_id, held, qty);
  for (uint32_t fence_id : {l.id(), l.instrument.option.underlying_id}) s.enclose(fence_id, account_id);
  for (const Extra& one : l.extras) s.enclose(one.share->id(), account_id);
  out.emit(PositionAdjusted{account_id, l.id(), qty, p.price, held.qty, why.first, why.second});
  if (!realised || !l.is_future()) return;
  s.add_cash(account_id, l.currency_id, realised);
  out.emit(VariationSettled{account_id, l.id(), p.price, Int256(), realised, l.currency});
}

inline void oblige(State& s, Emitter& out, const ObligationChanged& e) {
  s.put_obligation(e);
  out.emit(e);
  if (Order* o = held_order(s, e.obligation.account_id, e.name); o && !is_held(s, o))
    cancel(s, out, o, CancelReason::CANCELED_BY_OPERATOR_);
}

// Trades go on adding to accrued commissions, so a debit ends only as much as it takes.
inline void settle_owed(State& s, Emitter& out, const TransferLeg& leg, std::string_view name) {
  if (name == kAccruedCommission && s.rules_version >= kRules12)
    change_accrued(s, out, {leg.account_id, -leg.amount, leg.currency});
  else
    oblige(s, out, {{leg.account_id, {}, leg.currency}, name});
}

inline void effect(State& s, Emitter& out, const Transfer& c) {
  if (c.unchanged_id) note_change(s, out, c.unchanged_id);
  Why why{c.operator_, c.reason};
  std::set<uint32_t> debited;
  auto is_perpetual = [&](const TransferLeg& leg) { return leg.instrument_id && s.at(leg.instrument_id).perpetual; };
  for (const TransferLeg& leg : c.legs) {
    if (!leg.account_id) continue;
    if (is_perpetual(leg)) {
      perp::book_leg(s, out, leg, why);
      debited.insert(leg.account_id);
      continue;
    }
    if (leg.instrument_id)
      book_position(s, out, leg.account_id, {&s.at(leg.instrument_id), qty_of(leg), leg.price}, why);
    else
      book_cash(s, out, leg.account_id, s.currency_id(leg.currency), leg.amount, why);
    if (s.account(leg.account_id)->obligations.contains({std::string(c.settles), std::string(leg.currency)}))
      settle_owed(s, out, leg, c.settles);
    if (c.allow_overdraft && leg.amount.negative()) debited.insert(leg.account_id);
  }
  for (const TransferLeg& leg : c.legs)
    if (is_perpetual(leg)) perp::settle_flat_pools(s, out, leg);
  cancel_unfunded(s, out, debited);
  schedule_sweep(s);
}

inline Verdict judge(State& s, const SetObligations& c) {
  if (c.reason.empty()) return refuse(R::REASON_REQUIRED_);
  if (c.name.empty()) return refuse(R::INVALID_FIELD_, "name");
  if (c.obligations.empty() || c.obligations.size() > kLegsMax) return refuse(R::INVALID_FIELD_, "obligations");
  uint64_t more = 0;
  for (const Obligation& row : c.obligations) {
    std::string place = "obligations[" + std::to_string(&row - c.obligations.data()) + "]";
    Int256 most(kNotionalMax);
    if (!s.account(row.account_id)) return refuse(R::UNKNOWN_ACCOUNT_, place);
    if (!is_currency(row.currency)) return refuse(R::INVALID_FIELD_, place + ".asset");
    if (row.amount < -most || row.amount > most) return refuse(R::INVALID_FIELD_, place + ".amount");
    const Order* held = held_order(s, row.account_id, c.name);
    if (!row.amount.zero() && held_order_id(c.name) && (!held || !held->is_waiting || held->linked_id()))
      return refuse(R::INVALID_FIELD_, "name");
    more += !row.amount.zero();
  }
  return more && s.obligation_count + more > kObligationsMax ? refuse(R::LIMIT_REACHED_, "obligations") : permit();
}

inline void effect(State& s, Emitter& out, const SetObligations& c) {
  for (const Obligation& row : c.obligations)
    if (c.name == kAccruedCommission && s.rules_version >= kRules12)
      change_accrued(s, out, row);
    else
      oblige(s, out, {row, c.name});
  schedule_sweep(s);
}

inline Verdict judge(State& s, const SetWithdrawalHold& c) {
  if (!s.account(c.hold.account_id)) return refuse(R::UNKNOWN_ACCOUNT_);
  return is_currency(c.hold.currency) ? permit(c.hold.account_id) : refuse(R::INVALID_FIELD_, "asset");
}

inline void effect(State& s, Emitter& out, const SetWithdrawalHold& c) {
  s.store_hold(c.hold);
  out.emit(WithdrawalHoldChanged{c.hold});
}

}  // namespace lockstep
