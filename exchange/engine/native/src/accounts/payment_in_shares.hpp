// R16.7: a covered writer that lacks the cash for a call's value sells shares to its holder.
#pragma once

#include "risk/order_checks/rejection_details.hpp"

namespace lockstep {

// Contracts that have been settled in cash, and what their writer has paid.
struct Assignment {
  uint32_t holder_id, writer_id;
  int64_t qty;
  Int256 paid;
};

// Base units of the underlying, their price, and what the holder pays for them.
struct Sale {
  int64_t qty, price;
  Int256 amount;
};

// The sale of one of the option's shares that ends a writer's overdraft. It is rounded up to a base unit. If the
// holder is a cash account that cannot pay for that, it is rounded down, and the holder forgoes the rest.
[[gnu::cold]] inline std::optional<Sale> sale_after(State& s, const Listing& option, const Listing& l,
                                                    const Assignment& a) {
  auto is_cash = [&](uint32_t id) { return s.account(id)->limits.account_type == AccountType::CASH_; };
  // What neither payables nor written puts need. Open orders give way.
  auto free_cash = [&](uint32_t id) {
    AccountValuation w = value_account(s, id, l.currency_id);
    return w.cash - w.own.secured - s.account(id)->dues_in(l.currency_id).payable;
  };
  if (s.rules_version < kRules12 || !option.is_call_option()) return {};
  if (l.is_future() || l.is_retired() || l.is_expired(s.now_ns())) return {};
  int64_t price = l.valuation_price();
  Int256 value = at_mark(1, price, l);
  if (!value || l.currency_id != option.currency_id || !is_cash(a.writer_id)) return {};
  Int256 freed = ceil_div(Int256(a.qty) * Int256(delivery_weight(option, l)), underlying_weight(l));
  Int256 cover = min(min(freed, held_qty(s, a.writer_id, l)), kPositionMax);
  Int256 funds = cover * value;
  if (is_cash(a.holder_id)) funds = min(funds, free_cash(a.holder_id));
  Int256 lacking = min(min(-free_cash(a.writer_id), a.paid), funds);
  if (lacking <= Int256()) return {};
  Int256 qty = min(ceil_div(lacking, value.low()), floor_div(funds, value.low()));
  return Sale{static_cast<int64_t>(qty.w[0]), price, max(qty * value, lacking)};
}

}  // namespace lockstep
