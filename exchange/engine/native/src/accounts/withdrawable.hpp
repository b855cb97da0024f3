// R8: how much cash an account can withdraw.
#pragma once

#include "risk/collateral.hpp"
#include "risk/order_holds.hpp"
#include "risk/stale_positions.hpp"

namespace lockstep {

// R19.3: what the orders beyond their protection price lose against the valuation price.
[[gnu::noinline]] inline Int256 far_loss(State& s, uint32_t account_id, uint32_t currency) {
  Int256 total;
  if (!s.account(account_id)->open_count) return total;
  for (Line* line : s.account(account_id)->lines()) {
    const Listing& l = s.at(line->instrument_id);
    Int256 loss;
    for (const BookSide* side : {&l.book.bids, &l.book.asks}) {
      int64_t bound = l.is_guarded ? protection_price(l, side->side) : 0;
      for (size_t i = side->rungs.size(); bound && i-- > 0;) {
        const Level& level = *side->rungs[i].level;
        if (side->side == Side::BUY_ ? level.price <= bound : level.price >= bound) break;
        for (const Order* o : {level.queue.head, level.dark.head})
          for (; o; o = o->next)
            if (o->account_id == account_id) loss += i128{o->leaves_qty} * std::abs(level.price - l.quoted_mark());
      }
    }
    if (loss && root_of(s, l.currency_id) == root_of(s, currency)) total += in_root(s, loss * l.scale, l.currency_id);
  }
  return total;
}

inline Int256 free_on_margin(State& s, const AccountLimits& limits, uint32_t currency, const Worth& w) {
  Collateral whole = collateral(s, limits.account_id, currency);
  Int256 spare = whole.spare(limits) - stale_value(s, limits.account_id, currency) - far_loss(s, limits.account_id, currency);
  if (!link_of(s, currency)) return min(w.cash, spare);
  Int256 own = min(w.cash, w.equity) - flow_with(s, limits.account_id, currency).outgoing;
  u128 rate = rate_of(s, currency);
  if (!whole.initial(limits) || (!rate && !spare.negative())) return own;
  return min(own, from_root(spare, rate));
}

inline Int256 free_cash(State& s, uint32_t account_id, uint32_t currency) {
  if (is_frozen(s, account_id) || owes_elsewhere(s, account_id, currency)) return {};
  const AccountLimits* limits = limits_of(s, account_id);
  Worth w = appraise(s, account_id, currency);
  Int256 free = w.cash - s.account(account_id)->dues_in(currency).payable;
  if (limits && limits->account_type == AccountType::CASH_) {
    free = min(w.cash - w.reserved() - w.owed, w.equity);
  } else if (limits && limits->account_type == AccountType::MARGIN_) {
    free = free_on_margin(s, *limits, currency, w);
  }
  return max(min(free, w.cash - s.withdrawal_hold(account_id, currency)), Int256());
}

}  // namespace lockstep
