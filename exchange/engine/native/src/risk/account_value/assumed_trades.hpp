// Hypothetical trades, which value an account after a withdrawal, an exercise or a step of a liquidation.
#pragma once

#include "risk/account_value/valuation.hpp"

namespace lockstep {

// A signed quantity of an instrument, bought at a price.
struct Purchase {
  const Listing* listing;
  i128 qty;
  int64_t price;
};

// A scope guard that changes an account as if it had made these purchases. Use it only to value the account.
class AssumeTrades {
 public:
  AssumeTrades(State& s, uint32_t account_id, const std::vector<Purchase>& purchases)
      : s_(s), account_id_(account_id), moved_(s.moved.size()) {
    for (auto [l, qty, price] : purchases) {
      Line& line = s.line(account_id, l->id());
      Int256 paid = at_mark(qty, price, *l);
      if (l->is_future() && line.qty == -qty) paid += line.cost;
      money_.push_back({l->currency_id, -paid});
      if (l->is_pair)
        money_.push_back({l->base_id, product(qty, l->base_scale)});
      else
        positions_.push_back({&line, qty});
    }
    apply(1);
  }
  AssumeTrades(const AssumeTrades&) = delete;
  AssumeTrades& operator=(const AssumeTrades&) = delete;
  ~AssumeTrades() {
    apply(-1);
    s_.moved.resize(moved_);
  }

 private:
  void apply(int sign) {
    for (auto& [currency, amount] : money_) s_.add_cash(account_id_, currency, sign > 0 ? amount : -amount);
    for (auto [line, qty] : positions_) s_.move_position(account_id_, *line, sign * qty);
  }

  State& s_;
  uint32_t account_id_;
  size_t moved_;
  std::vector<std::pair<uint32_t, Int256>> money_;
  std::vector<std::pair<Line*, i128>> positions_;
};

}  // namespace lockstep
