// R18.1: list, change and retire a perpetual.
#pragma once

#include "control/instrument_fields.hpp"
#include "control/scope.hpp"
#include "perpetuals/revisions.hpp"
#include "risk/margin_calls/sweep_timer.hpp"
#include "risk/prices/price_guard.hpp"

namespace lockstep {

inline const char* fault_of(const PerpetualTerms& t) {
  if (t.tiers.empty() || t.tiers.size() > kTiersMax) return "tiers";
  MarginTier below{0, kLeverageMax, 1};
  for (const MarginTier& tier : t.tiers) {
    if (tier.notional_cap <= below.notional_cap || tier.notional_cap > kNotionalMax || !tier.max_leverage ||
        tier.max_leverage > below.max_leverage || tier.maintenance_rate < below.maintenance_rate ||
        tier.maintenance_rate > kPerpetualRateMax || uint64_t{tier.maintenance_rate} * tier.max_leverage >= kWholeRate)
      return "tiers";
    below = tier;
  }
  auto is_period = [](uint64_t ns) { return kSecondNs <= ns && ns <= 86'400 * kSecondNs; };
  if (!t.default_leverage || t.default_leverage > t.tiers[0].max_leverage) return "default_leverage";
  if (!is_period(t.funding_interval_ns)) return "funding_interval_ns";
  if (perp::within(t.interest_rate, kPerpetualRateMax) != t.interest_rate) return "interest_rate";
  if (t.interest_clamp > kPerpetualRateMax) return "interest_clamp";
  if (t.funding_cap > kPerpetualRateMax) return "funding_cap";
  if (t.impact_notional > kNotionalMax) return "impact_notional";
  if (!is_period(t.basis_window_ns)) return "basis_window_ns";
  if (t.basis_cap > kPerpetualRateMax) return "basis_cap";
  if (!t.price_band || t.price_band > kPerpetualRateMax) return "price_band";
  if (t.liquidation_fee > kPerpetualRateMax) return "liquidation_fee";
  if (!is_period(t.premium_period_ns)) return "premium_period_ns";
  if (t.open_interest_cap > kNotionalMax) return "open_interest_cap";
  if (t.fund_budget > kNotionalMax) return "fund_budget";
  return t.backstop_ns > 86'400 * kSecondNs ? "backstop_ns" : nullptr;
}

[[gnu::cold]] inline Verdict judge(State& s, const SetPerpetual& c) {
  Verdict v = refuse_listing(s, c.terms.instrument_id);
  if (v.reason) return v;
  if (!s.account(c.terms.insurance_account_id)) return refuse(R::UNKNOWN_ACCOUNT_, "insurance_account");
  if (const char* fault = fault_of(c.terms)) return refuse(R::INVALID_FIELD_, fault);
  const Listing& l = s.at(c.terms.instrument_id);
  if (l.perpetual) return c.terms == l.perpetual->terms ? refuse(R::NO_CHANGE_) : v;
  if (!l.is_future() || l.instrument.expiry_ts_ns || l.instrument.price_offset || l.has_margin_terms() ||
      !l.options.empty())
    return refuse(R::INVALID_FIELD_, "a perpetual is a future without expiry, price offset, margin terms or options");
  for (auto& a : s.accounts)
    if (s.position(a->row.account_id, l.id())) return refuse(R::POSITIONS_EXIST_);
  if (l.open_count) return refuse(R::OPEN_ORDERS_EXIST_);
  for (auto& [id, other] : s.perpetuals.contracts)
    if (s.at(id).currency_id == l.currency_id && other.terms.insurance_account_id != c.terms.insurance_account_id)
      return refuse(R::INVALID_FIELD_, "insurance_account must be that of the currency's other perpetuals");
  return s.perpetuals.contracts.size() >= kPerpetualsMax ? refuse(R::LIMIT_REACHED_, "perpetuals") : v;
}

[[gnu::cold]] inline void effect(State& s, Emitter& out, const SetPerpetual& c) {
  Listing& l = s.at(c.terms.instrument_id);
  std::vector<Contract*> others;
  for (auto& [id, other] : s.perpetuals.contracts)
    if (s.at(id).currency_id == l.currency_id) others.push_back(&other);
  if (!l.perpetual) {
    expire_supplied(s, out, l);
    s.trades.finish(l.id());
    s.put_contract({c.terms, others.empty() ? l.id() : others[0]->wallet_id});
    restart_guard(s, out, l, 0);
  }
  Perpetual& contract = *l.perpetual;
  contract.terms = c.terms;
  if (!contract.next_funding_ns || contract.next_funding_ns > s.now_ns()) perp::schedule_funding(s, contract);
  out.emit(PerpetualChanged{c.terms});
  for (Contract* other : others)
    if (std::exchange(other->terms.insurance_account_id, c.terms.insurance_account_id) != c.terms.insurance_account_id)
      out.emit(PerpetualChanged{other->terms});
  for (uint32_t id : contract.holders)
    perp::each_position(s, id, l.id(), [&](const PositionEntry& p) { perp::classify(s, p.pool()); });
  perp::start_round(s);
}

namespace perp {

// Refuses an update of the instrument that would change what positions mean.
inline Verdict judge_update(const Listing& l, const Instrument& i, bool changes_units) {
  if (!changes_units && !i.expiry_ts_ns && !(l.instrument.lot_size % i.lot_size)) return permit();
  return refuse(R::INVALID_FIELD_,
                "a perpetual keeps its currency and units, has no expiry, and its lot can only be divided");
}

// Refuses a final price whose deficits the fund cannot pay: no position is left to bear them.
[[gnu::cold]] inline Verdict judge_settlement(State& s, Listing& l, int64_t price) {
  Int256 move = size_of(l, price - l.perpetual->mark), deficits, means = fund_means(s, l);
  std::map<PoolId, Int256> held;
  for (uint32_t id : l.perpetual->holders)
    each_position(s, id, l.id(), [&](const PositionEntry& p) {
      if (p.qty()) held[p.pool()] += p.qty();
    });
  for (auto& [pool, qty] : held) deficits += max(-worth_of(s, pool).equity - move * qty, 0);
  if (deficits <= means) return permit();
  return refuse(R::INSUFFICIENT_BALANCE_,
                needs_text("at this settlement price the insurance fund", deficits, means, l.currency));
}

// Closes all positions at a price, and ends the funding.
[[gnu::cold]] inline void settle_perpetual(State& s, Emitter& out, Listing& l, int64_t price, const Why& why) {
  s.timers.erase({l.perpetual->next_funding_ns, TimerKind::FUNDING, l.id()});
  for (uint32_t id : l.perpetual->holders)
    each_position(s, id, l.id(), [&](PositionEntry& p) {
      i128 qty = p.qty();
      if (!qty) return;
      book_funding(s, out, p);
      Int256 amount = size_of(l, qty) * price - p.cost();
      change_position(s, p, static_cast<int64_t>(-qty), -p.cost(), amount);
      out.emit(VariationSettled{id, l.id(), price, qty, amount, l.currency});
      out.emit(PositionAdjusted{id, l.id(), static_cast<int64_t>(-qty), price, p.line->qty, why.first, why.second});
      book_fill(s, out, p, -qty, price, amount, {});
    });
}

}  // namespace perp
}  // namespace lockstep
