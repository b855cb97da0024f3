// R8.14: links the account MAIN.NAME to MAIN once the record of MAIN lists it.
//
// Either can come first, as on a shard that the mirror fills. A link is permanent, so a damaged or
// deleted record frees no account from its limits.
#pragma once

#include "risk/kill_switches/reduce_only_accounts.hpp"
#include "risk/kill_switches/runaway_counters.hpp"

namespace lockstep {

// Makes an account a sub-account if it is listed as one. Families have one level.
[[gnu::cold]] inline void link_account(State& s, Emitter& out, uint32_t account_id) {
  AccountEntry& a = *s.account(account_id);
  size_t dot = a.name.rfind('.');
  if (s.rules_version < kRules11 || a.row.parent_id || !a.sub_accounts.empty() || dot == a.name.npos) return;
  auto found = s.account_ids.find({a.row.member_id, a.name.substr(0, dot)});
  if (found == s.account_ids.end()) return;
  AccountEntry& main = *s.account(found->second);
  auto record = s.records.find(kSubAccounts, s.member(a.row.member_id)->name + "/" + main.name);
  if (!record || record->value.find('"' + a.name + '"') == a.name.npos || main.row.parent_id) return;
  uint32_t main_id = a.row.parent_id = found->second;
  main.sub_accounts.insert(account_id);
  derive_limits(s, main_id);
  out.emit(AccountChanged{0, a.row});
  s.runaway.each_of({KillScope::ACCOUNT_, main_id},
                    [&](RunawayGuard& guard) { add_positions_to_pnl(s, guard, account_id); });
  if (s.kill_switches.contains({KillScope::ACCOUNT_, main_id}))
    cancel_all(s, out, s.select(0, account_id, 0, 0), CancelReason::KILL_SWITCH_);
  trim_reduce_only_account(s, out, account_id);
}

// Links the accounts that a record names. Its key is MEMBER/MAIN, its value a JSON list.
[[gnu::cold]] inline void link_listed(State& s, Emitter& out, std::string_view key, std::string_view value) {
  auto member = s.member_ids.find(key.substr(0, key.find('/')));
  if (member == s.member_ids.end()) return;
  for (size_t at = 0, end; at < value.size(); at = end + 1) {
    end = std::min(value.find('"', at), value.size());
    auto found = s.account_ids.find({member->second, std::string(value.substr(at, end - at))});
    if (found != s.account_ids.end()) link_account(s, out, found->second);
  }
}

}  // namespace lockstep
