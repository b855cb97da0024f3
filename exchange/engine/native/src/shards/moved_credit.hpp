// R15.6: the credit that a moving symbol takes along, and whether its new shard allows that.
//
// An import is judged before the instrument exists there, so the export values it. The figures of an
// account travel as a `MovedAccount` whose `cost` is the exposure and whose `cash` is the equity.
#pragma once

#include "risk/account_limits/sub_account_limits.hpp"
#include "risk/order_checks/rejection_details.hpp"

namespace lockstep {

// The figures of a limited account whose holding, orders and funds have just been taken out.
[[gnu::cold]] inline std::optional<MovedAccount> moved_credit(State& s, const Listing& l, const MovedAccount& row,
                                                              const std::vector<AccountValuation>& before) {
  const AccountEntry& a = *s.account(row.account_id);
  bool is_divided = s.shard_count > 1 && s.rules_version >= kRules12;
  if (!is_divided || before.empty() || !a.has_limits || !a.limits.credit_limit) return {};
  AccountValuation after = value_account(s, row.account_id, l.currency_id);
  MovedAccount figures{row.account_id, row.member_id};
  figures.cost = before[0].worst - after.worst;
  figures.cash = before[0].equity - after.equity;
  if (l.is_pair) {  // orders in a pair use credit for what their funds do not cover
    Int256 coins = before[1].reserved() - value_account(s, row.account_id, l.base_id).reserved();
    figures.cost += max(before[0].reserved() - after.reserved() - row.cash, 0);
    figures.cost += to_root(max(coins - row.base, 0), display_unit_price(l));
  }
  if (figures.cost <= Int256() && !figures.cash.negative()) return {};
  return figures;
}

// The credit in use, as R8.11 would count it for an order in the instrument.
[[gnu::cold]] inline Int256 credit_used_with(State& s, uint32_t account_id, const Instrument& i,
                                             const MovedAccount* row) {
  const AccountEntry& a = *s.account(account_id);
  uint32_t currency = s.currency_id(i.currency);
  Int256 worst = row ? row->cost : Int256(), equity = row ? row->cash : Int256();
  if (!i.base_asset.empty() || a.limits.account_type == AccountType::MARGIN_) {
    CollateralValuation pool = value_collateral(s, account_id, currency, ExposureChange{});
    worst = pool.worst + value_in_root(s, worst, currency);
    equity = pool.equity + value_in_root(s, equity, currency);
  } else {
    AccountValuation w = value_account(s, account_id, currency);
    worst += w.worst;
    equity += w.equity;
  }
  return worst + max(-equity, 0) +
         (a.has_limits ? price_lag_charge(s, a.limits, currency, ExposureChange{}).credit : Int256());
}

// Why these figures would take an account or its family above its credit share, or "".
[[gnu::cold]] inline std::string above_credit_share(State& s, const Instrument& i,
                                                    const std::vector<MovedAccount>& rows) {
  std::map<uint32_t, const MovedAccount*> arriving;
  for (const MovedAccount& row : rows) arriving[row.account_id] = &row;
  auto problem = [&](const AccountEntry& a, bool with_relatives) -> std::string {
    if (!a.has_limits || !a.limits.credit_limit) return "";
    Int256 used, limit = a.limits.credit_limit;
    auto count = [&](uint32_t id) { used += credit_used_with(s, id, i, arriving[id]); };
    count(a.row.account_id);
    if (with_relatives) s.each_relative(a.row.account_id, count);
    if (used <= limit) return "";
    return (s.member(a.row.member_id)->name + "/" + a.name + " would use " + cash_text(used) +
            " of credit on the new shard, but its share is " + cash_text(limit) +
            "; raise its limit, or have it reduce")
        .substr(0, kTextMax);
  };
  std::set<uint32_t> checked;
  for (const MovedAccount& row : rows) {
    if (std::string detail = problem(*s.account(row.account_id), false); !detail.empty()) return detail;
    const AccountEntry& main = s.main_account(row.account_id);
    if (main.sub_accounts.empty() || !checked.insert(main.row.account_id).second) continue;
    if (std::string detail = problem(main, true); !detail.empty()) return detail;
  }
  return "";
}

}  // namespace lockstep
