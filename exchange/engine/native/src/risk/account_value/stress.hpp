// The stress test query, which values accounts at hypothetical prices and changes no state.
#pragma once

#include <forward_list>

#include "perpetuals/mark_price.hpp"
#include "risk/margin_calls/calls_and_variation_margin.hpp"
#include "risk/prices/price_guard.hpp"

namespace lockstep::stress {

inline constexpr int64_t kDistanceScale = 1'000'000, kDistanceMax = 1'000'000'000'000;

// Whether a market-wide move shocks an instrument's own price. An option follows its underlying instead, and a cross
// rate stays if both its assets move.
inline bool moves_with_market(State& s, const Listing& l) {
  return !l.instrument.option.underlying_id && !(l.is_pair && root_currency(s, l.currency_id) != l.currency_id);
}

// The query's prices. A row without a price moves by `move_bp`, as all instruments do if there is no row.
inline std::vector<SuppliedMark> stressed_marks(State& s, const StressQuery& query) {
  std::vector<SuppliedMark> found;
  auto add = [&](const SuppliedMark& row) {
    const Listing* l = s.listing(row.instrument_id);
    if (!l || l->is_retired()) return;
    if (row.mark_price || row.index_price) return found.push_back(row);
    int64_t mark = l->valuation_price();
    if (!query.move_bp || !mark) return;
    Int256 move = floor_div(abs(Int256(mark) - l->instrument.price_offset) * Int256(query.move_bp), kBasisPoints);
    int64_t price = perp::as_price(move + mark);
    found.push_back({l->id(), price, price, l->supplied.mark.scenarios});
  };
  for (const SuppliedMark& row : query.marks) add(row);
  if (query.move_bp && query.marks.empty())
    for (const Listing* l : s.all_listings())
      if (moves_with_market(s, *l)) add({l->id()});
  return found;
}

// A scope guard that prices an instrument as if these prices had been supplied. Use it only to value accounts.
class StressedMark {
 public:
  StressedMark(State& s, const SuppliedMark& row)
      : s_(s), l_(s.at(row.instrument_id)), supplied_(l_.supplied), valuation_(l_.guard.valuation) {
    if (l_.perpetual) {
      contract_ = *l_.perpetual;
      perp::take_index(s, l_, row);
      return;
    }
    s.put_supplied({supplied_.until_ts_ns, row});
    int64_t price = valuation_.protection_bp ? clamp_to_index(l_, valuation_.price) : 0;
    if (!(valuation_.low < price && price < valuation_.high)) l_.guard.valuation = centered_guard(l_, price);
    l_.derive_flags();
    s.stakes.hold_corridors(true);
  }
  StressedMark(const StressedMark&) = delete;
  StressedMark& operator=(const StressedMark&) = delete;
  ~StressedMark() {
    if (l_.perpetual) {
      static_cast<Contract&>(*l_.perpetual) = std::move(contract_);
      return;
    }
    l_.guard.valuation = valuation_;
    s_.put_supplied(supplied_);
    s_.stakes.hold_corridors(false);
  }

 private:
  State& s_;
  Listing& l_;
  MarkChanged supplied_;
  ValuationChanged valuation_;
  Contract contract_;
};

// Computes a pool's distance to liquidation, and writes its row if that is at most `within`.
inline void show_if_near(Out& rows, PoolRiskView pool, int64_t within) {
  Int256 distance = perp::quotient(times(pool.equity - pool.maintenance, kDistanceScale), max(pool.gross, 1));
  pool.distance = static_cast<int64_t>(max(min(distance, kDistanceMax), -kDistanceMax).w[0]);
  if (pool.distance <= within) put_row(rows, pool);
}

// Writes the rows of an account's perpetual margin pools that are near liquidation.
inline void show_pools(State& s, Out& rows, uint32_t account_id, int64_t within) {
  if (account_id >= s.perpetuals.accounts.size()) return;
  std::map<PoolId, const PositionEntry*> worst;
  for (auto& [id, p] : s.perpetuals.of(account_id).positions) {
    if (!p.qty()) continue;
    const PositionEntry*& known = worst[p.pool()];
    if (!known || perp::unrealised_of(p) < perp::unrealised_of(*known)) known = &p;
  }
  for (auto& [pool, p] : worst) {
    perp::PoolWorth w = perp::worth_of(s, pool);
    show_if_near(rows,
                 {0, account_id, p->mode, p->instrument_id, w.equity, w.maintenance, w.gross, p->listing->currency},
                 within);
  }
}

// Writes a margin account's row for each root currency in which it is near liquidation.
inline void show_margin_account(State& s, Out& rows, AccountEntry& a, int64_t within) {
  if (a.limits.account_type != AccountType::MARGIN_) return;
  std::set<std::string> currencies;
  auto add = [&](uint32_t asset) { currencies.insert(s.currencies[root_currency(s, asset)]); };
  for (const Line* line : a.lines())
    if (line->qty) add(s.at(line->instrument_id).currency_id);
  for (auto& [asset, amount] : a.cash) add(asset);
  for (auto& [asset, dues] : a.dues) add(asset);
  for (const std::string& currency : currencies) {
    CollateralValuation w = value_collateral(s, a.row.account_id, s.currency_id(currency));
    Int256 required = w.maintenance(a.limits);
    if (required > Int256())
      show_if_near(rows, {0, a.row.account_id, 0, 0, w.equity, required, w.gross, currency}, within);
  }
}

// Writes the next page of margin pools and margin accounts near liquidation. Returns the `after` of the next query; 0 =
// there is none.
[[gnu::cold]] inline uint32_t run_stress_query(State& s, Out& rows, const StressQuery& query) {
  std::forward_list<StressedMark> supposed;  // undone last to first
  for (const SuppliedMark& row : stressed_marks(s, query)) supposed.emplace_front(s, row);
  uint32_t account_id = query.after;
  for (int64_t budget = query.budget; budget > 0 && account_id < s.accounts.size(); --budget) {
    AccountEntry& a = *s.account(++account_id);
    for (const Line* line : a.lines()) budget -= line->qty != 0;
    show_pools(s, rows, account_id, query.within);
    show_margin_account(s, rows, a, query.within);
  }
  return account_id < s.accounts.size() ? account_id : 0;
}

}  // namespace lockstep::stress
