// Runaway limits (R9.5) on an account's or member's loss, notional, executions and rejections. Near a limit there is a
// warning, and at the limit the target's kill switch engages.
#pragma once

#include "risk/account_limits/limits_in_force.hpp"
#include "control/instrument_fields.hpp"
#include "risk/kill_switches/killswitch.hpp"

namespace lockstep {

inline constexpr std::string_view kRunawayOperator = "runaway-protection";

inline bool has_any_limit(const RunawayLimits& l) {
  return l.max_loss || l.max_notional || l.max_executions || l.max_rejections;
}

// The loss of a guard's current window, at the current marks.
inline Int256 loss_of(const State& s, const RunawayGuard& guard) {
  Int256 loss = -guard.counts.cash;
  for (auto& [id, qty] : guard.held) loss -= marked_value(s.at(id), qty);
  return loss;
}

// Warns once per window and measure, and engages the kill switch at the first limit that is reached.
inline void review(State& s, Emitter& out, RunawayGuard& guard) {
  RunawayCounts& counts = guard.counts;
  const RunawayLimits& l = counts.limits;
  if (s.kill_switches.contains({l.scope, l.target_id})) return;
  uint32_t member_id = l.scope == KillScope::MEMBER_ ? l.target_id : s.account(l.target_id)->row.member_id;
  const std::tuple<uint8_t, const char*, Int256, Int256> measures[] = {
      {RunawayMeasure::LOSS_, "loss", loss_of(s, guard), shard_share(s, l.max_loss)},
      {RunawayMeasure::NOTIONAL_, "notional", counts.notional, shard_share(s, l.max_notional)},
      {RunawayMeasure::EXECUTIONS_, "executions", counts.executions, shard_share(s, l.max_executions)},
      {RunawayMeasure::REJECTIONS_, "rejections", counts.rejections, shard_share(s, l.max_rejections)}};
  for (auto& [measure, name, value, most] : measures) {
    if (!most || times(value, kBasisPoints) < times(most, l.warning_bp ? l.warning_bp : kWarningBp)) continue;
    RunawayAlert alert{l.scope, l.target_id, member_id, measure, 0, value, most, l.currency};
    if (!(counts.warned >> measure & 1)) out.emit(alert);
    counts.warned |= static_cast<uint8_t>(1 << measure);
    if (value < most) continue;
    alert.tripped = 1;
    out.emit(alert);
    std::string reason = std::string("the limit on ") + name + " was reached";
    return effect(s, out, EngageKillSwitch{l.scope, l.target_id, "", kRunawayOperator, reason});
  }
}

// Checks the runaway limits whose counters the running command has changed.
[[gnu::noinline]] inline void review_runaway_counts(State& s, Emitter& out) {
  for (auto target : std::exchange(s.runaway.touched, {}))
    s.runaway.each_of(target, [&](RunawayGuard& guard) { review(s, out, guard); });
}

// Checks all loss limits. The margin sweep calls this, since other accounts' trades move the marks.
inline void review_runaway_losses(State& s, Emitter& out) {
  s.runaway.each([&](RunawayGuard& guard) {
    if (!guard.counts.limits.max_loss) return;
    review(s, out, guard);
    if (guard.counts.window_end_ns <= s.now_ns()) start_window(s, guard);
  });
}

// The first invalid field of runaway limits, or null.
inline const char* fault_of(const RunawayLimits& l) {
  if (l.scope != KillScope::ACCOUNT_ && l.scope != KillScope::MEMBER_) return "scope";
  if ((has_any_limit(l) && !l.window_ns) || l.window_ns > kRunawayWindowMaxNs) return "window_ns";
  if (l.max_loss > kNotionalMax) return "max_loss";
  if (l.max_notional > kNotionalMax) return "max_notional";
  if (l.warning_bp > kBasisPoints) return "warning_bp";
  return (l.max_loss || l.max_notional || !l.currency.empty()) && !is_currency(l.currency) ? "currency" : nullptr;
}

[[gnu::cold]] inline Verdict judge(State& s, const SetRunawayLimits& c) {
  const RunawayLimits& l = c.limits;
  if (const char* fault = fault_of(l)) return refuse(R::INVALID_FIELD_, fault);
  if (l.scope == KillScope::MEMBER_ && !s.member(l.target_id)) return refuse(R::UNKNOWN_MEMBER_);
  if (l.scope == KillScope::ACCOUNT_ && !s.account(l.target_id)) return refuse(R::UNKNOWN_ACCOUNT_);
  const RunawayGuard* guard = s.runaway.find({l.scope, l.target_id}, l.currency);
  return (guard ? guard->counts.limits == l : !has_any_limit(l)) ? refuse(R::NO_CHANGE_) : permit(l.target_id);
}

[[gnu::cold]] inline void effect(State& s, Emitter& out, const SetRunawayLimits& c) {
  const RunawayLimits& l = c.limits;
  if (has_any_limit(l)) {
    start_window(s, s.put_guard({l}));
  } else {
    auto at = s.runaway.guards.find({l.scope, l.target_id});
    at->second.erase(std::string(l.currency));
    if (at->second.empty()) s.runaway.guards.erase(at);
  }
  out.emit(RunawayLimitsChanged{l});
}

}  // namespace lockstep
