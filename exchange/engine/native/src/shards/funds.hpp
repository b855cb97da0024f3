// R15.1, R15.2: a shard's range of ids, and funds that leave or arrive together with a record.
#pragma once

#include "accounts/cash.hpp"
#include "control/record_store.hpp"

namespace lockstep {

inline constexpr std::string_view kShardOperator = "shard transfer";
inline constexpr size_t kVersionDigits = 20;

inline std::string padded(uint64_t number, size_t digits) {
  std::string text = std::to_string(number);
  return std::string(digits - std::min(digits, text.size()), '0') + text;
}

[[gnu::cold]] inline Verdict judge(State& s, const SetShardNumber& c) {
  if (c.number >= kShardsMax) return refuse(R::INVALID_FIELD_, "number");
  if (s.head.last_order_id && s.head.last_order_id >> kIdBits != c.number)
    return refuse(R::INVALID_FIELD_, "number: the market has another number or has had orders");
  return permit(c.number);
}
[[gnu::cold]] inline void effect(State& s, Emitter&, const SetShardNumber& c) {
  if (s.head.last_order_id) return;
  s.retired.id_base = s.head.last_order_id = s.head.last_trade_id = uint64_t{c.number} << kIdBits;
  s.head.last_session_id |= c.number << kSessionBits;
  s.trades.begin(s.head.last_trade_id + 1);
  s.trade_marks.clear();
  start_retiring(s);
}

[[gnu::cold]] inline Verdict judge(State& s, const MoveFunds& c) {
  if (!s.account(c.account_id)) return refuse(R::UNKNOWN_ACCOUNT_);
  if (!is_currency(c.currency)) return refuse(R::INVALID_FIELD_, "asset");
  Int256 most(kNotionalMax);
  if (!c.amount || c.amount < -most || most < c.amount) return refuse(R::INVALID_FIELD_, "amount");
  if (c.write.key.size() > 200 - kVersionDigits) return refuse(R::INVALID_FIELD_, "key");
  if (c.amount.negative() && -c.amount > free_cash(s, c.account_id, s.currency_id(c.currency)))
    return refuse(R::INSUFFICIENT_BALANCE_, std::string(c.currency));
  if (c.amount.negative())
    if (Verdict v = refuse_uncleared(s, c.account_id, s.currency_id(c.currency), -c.amount); v.reason) return v;
  return judge_write(s, c.write);
}
[[gnu::cold]] inline void effect(State& s, Emitter& out, const MoveFunds& c) {
  book_cash(s, out, c.account_id, s.currency_id(c.currency), c.amount, {kShardOperator, c.reason});
  PutRecord write = c.write;
  std::string key = std::string(write.key) + padded(s.head.next_event_seq + out.count, kVersionDigits);
  if (c.amount.negative()) write.key = key;
  store_record(s, out, write);
  schedule_sweep(s);
}

}  // namespace lockstep
