// At the activation of rules 11, replaces copies of a main account's controls with the link to it.
//
// A copy that stayed would outlast its original. Gateways marked theirs in records, except those of
// account limits, which are known by their equal values.
#pragma once

#include "control/sub_accounts.hpp"
#include "risk/account_limits/limit_commands.hpp"
#include "risk/account_limits/restricted_list.hpp"
#include "risk/kill_switches/runaway_limits.hpp"

namespace lockstep {

inline constexpr std::string_view kCoveredByMain = "covered by the main account";

inline bool is_copy(const State& s, const std::string& key) {
  auto record = s.records.find(kInherited, key);
  return record && record->value == "true";
}

[[gnu::cold]] inline void drop_copied_stops(State& s, Emitter& out, AccountEntry& a, const AccountEntry& main) {
  std::string name = s.member(a.row.member_id)->name + "/" + a.name;
  if (a.row.standing == Standing::DISABLED_ && main.is_disabled && is_copy(s, "disabled/" + name)) {
    a.row.standing = Standing::ACTIVE_;
    out.emit(AccountChanged{0, a.row});
  }
  auto is_engaged = [&](uint32_t id) { return s.kill_switches.contains({KillScope::ACCOUNT_, id}); };
  if (is_engaged(a.row.account_id) && is_engaged(a.row.parent_id) && is_copy(s, "killed/" + name))
    effect(s, out, ReleaseKillSwitch{KillScope::ACCOUNT_, a.row.account_id, "", "", kCoveredByMain});
}

[[gnu::cold]] inline void drop_copied_runaway_limits(State& s, Emitter& out, const Account& a) {
  s.runaway.each_of({KillScope::ACCOUNT_, a.parent_id}, [&](const RunawayGuard& guard) {
    RunawayLimits none{KillScope::ACCOUNT_, a.account_id};
    none.currency = guard.counts.limits.currency;
    if (s.runaway.find({KillScope::ACCOUNT_, a.account_id}, none.currency) &&
        is_copy(s, "runaway/" + std::to_string(a.account_id) + "/" + std::string(none.currency)))
      effect(s, out, SetRunawayLimits{none, "", ""});
  });
}

[[gnu::cold]] inline void drop_copied_limits(State& s, Emitter& out, const AccountEntry& a, AccountEntry& main) {
  AccountLimits kept = a.stated;
  int dropped = main.stated.flags & AccountFlag::RETAIL_;
  auto drop = [&](auto field, int unit = 0) {
    if (kept.*field != main.stated.*field || (kept.flags ^ main.stated.flags) & unit) return;
    kept.*field = 0;
    dropped |= unit;
  };
  drop(&AccountLimits::credit_limit);
  drop(&AccountLimits::max_position, AccountFlag::DISPLAY_POSITION_);
  drop(&AccountLimits::max_order_qty, AccountFlag::DISPLAY_ORDER_QTY_);
  drop(&AccountLimits::max_order_notional);
  drop(&AccountLimits::collar_bp);
  drop(&AccountLimits::concentration_bp);
  drop(&AccountLimits::adv_bp);
  kept.flags = static_cast<decltype(kept.flags)>(kept.flags & ~dropped);
  if (a.stated.max_position && !kept.max_position)  // a split may have converted only the copy
    for (auto [id, most] : a.position_limits)
      if (main.position_limits.try_emplace(id, most).second) out.emit(PositionLimitAdjusted{a.row.parent_id, id, most});
  if (kept != a.stated) effect(s, out, SetAccountLimits{kept, "", ""});
}

// Links the existing sub-accounts, and drops each copy whose original is in force.
[[gnu::cold]] inline void adopt_sub_accounts(State& s, Emitter& out) {
  for (auto& a : s.accounts) {
    link_account(s, out, a->row.account_id);
    if (AccountEntry* main = s.account(a->row.parent_id)) {
      drop_copied_stops(s, out, *a, *main);
      drop_copied_runaway_limits(s, out, a->row);
      drop_copied_limits(s, out, *a, *main);
    }
  }
  for (auto [member_id, account_id, id] : std::set(s.restrictions)) {
    uint32_t main_id = account_id ? s.account(account_id)->row.parent_id : 0;
    if (main_id && s.restrictions.contains({member_id, main_id, id}) &&
        is_copy(s, "restricted/" + std::to_string(account_id) + "/" + std::to_string(id)))
      effect(s, out, Unrestrict{{member_id, account_id, id}, "", "", kCoveredByMain});
  }
}

}  // namespace lockstep
