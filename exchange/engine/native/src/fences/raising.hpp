// R20.1, R20.2, R20.5: puts up a fence when its event is due, and lifts it once that is applied.
#pragma once

#include "fences/due_times.hpp"
#include "orders/unfunded.hpp"
#include "risk/margin_calls/sweep_timer.hpp"

namespace lockstep::fence {

inline int64_t market_payoff(const Listing& option) {
  int64_t spot = spot_of(option);
  return spot == kNoSpot ? 0 : static_cast<int64_t>(intrinsic_value(option, spot));
}

// The most that clearing may pay per unit: at the market's price, or at a stated one.
inline int64_t payoff(const State& s, const Listing& option) {
  auto record = s.records.find(kClearingDue, std::string(kPayoffPrefix) + std::to_string(option.id()));
  uint64_t stated = record && option.underlying ? std::min<uint64_t>(number_in(record->value), kPriceMax) : 0;
  return std::max(market_payoff(option), static_cast<int64_t>(stated));
}

inline bool may_be_exercised(const State& s, const Listing& option) {
  if (option.is_retired() || !option.is_expired(s.now_ns())) return false;
  bool is_in_the_money = s.fences.in_the_money.contains(option.id()) || payoff(s, option) > 0;
  return is_in_the_money && s.fences.accounts.contains(option.id());
}

// The cash that an expiry takes, and the puts whose shares it does.
struct Needs {
  Int256 cash;
  i128 puts = 0;
};

// What is not funded is settled in cash.
inline Needs needs_of(State& s, uint32_t account_id, const Listing& option) {
  const Listing& underlying = *option.underlying;
  int64_t qty = within_position_max(s.position(account_id, option.id()));
  Int256 cash = max(s.balance(account_id, option.currency_id), 0);
  // Cover and strike are reserved already, but a call may be settled in cash.
  if (qty < 0) return {option.is_call_option() ? min(at_mark(-qty, payoff(s, option), option), cash) : Int256()};
  if (underlying_weight(option) % underlying_weight(underlying) || underlying.is_future()) return {};
  if (option.is_call_option()) {
    Int256 cost = at_mark(1, option.strike(), option);
    bool has_shards = false;  // the rest may be in transit
    s.records.each(kShardMap, "", 1, [&](const StoredRecord&) { has_shards = true; });
    return {has_shards ? min(Int256(qty) * cost, cash) : min(floor_div(cash, cost.low()), qty) * cost};
  }
  i128 puts = qty;
  for (const Listing* l : delivered_by(option))
    puts = std::min(puts, std::max<i128>(held_qty(s, account_id, *l), 0) /
                              static_cast<i128>(delivery_weight(option, *l) / underlying_weight(*l)));
  return {{}, puts};
}

inline void add(State& s, uint32_t account_id, const Listing& option, const Int256& cash, i128 puts) {
  if (cash) s.add_cash(account_id, option.currency_id, cash);
  if (!puts) return;
  for (const Listing* l : delivered_by(option)) {
    i128 qty = puts * static_cast<i128>(delivery_weight(option, *l) / underlying_weight(*l));
    if (l->is_pair)
      s.add_cash(account_id, l->base_id, product(qty, l->base_scale));
    else
      s.move_position(account_id, s.line(account_id, l->id()), qty);
  }
}

// Cancels the resting orders of a cash account that could spend what its expiries take.
[[gnu::cold]] inline void make_room(State& s, Emitter& out, uint32_t account_id) {
  const AccountEntry& a = *s.account(account_id);
  if (a.limits.account_type != AccountType::CASH_ || !a.open_count) return;
  std::vector<std::pair<const Listing*, Needs>> taken;
  for (const Line* line : a.lines()) {
    const Listing& option = s.at(line->instrument_id);
    if (!line->qty || !option.underlying || !may_be_exercised(s, option)) continue;
    Needs needs = needs_of(s, account_id, option);
    add(s, account_id, option, -needs.cash, -needs.puts);
    taken.push_back({&option, needs});
  }
  cancel_unfunded(s, out, {account_id});
  for (auto& [option, needs] : taken) add(s, account_id, *option, needs.cash, needs.puts);
}

// Shares and bonds that are paid for only bring their holder something.
inline void enclose_holders(State& s, uint32_t fence_id, const Listing& held) {
  for (AccountEntry* a : s.holders(held.id())) {
    uint32_t account_id = a->row.account_id;
    i128 qty = s.position(account_id, held.id());
    bool can_long_lose = held.underlying || held.is_future() || s.margin_accounts.contains(account_id);
    if (can_long_lose ? qty != 0 : qty < 0) s.enclose(fence_id, account_id);
  }
}

inline void put_up(State& s, Emitter& out, const Listing& l) {
  const std::set<uint32_t>& enclosed = s.fences.accounts[l.id()];
  enclose_holders(s, l.id(), l);
  for (auto [id, option] : l.options) enclose_holders(s, l.id(), *option);
  if (may_be_exercised(s, l))
    for (uint32_t account_id : enclosed) make_room(s, out, account_id);
}

// Brings an instrument's fence into line with its due times. Also timer FENCE.
[[gnu::cold, gnu::noinline]] inline void follow(State& s, Emitter& out, const Listing& l) {
  if (s.rules_version < kRules12) return;
  if (l.is_retired() || !l.is_expired(s.now_ns())) s.fences.in_the_money.erase(l.id());
  if (uint64_t due_ns = payment_due(s, l); due_ns > s.now_ns()) s.timers.insert({due_ns, TimerKind::FENCE, l.id()});
  if (!due_event(s, l).empty()) return put_up(s, out, l);
  if (!s.fences.accounts.contains(l.id())) return;
  s.fences.lift(l.id());
  schedule_sweep(s);
}

inline void follow_all(State& s, Emitter& out) {
  for (auto& l : s.listings) follow(s, out, *l);
}

// A record of `clearing.due` was written or deleted.
[[gnu::cold]] inline void follow_due_record(State& s, Emitter& out, std::string_view key) {
  if (key == kExpiryDelay) return follow_all(s, out);
  if (key.starts_with(kPayoffPrefix)) key.remove_prefix(kPayoffPrefix.size());
  uint64_t id = number_in(key);
  if (const Listing* l = id > UINT32_MAX ? nullptr : s.listing(static_cast<uint32_t>(id))) follow(s, out, *l);
}

// Trading has ended: schedules the fence.
[[gnu::cold]] inline void note_expiry(State& s, Emitter& out, const Listing& l) {
  if (s.rules_version >= kRules12 && market_payoff(l)) s.fences.in_the_money.insert(l.id());
  follow(s, out, l);
}

}  // namespace lockstep::fence
