// R2(a): the schedule: phase changes and day ends, driven by timers in the log.
#pragma once

#include "control/halts.hpp"
#include "control/phase.hpp"

namespace lockstep {

// When the phase or the session changes next; 0 = never.
inline uint64_t next_step_ns(const Listing& l) {
  uint64_t phase_ns = l.session.schedule.empty() ? 0 : l.session.schedule[0].ts_ns;
  uint64_t session_ns = l.hours.planned.empty() ? 0 : l.hours.planned[0].ts_ns;
  return phase_ns && session_ns ? std::min(phase_ns, session_ns) : std::max(phase_ns, session_ns);
}
inline void drop_step_timer(State& s, Listing& l) {
  if (uint64_t ts_ns = next_step_ns(l)) s.timers.erase({ts_ns, TimerKind::SCHEDULE_STEP, l.id()});
}
inline void set_step_timer(State& s, Listing& l) {
  if (uint64_t ts_ns = next_step_ns(l)) s.timers.insert({ts_ns, TimerKind::SCHEDULE_STEP, l.id()});
}
inline void drop_schedule(State& s, Listing& l) {
  drop_step_timer(s, l);
  l.session.schedule.clear();
  l.hours.planned.clear();
}
// Whether a step leads from trading to the opening call, as only a schedule can.
constexpr bool ends_early_trading(int phase, int planned) {
  return (phase == Phase::CONTINUOUS_ || phase == Phase::VOLATILITY_AUCTION_) && planned == Phase::OPENING_AUCTION_;
}
inline void take_phase(State& s, Emitter& out, Listing& l, const ScheduleStep& planned, bool was_extended) {
  bool is_possible = !refuse_step(l, planned.phase) || (was_extended && ends_early_trading(l.phase, planned.phase));
  if (l.phase == Phase::HALTED_ && !is_end(planned.phase))
    lead_to(s, out, l, planned.phase);
  else if (l.phase == planned.phase || !is_possible)
    return;
  else if (l.session.holds && !is_end(planned.phase))
    hold_back(s, out, l, planned.phase, kBySchedule);
  else
    step(s, out, l, planned.phase, {kBySchedule, ""}, planned.call_ns);
}
// The next step of an instrument has fallen due: of its phase, its session or both.
inline void take_step(State& s, Emitter& out, Listing& l) {
  uint64_t due_ns = next_step_ns(l);
  auto& steps = l.session.schedule;
  auto& sessions = l.hours.planned;
  ScheduleStep planned{};
  if (!steps.empty() && steps[0].ts_ns == due_ns) {
    planned = steps[0];
    steps.pop_front();
  }
  bool was_extended = l.hours.extended_from;
  // Orders leave the book before extended trading begins, and return once it has ended.
  bool is_phase_first = l.phase == Phase::CONTINUOUS_ || is_end(planned.phase);
  if (planned.phase && is_phase_first) take_phase(s, out, l, planned, was_extended);
  if (!sessions.empty() && sessions[0].ts_ns == due_ns) {
    if (sessions[0].is_extended && !was_extended && l.phase == Phase::CLOSING_AUCTION_)
      move_on(s, out, l, Phase::POST_CLOSE_, {kByEngine, "extended session"});
    begin_session(s, out, l, sessions[0]);
    sessions.erase(sessions.begin());
  }
  if (planned.phase && !is_phase_first) take_phase(s, out, l, planned, was_extended);
  set_step_timer(s, l);
}
inline void take_day_end(State& s, Emitter& out) {
  uint64_t ended_ns = s.day_ends.front().ts_ns;
  s.day_ends.pop_front();
  if (!s.day_ends.empty()) s.timers.insert({s.day_ends.front().ts_ns, TimerKind::DAY_END, 0});
  std::vector<Listing*> barred;
  for (Listing* l : s.all_listings())
    if (l->session.is_barred && l->phase == Phase::HALTED_ && !l->session.holds && !l->is_retired())
      barred.push_back(l);
  end_trading_day(s, out, ended_ns);
  for (Listing* l : barred) reopen(s, out, *l, {kBySchedule, "next trading day"});
}

inline constexpr uint64_t kCallMaxNs = 24ull * 60 * 60'000'000'000;
inline constexpr uint64_t kScheduleMaxNs = kTimestampMax - 2 * kCallMaxNs;

inline Verdict refuse_sessions(const std::vector<SessionStep>& sessions) {
  for (size_t i = 0; i < sessions.size(); ++i) {
    const SessionStep& one = sessions[i];
    std::string name = "sessions[" + std::to_string(i + 1) + "]";
    if (one.ts_ns > kScheduleMaxNs) return refuse(R::INVALID_FIELD_, name + ".ts_ns");
    if (one.is_extended > 1) return refuse(R::INVALID_FIELD_, name + ".is_extended");
    if (one.band_percent > kBandPercentMax) return refuse(R::INVALID_FIELD_, name + ".band_percent");
    if (one.no_cancels > 1) return refuse(R::INVALID_FIELD_, name + ".no_cancels");
    if (one.ts_ns <= (i ? sessions[i - 1].ts_ns : 0)) return refuse(R::SCHEDULE_OVERLAPS_, name);
  }
  return permit();
}
inline Verdict judge(State& s, const SetSchedule& c) {
  Verdict v = refuse_scope(c.instrument_id, c.asset_class);
  if (!v.reason && c.instrument_id) v = refuse_listing(s, c.instrument_id);
  if (v.reason) return v;
  auto& steps = c.steps;
  auto name = [](size_t i) { return "steps[" + std::to_string(i + 1) + "]"; };
  for (size_t i = 0; i < steps.size(); ++i) {
    int phase = steps[i].phase;
    if (!is_Phase(phase) || phase == Phase::HALTED_ || phase == Phase::VOLATILITY_AUCTION_)
      return refuse(R::INVALID_FIELD_, name(i) + ".phase");
    bool call = is_call(phase);
    if (steps[i].call_ns < (call ? 1u : 0u) || steps[i].call_ns > (call ? kCallMaxNs : 0))
      return refuse(R::CALL_LENGTH_INVALID_, name(i));
  }
  uint64_t random_ns = 0;
  for (Listing* l : in_scope(s, c.instrument_id, c.asset_class))
    random_ns = std::max(random_ns, l->session.rules.random_end_max_ns);
  if (!steps.empty() && steps[0].ts_ns <= s.now_ns()) return refuse(R::SCHEDULE_IN_THE_PAST_, "steps[1]");
  for (size_t i = 1; i < steps.size(); ++i) {
    const ScheduleStep& former = steps[i - 1];
    u128 end = static_cast<u128>(former.ts_ns) + (former.call_ns ? former.call_ns + random_ns : 0);
    if (steps[i].ts_ns <= former.ts_ns || steps[i].ts_ns < end) return refuse(R::SCHEDULE_OVERLAPS_, name(i));
    bool is_opening = s.rules_version >= kRules12 && ends_early_trading(after_call(former.phase), steps[i].phase);
    if (!can_follow(after_call(former.phase), steps[i].phase) && !is_opening)
      return refuse(R::SCHEDULE_TRANSITION_, name(i));
  }
  if (!steps.empty() && steps.back().ts_ns > kScheduleMaxNs)
    return refuse(R::INVALID_FIELD_, name(steps.size() - 1) + ".ts_ns");
  Verdict fault = refuse_sessions(c.sessions);
  return fault.reason ? fault : v;
}
inline void effect(State& s, Emitter& out, const SetSchedule& c) {
  for (Listing* l : in_scope(s, c.instrument_id, c.asset_class)) {
    drop_step_timer(s, *l);
    l->session.schedule.assign(c.steps.begin(), c.steps.end());
    auto ahead = std::ranges::upper_bound(c.sessions, s.now_ns(), {}, &SessionStep::ts_ns);
    l->hours.planned.assign(ahead, c.sessions.end());
    if (c.sessions.empty())
      begin_session(s, out, *l, kRegularSession);
    else if (ahead != c.sessions.begin())
      begin_session(s, out, *l, *std::prev(ahead));
    set_step_timer(s, *l);
    ScheduleStep first = c.steps.empty() ? ScheduleStep{} : c.steps[0];
    out.emit(ScheduleChanged{l->id(), static_cast<uint32_t>(c.steps.size()), first.ts_ns, first.phase});
  }
}
inline Verdict judge(State& s, const SetDayEnds& c) {
  auto& ends = c.ends;
  auto name = [](size_t i) { return "ends[" + std::to_string(i + 1) + "]"; };
  if (!ends.empty() && ends[0].ts_ns <= s.now_ns()) return refuse(R::SCHEDULE_IN_THE_PAST_, "ends[1]");
  for (size_t i = 1; i < ends.size(); ++i)
    if (ends[i].ts_ns <= ends[i - 1].ts_ns) return refuse(R::SCHEDULE_OVERLAPS_, name(i));
  if (!ends.empty() && ends.back().ts_ns > kScheduleMaxNs)
    return refuse(R::INVALID_FIELD_, name(ends.size() - 1) + ".ts_ns");
  return permit();
}
inline void effect(State& s, Emitter& out, const SetDayEnds& c) {
  if (!s.day_ends.empty()) s.timers.erase({s.day_ends.front().ts_ns, TimerKind::DAY_END, 0});
  s.day_ends.assign(c.ends.begin(), c.ends.end());
  uint64_t next = 0;
  if (!s.day_ends.empty()) {
    next = s.day_ends.front().ts_ns;
    s.timers.insert({next, TimerKind::DAY_END, 0});
  }
  out.emit(DayEndsChanged{static_cast<uint32_t>(c.ends.size()), next});
}

}  // namespace lockstep
