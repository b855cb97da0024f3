// Reduce-only accounts (R9.6), whose open orders together may only close their positions.
#pragma once

#include "orders/unfunded.hpp"
#include "risk/account_limits/sub_account_limits.hpp"
#include "risk/order_checks/order_holds.hpp"

namespace lockstep {

// How much of a position a side's open orders leave to close. It is negative if they open. Spot pairs with the same
// base asset share one balance, so the orders in all of them count.
inline Int256 room_to_close(State& s, uint32_t account_id, const Listing& l, int side) {
  Int256 room = -worst_case_position(s, account_id, l, side), elsewhere;
  if (!l.is_pair) return room;
  for (const Line* line : s.account(account_id)->lines())
    if (const Listing& other = s.at(line->instrument_id); &other != &l && other.is_pair && other.base_id == l.base_id)
      elsewhere += Int256(side == Side::BUY_ ? line->buy_qty : line->sell_qty) * Int256(other.base_scale);
  return room - ceil_div(elsewhere, l.base_scale);
}

// The rejection detail if a reduce-only account may not buy the signed quantity `more`, or "".
inline std::string reduce_only_breach(State& s, uint32_t account_id, const Listing& l, i128 more) {
  if (!more || !s.reduce_only_accounts.contains(account_id)) return "";
  int side = more > 0 ? Side::BUY_ : Side::SELL_;
  i128 qty = std::max(more, -more), held = position_for_side(s, account_id, l, side);
  Int256 room = room_to_close(s, account_id, l, side);
  if (Int256(qty) <= room) return "";
  return std::string("the account is reduce-only and can ") + (more > 0 ? "buy " : "sell ") +
         number_text(max(room, 0), l.instrument.qty_decimals) + " more " + l.symbol +
         (qty > (more > 0 ? -held : held) ? ""
          : l.is_pair                     ? "; replace its other closing order"
                                          : "; flag it reduce-only");
}

// If an account is reduce-only, lowers or cancels its orders that could open a position.
[[gnu::noinline]] inline void trim_reduce_only_account(State& s, Emitter& out, uint32_t account_id,
                                                       uint32_t instrument_id = 0) {
  if (!s.account(account_id)->open_count || !s.reduce_only_accounts.contains(account_id)) return;
  std::vector<Order*> orders = s.select(0, account_id, instrument_id, 0);
  std::erase_if(orders, [&](const Order* o) { return is_held(s, o); });  // they never execute here
  for (bool are_stops : {false, true}) {  // waiting stops give way last
    std::vector<Order*> group = orders;
    std::erase_if(group, [&](const Order* o) { return o->is_waiting != are_stops; });
    fit_to_position(s, out, group, CancelReason::ACCOUNT_REDUCE_ONLY_);
    std::ranges::reverse(group);
    for (Order* o : group)
      if (o->leaves_qty && !o->is_suspended() && (s.at(o).is_pair || !(are_stops || o->terms().position_side)) &&
          room_to_close(s, account_id, s.at(o), o->side).negative())
        cancel(s, out, o, CancelReason::ACCOUNT_REDUCE_ONLY_);
  }
}

// Trims the orders of all reduce-only accounts, since an admin command may move any holding.
[[gnu::noinline]] inline void trim_reduce_only_accounts(State& s, Emitter& out) {
  for (uint32_t account_id : s.reduce_only_accounts) trim_reduce_only_account(s, out, account_id);
}

}  // namespace lockstep
