// R10.1: what leaves the engine around each entry and at the end of a trading day. The reference
// engine's retirement/retire.py describes the rules.
#pragma once

#include "declarations.hpp"

namespace lockstep {

inline uint64_t earlier(uint64_t time, uint64_t by) { return time - std::min(time, by); }

// Converts a state of rules version 8.
inline void start_retiring(State& s) {
  s.trades.final_before.clear();
  s.window.oldest_trade_id = s.window.day_first_trade_id = s.trades.first_id();
  s.trade_marks.push_back({s.now_ns() / kSecondNs, s.trades.first_id()});
}
// The order that goes by an id now.
[[gnu::always_inline]] inline Order* named_order(State& s, const Remembered* r) {
  Order* o = is_naming(r->outcome) ? s.orders.find(r->order_id) : nullptr;
  return o && o->name == r ? o : nullptr;
}
[[gnu::always_inline]] inline void free_order(State& s, Order* o) {
  s.orders.erase(o->order_id);
  if (o->has_earlier_ids) [[unlikely]]
    s.earlier_ids.forget(o);
  s.drop_extras(o);
  s.order_pool.give(o);
}
// The open order that an id was accepted for, and which must go on answering to it.
[[gnu::always_inline]] inline Order* outliving(State& s, const Remembered* r) {
  Order* o = is_naming(r->outcome) && s.rules_version >= kRules10 ? s.orders.find(r->order_id) : nullptr;
  return o && o->leaves_qty ? o : nullptr;
}
inline void forget_requests(State& s, uint64_t ended_ns) {
  std::erase_if(s.remembered_requests, [&](auto& request) {
    bool is_operators = request.first.first == 0;
    return later(request.second.ts_ns, is_operators ? kLateRequestsNs : kLateNamesNs) < ended_ns;
  });
}
// Keeps ids used since `used_ns`, their orders, and orders open or active since `active_ns`.
inline void forget_ids(State& s, uint64_t used_ns, u128 active_ns) {
  s.names->each([&](const Remembered* r) {
    if (Order* o = r->ts_ns >= used_ns ? s.orders.find(r->order_id) : nullptr) o->is_kept = true;
  });
  std::vector<Order*> gone;
  s.orders.each([&](Order* o) {
    bool lapsed = o->ord_status == OrdStatus::EXPIRED_ && o->time_in_force != TimeInForce::GTD_;
    bool is_active = o->last_ts_ns >= active_ns && (o->cum_qty > 0 || !lapsed);
    if (!o->leaves_qty && !o->is_kept && !is_active) gone.push_back(o);
    o->is_kept = false;
  });
  for (Order* o : gone) {
    if (!o->name->outcome) s.names->forget(o->name);  // recalled: its id is not in the table
    free_order(s, o);
  }
  auto is_gone = [&](const Remembered* r) { return r->ts_ns < used_ns && !named_order(s, r); };
  s.recent.erase_if([&](const RecentId& id) { return is_gone(id.name); });
  std::vector<std::array<uint64_t, 3>> lasting;
  s.names->each([&](const Remembered* r) {
    if (!is_gone(r)) return;
    if (outliving(s, r)) lasting.push_back({r->order_id, r->ts_ns, r->key});
    s.names->erase(r);
  });
  std::ranges::sort(lasting);
  for (auto [order_id, ts_ns, key] : lasting) s.earlier_ids.add(s.orders.find(order_id), key);
  std::erase_if(s.moved_orders, [&](auto& ids) { return !s.orders.find(ids.second); });
  s.retired.expire(used_ns / kSecondNs, 0);
}
// Forgets what belonged to the day that was due to end at `ended_ns`.
inline void begin_trading_day(State& s, uint64_t ended_ns) {
  ++s.head.trading_day;
  s.stakes.forget();
  s.forget_risk_of_the_day();
  forget_requests(s, ended_ns);
  uint64_t oldest = s.head.last_trade_id + 1, minute_ns = earlier(ended_ns, kLateNamesNs);
  if (s.rules_version < kRules9) {
    forget_ids(s, minute_ns, ~u128{0});
  } else {
    WindowRow& w = s.window;
    uint64_t since_ns = earlier(ended_ns, w.id_window.horizon_s * kSecondNs);
    forget_ids(s, std::min(since_ns, minute_ns), since_ns);
    w.day_start_ns = s.now_ns();
    w.carried_ns = ended_ns;
    w.day_first_trade_id = oldest;
    for (auto [second, first] : s.trade_marks)
      if (second >= since_ns / kSecondNs) oldest = std::min(oldest, first);
    oldest = w.oldest_trade_id = std::max(oldest, w.oldest_trade_id);
  }
  s.trades.drop_before(oldest);
  s.trades.recalled.erase(s.trades.recalled.begin(), s.trades.recalled.lower_bound(oldest));
  for (auto* last_trades : {&s.exercised, &s.liquidated})
    std::erase_if(*last_trades, [&](auto& row) { return row.second < oldest; });
  s.orders.each([](Order* o) { o->is_day_trade = false; });
}

[[gnu::noinline]] inline void next_second(State& s, uint64_t second) {
  auto& marks = s.trade_marks;
  WindowRow& w = s.window;
  uint64_t horizon = w.id_window.horizon_s, previous = marks.empty() ? second : marks.back().key;
  while (!marks.empty() && marks.front().key + horizon < previous) marks.pop_front();
  if (!marks.empty() && marks.back().value == s.head.last_trade_id + 1) marks.pop_back();
  marks.push_back({second, s.head.last_trade_id + 1});
  s.retired.expire(earlier(second, horizon), w.id_window.ids_per_member);
  if (w.carried_ns && second > w.day_start_ns / kSecondNs + horizon) {
    forget_ids(s, earlier(w.carried_ns, kLateNamesNs), w.day_start_ns + 1);
    s.retired.release_aged(w.day_start_ns / kSecondNs);
    w.carried_ns = 0;
  }
  if (second / 3600 != previous / 3600 && s.remembered_requests.size() > kManyRequests) forget_requests(s, s.now_ns());
}
// Retires the oldest recent trades, in one event.
inline void retire_trades(State& s, Emitter& out, size_t count) {
  TradesRetired& e = s.retiring_trades;
  e.first_trade_id = s.trades.first_id();
  e.trades.clear();
  s.trades.each([&](const TradeRecord& r) { e.trades.push_back(r); }, count);
  out.emit(e);
  s.trades.drop_before(e.first_trade_id + count);
}
// Expires what the entry's time makes due, and retires old trades.
[[gnu::noinline]] inline void before_entry(State& s, Emitter& out, size_t command_count) {
  if (s.rules_version < kRules9) return;
  uint64_t second = s.now_ns() / kSecondNs;
  if (s.trade_marks.empty() || s.trade_marks.back().key != second) next_second(s, second);
  uint32_t keep = s.window.id_window.recent / 4, size = std::min(keep + 1, kTradesPerEvent);
  for (size_t left = command_count + kTradesPerEvent; left && s.trades.size() >= keep + size; --left)
    retire_trades(s, out, size);
}

[[gnu::always_inline]] inline void retire(State& s, const RecentId& id, uint64_t run_ns) {
  const Remembered* r = id.name;
  RetiredId record{s.stored_key(r),
                   static_cast<uint32_t>(r->fingerprint()),
                   r->outcome,
                   uint16_t(r->reason),
                   r->is_refused() ? r->ts_ns / 1'000'000 : r->order_id,
                   id.ts_ns - r->ts_ns > kLateNamesNs};
  if (Order* o = id.order) {
    record.ord_status = o->ord_status;
    record.instrument_id = o->instrument_id;
    record.is_day_trade = o->is_day_trade;
    free_order(s, o);
  } else if (Order* open = outliving(s, r)) {
    if (open->time_in_force == TimeInForce::GTC_ || open->time_in_force == TimeInForce::GTD_)
      s.earlier_ids.add(open, r->key);
  }
  uint32_t place = s.retired.append(r->member_id, run_ns / kSecondNs, record);
  record.key == r->key ? s.names->retire(r, place) : s.names->retire(r, place, record.key);
}
// Retires an id out of turn, if it is queued. It joins the oldest, so the runs stay in order.
[[gnu::noinline]] inline void retire_early(State& s, const Remembered* name) {
  for (size_t at = s.recent.size(); at-- > 0;)
    if (s.recent[at].name == name) {
      retire(s, s.recent[at], s.recent[0].ts_ns);
      return s.recent.erase(at);
    }
}
// Retires all but the newest `keep` ids of the recent queue, with their orders; returns how many.
[[gnu::always_inline]] inline size_t retire_beyond(State& s, size_t keep) {
  constexpr size_t kNear = 8, kFar = 16;  // how far ahead memory is fetched, also for later entries
  size_t size = s.recent.size(), count = earlier(size, keep);
  for (size_t at = 0; at < count; ++at) {
    if (at + kFar < size) [[likely]] {
      const RecentId& far = s.recent[at + kFar];
      prefetch(far.name);
      prefetch(far.name + 1);
      if (far.order) prefetch_whole(far.order);
      s.ids.prefetch(s.recent[at + kNear].name->key);
    }
    retire(s, s.recent[at], s.recent[at].ts_ns);
  }
  s.recent.drop_front(count);
  return count;
}
[[gnu::noinline]] inline void after_entry(State& s) {
  s.retired.collect(2 * retire_beyond(s, s.window.id_window.recent) + 64);
}

}  // namespace lockstep
