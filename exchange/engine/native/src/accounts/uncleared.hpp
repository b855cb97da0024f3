// R12.4: the proceeds of a trade stay in the account until clearing has set their hold.
#pragma once

#include "control/admin.hpp"

namespace lockstep {

inline constexpr const char* kClearingBehind =
    "clearing is too far behind to hold unsettled proceeds; try again when it has caught up";
inline constexpr const char* kTradesUnseen =
    "clearing has yet to see the account's last trades; try again when it has caught up";

inline bool holds_unsettled(const State& s, uint32_t since_rules) {
  return s.rules_version >= since_rules && s.records.find(kClearingProgress, kHeldThrough);
}

// The record that keeps an exercise's delivery in an account.
inline std::string exercise_key(uint32_t account_id) {
  return std::string(kExercisedPrefix) + std::to_string(account_id);
}

inline bool has_unseen_exercise(const State& s, uint32_t account_id) {
  return s.rules_version >= kRules12 && s.records.find(kClearingProgress, exercise_key(account_id));
}

// Visits the trades that no hold covers yet; false if there are too many, or one is retired.
template <class Visit>
bool visit_unseen_trades(State& s, Visit visit) {
  uint64_t last = s.head.last_trade_id;
  uint64_t held_through = std::min(number_in(s.records.find(kClearingProgress, kHeldThrough)->value), last);
  if (last - held_through > std::min<uint64_t>(s.trades.size(), kUnclearedMax)) return false;
  s.trades.newest([&](const TradeRecord& r) {
    if (r.trade_id <= held_through) return true;
    visit(r);
    return false;
  });
  return true;
}

// Refuses a withdrawal that may need what the trades ahead of clearing have brought.
[[gnu::noinline]] inline Verdict refuse_uncleared(State& s, uint32_t account_id, uint32_t asset, const Int256& amount) {
  if (!holds_unsettled(s, kRules11)) return permit();
  if (has_unseen_exercise(s, account_id)) return refuse(R::INSUFFICIENT_BALANCE_, kTradesUnseen);
  Int256 kept = s.withdrawal_hold(account_id, asset);
  bool is_known = visit_unseen_trades(s, [&](const TradeRecord& r) {
    const Listing& l = s.at(r.instrument_id);
    if (r.sell_account_id == account_id && !r.is_future && r.currency == s.currencies[asset])
      kept += product(i128{r.price} * r.qty, r.scale);
    if (r.buy_account_id == account_id && l.is_pair && l.base_id == asset) kept += product(r.qty, l.base_scale);
  });
  if (!is_known) return refuse(R::INSUFFICIENT_BALANCE_, kClearingBehind);
  return amount + kept <= s.balance(account_id, asset) ? permit() : refuse(R::INSUFFICIENT_BALANCE_, kTradesUnseen);
}

// Refuses a delivery of securities that the account has bought and not yet received.
[[gnu::noinline]] inline Verdict refuse_unsettled(State& s, uint32_t account_id, const Listing& l, int64_t qty) {
  if (l.is_pair) return refuse_uncleared(s, account_id, l.base_id, product(qty, l.base_scale));
  if (!holds_unsettled(s, kRules12)) return permit();
  if (has_unseen_exercise(s, account_id)) return refuse(R::INSUFFICIENT_BALANCE_, kTradesUnseen);
  i128 bought = 0;
  bool is_known = visit_unseen_trades(s, [&](const TradeRecord& r) {
    if (r.buy_account_id == account_id && r.instrument_id == l.id()) bought += r.qty;
  });
  if (!is_known) return refuse(R::INSUFFICIENT_BALANCE_, kClearingBehind);
  auto hold = s.records.find(kClearingProgress,
                             std::string(kUnsettledPrefix) + std::to_string(account_id) + " " + std::to_string(l.id()));
  i128 left = s.position(account_id, l.id()) - qty - (hold ? number_in(hold->value) : 0);
  if (left < 0)
    return refuse(R::INSUFFICIENT_BALANCE_, "the purchase has not settled; try again after its settlement date");
  return bought <= left ? permit() : refuse(R::INSUFFICIENT_BALANCE_, kTradesUnseen);
}

}  // namespace lockstep
