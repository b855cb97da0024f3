// R4.7, R6.2: whether an account can pay for a resting order at a further price.
#pragma once

#include "book/band_followers.hpp"
#include "orders/stale_orders.hpp"
#include "risk/order_checks/pre_trade.hpp"

namespace lockstep {

// The check for the orders of one instrument at one price.
class FurtherReach {
 public:
  FurtherReach(State& s, const Listing& l, int64_t price) : s_(s), l_(l), price_(price) {}

  // Whether the account covers the higher cost, and any loss against the valuation price.
  [[gnu::cold]] bool is_funded(const Order* o) {
    i128 more = o->is_buy() ? i128{o->leaves_qty} * std::max<int64_t>(price_ - o->reserved_price(), 0) : 0;
    bool is_margin = s_.margin_accounts.contains(o->account_id);
    bool closes = is_margin && o->leaves_qty <= closable(s_, o->account_id, l_, o->side);
    if (more && !closes && refuse_extension(s_, *o, {0, more}, price_)) return false;
    int64_t mark = l_.valuation_price(), loss = o->is_buy() ? price_ - mark : mark - price_;
    if (!is_margin || !mark || loss <= l_.protection_width(mark)) return true;
    i128 qty = trading_qty(o);
    return covers_loss(s_, o->account_id, {l_.id(), o->side, 0, product(more, l_.scale64)}, qty, Int256(qty) * loss);
  }

 private:
  // What the account's resting orders of that side could trade at the price.
  i128 trading_qty(const Order* o) {
    auto [at, is_new] = trading_.try_emplace({o->account_id, o->side}, 0);
    if (is_new)
      for (const Order* one : s_.select(o->member_id, o->account_id, l_.id(), o->side))
        if (one->is_resting && (is_follower(one) || is_in_reach(one->side, one->price, price_)))
          at->second += one->leaves_qty;
    return at->second;
  }

  State& s_;
  const Listing& l_;
  int64_t price_;
  std::map<std::pair<uint32_t, int>, i128> trading_;
};

}  // namespace lockstep
