// The admin commands that set margin terms (R16.2) and supply marks and index prices (R16.5).
#pragma once

#include "control/admin.hpp"
#include "orders/stops.hpp"
#include "perpetuals/mark_price.hpp"
#include "risk/prices/price_guard.hpp"

namespace lockstep {

// The first invalid field of margin terms, or null.
inline const char* fault_of(const MarginTerms& t) {
  auto is_within = [](u128 initial, u128 maintenance) {
    return std::min<u128>(initial, 1) <= maintenance && maintenance <= initial;
  };
  if (t.initial_bp > 1'000'000) return "initial_bp";
  if (!is_within(t.initial_bp, t.maintenance_bp)) return "maintenance_bp";
  if (t.initial_amount > kMarginAmountMax) return "initial_amount";
  if (!is_within(t.initial_amount, t.maintenance_amount)) return "maintenance_amount";
  if (t.spread_initial_amount > kMarginAmountMax) return "spread_initial_amount";
  if (!is_within(t.spread_initial_amount, t.spread_maintenance_amount)) return "spread_maintenance_amount";
  if (option_bp(t) > kBasisPoints) return "option_bp";
  if (option_floor_bp(t) > option_bp(t)) return "option_floor_bp";
  return t.scan_bp > kBasisPoints ? "scan_bp" : nullptr;
}

// The first invalid field of supplied prices, or null.
inline const char* fault_of(const SuppliedMark& m) {
  auto is_price = [](int64_t price) { return price >= 0 && price <= kPriceMax; };
  if (!is_price(m.mark_price)) return "mark_price";
  if (!is_price(m.index_price)) return "index_price";
  bool is_grid = m.scenarios.size() == kScenarios && std::ranges::all_of(m.scenarios, is_price, &ScenarioPrice::price);
  return m.scenarios.empty() || is_grid ? nullptr : "scenarios";
}

// Checks each row by itself. A rejection names the list, the symbol and the field, as in terms[ABC].initial_bp.
template <class Row>
Verdict judge_rows(const State& s, const std::string& name, const std::vector<Row>& rows) {
  std::set<uint32_t> seen;
  for (const Row& row : rows) {
    const Listing* l = s.listing(row.instrument_id);
    if (!l) return refuse(R::UNKNOWN_SYMBOL_, name + "[" + std::to_string(seen.size()) + "]");
    if (l->is_retired()) return refuse(l->why_gone(), name + "[" + l->symbol + "]");
    if (const char* fault = seen.insert(l->id()).second ? fault_of(row) : "symbol")
      return refuse(R::INVALID_FIELD_, name + "[" + l->symbol + "]." + fault);
  }
  return rows.empty() || rows.size() > kMarginRowsMax ? refuse(R::INVALID_FIELD_, name) : permit();
}

// The first field of an instrument's terms that suits neither it nor its spread group, or null.
template <class TermsOf>
const char* unsuitable_field(const State& s, const Listing& l, TermsOf&& terms_of) {
  const MarginTerms& t = terms_of(l);
  const Listing* root = t.spread_group_id ? s.listing(t.spread_group_id) : &l;
  bool is_option = l.instrument.option.underlying_id;
  auto size_of = [](const Listing& x) {
    return std::tuple(x.is_future(), x.currency_id, x.instrument.contract_multiplier, x.instrument.qty_decimals);
  };
  if (l.perpetual) return "symbol";
  if (t.initial_bp && (is_option || l.is_pair)) return "initial_bp";
  if (t.initial_amount && (is_option || l.is_pair)) return "initial_amount";
  if (is_option && (t.option_bp || t.option_floor_bp)) return "option_bp";
  if (t.scan_bp && (is_option || root != &l)) return "scan_bp";
  if (t.spread_initial_amount && !(l.is_future() && root == &l)) return "spread_initial_amount";
  bool is_group = root && l.is_future() && size_of(l) == size_of(*root) && terms_of(*root).spread_initial_amount;
  return t.spread_group_id && !is_group ? "spread_group_id" : nullptr;
}

[[gnu::cold]] inline Verdict judge(State& s, const SetMarginTerms& c) {
  if (Verdict v = judge_rows(s, "terms", c.terms); v.reason) return v;
  std::map<uint32_t, MarginTerms> changed;
  for (const MarginTerms& row : c.terms) changed[row.instrument_id] = row;
  auto terms_of = [&](const Listing& l) -> const MarginTerms& {
    return changed.contains(l.id()) ? changed[l.id()] : l.margin;
  };
  for (auto& l : s.listings) {
    if (l->is_retired() || !(changed.contains(l->id()) || changed.contains(l->margin.spread_group_id))) continue;
    if (const char* fault = unsuitable_field(s, *l, terms_of))
      return refuse(R::INVALID_FIELD_, "terms[" + l->symbol + "]." + fault);
  }
  bool is_same = std::ranges::all_of(c.terms, [&](auto& row) { return row == s.at(row.instrument_id).margin; });
  return is_same ? refuse(R::NO_CHANGE_) : permit();
}

[[gnu::cold]] inline void effect(State& s, Emitter& out, const SetMarginTerms& c) {
  for (const MarginTerms& row : c.terms) {
    s.put_margin_terms(row);
    out.emit(MarginTermsChanged{row});
  }
  schedule_sweep(s);
}

inline Verdict judge(State& s, const SetMarks& c) {
  if (c.valid_ns < 1 || c.valid_ns > kMarkValidMaxNs) return refuse(R::INVALID_FIELD_, "valid_ns");
  if (Verdict v = judge_rows(s, "marks", c.marks); v.reason) return v;
  for (const SuppliedMark& row : c.marks) {
    const Listing& l = s.at(row.instrument_id);
    if (!row.scenarios.empty() && !l.underlying) return refuse(R::INVALID_FIELD_, "marks[" + l.symbol + "].scenarios");
    if (l.perpetual && row.mark_price && !row.index_price)
      return refuse(R::INVALID_FIELD_, "marks[" + l.symbol + "].index_price");
  }
  return permit();
}

inline void effect(State& s, Emitter& out, const SetMarks& c) {
  uint64_t until_ns = later(s.now_ns(), c.valid_ns);
  for (SuppliedMark row : c.marks) {
    if (!fence::awaited_by_price(s, row.instrument_id).empty()) continue;
    Listing& l = s.at(row.instrument_id);
    if (l.perpetual) row = perp::take_index(s, l, row);
    s.drop_supplied(l);
    if (row != l.supplied.mark) {
      s.put_supplied({until_ns, row});
      s.timers.insert({until_ns, TimerKind::MARK_EXPIRY, l.id()});
    }
    out.emit(l.supplied);
    follow_supplied_prices(s, out, l);
    show_supplied(l);
    if (!l.perpetual || !s.runaway.guards.empty()) schedule_sweep(s);
    if (!l.perpetual) continue;
    perp::note_outdated_orders(s, l);
    perp::fix_funding(s, out, l);
  }
  perp::review_marks(s, c);
}

}  // namespace lockstep
