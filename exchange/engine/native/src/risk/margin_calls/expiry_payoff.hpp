// The payoff at expiry of hedged positions, which limits what a liquidation may close (R16.9).
#pragma once

#include "risk/account_value/assumed_trades.hpp"

namespace lockstep {

// The P&L at expiry of positions in one underlying and its options, from today's marks.
//
// A liquidation uses it to close a position only as far as the worst loss below the mark, the worst loss above it, and
// the slope beyond a far price get no worse. The P&L is linear between zero, the mark, the strikes and that far price,
// so only those points are stored. The further shares that an option delivers stay at their marks.
class ExpiryPayoff {
 public:
  ExpiryPayoff(const Listing& underlying, const std::vector<std::pair<Listing*, int64_t>>& positions)
      : underlying_(underlying) {
    int64_t spot = std::max<int64_t>(underlying.valuation_price() - underlying.instrument.price_offset, 0);
    std::set<int64_t> prices{0, spot};
    for (auto [l, qty] : positions) {
      marks_[l->id()] = l->valuation_price();
      int64_t extras = extras_[l->id()] = with_extras(*l, 0);
      if (l->underlying)
        prices.insert(static_cast<int64_t>(min(strike_in_underlying(*l, underlying, extras), kPriceMax).w[0]));
    }
    prices_.assign(prices.begin(), prices.end());
    prices_.push_back(static_cast<int64_t>(std::min<i128>(i128{prices_.back()} * kFar + 1, kPriceMax)));
    spot_at_ = static_cast<size_t>(std::ranges::find(prices_, spot) - prices_.begin());
    totals_.resize(prices_.size());
    for (auto [l, qty] : positions) add(*l, qty);
  }

  // Changes one of its positions by a signed quantity.
  void add(const Listing& l, int64_t qty) {
    std::vector<i128> gains = gains_of(l);
    for (size_t at = 0; at < gains.size(); ++at) totals_[at] += Int256(gains[at]) * Int256(qty);
    slope_ += Int256(slope_of(l)) * Int256(qty);
  }

  // How much of a signed position can be closed alone. The result is not negative.
  int64_t closable(const Listing& l, int64_t position) const {
    Int256 most(std::abs(position));
    int sign = position > 0 ? 1 : -1;
    std::vector<i128> gains = gains_of(l);
    for (auto [from, to] : {std::pair(size_t{0}, spot_at_ + 1), std::pair(spot_at_, prices_.size())}) {
      Int256 worst;
      for (size_t at = from; at < to; ++at) worst = min(worst, totals_[at]);
      for (size_t at = from; at < to; ++at)
        if (i128 gain = sign * gains[at]; gain > 0)
          most = min(most, floor_div(totals_[at] - worst, static_cast<u128>(gain)));
    }
    if (sign > 0 && slope_of(l)) most = min(most, floor_div(max(slope_, 0), slope_of(l)));
    return static_cast<int64_t>(most.w[0]);
  }

 private:
  static constexpr int kFar = 3;  // the highest price looked at, as a multiple of the highest strike or mark

  // The P&L of one long base unit at each of the prices.
  std::vector<i128> gains_of(const Listing& l) const {
    std::vector<i128> gains;
    int64_t mark = marks_.at(l.id());
    for (int64_t price : prices_) {
      i128 value =
          l.underlying
              ? intrinsic_value(
                    l, std::min<i128>(i128{to_option_units(l, underlying_, price)} + extras_.at(l.id()), kPriceMax))
              : i128{price} + underlying_.instrument.price_offset;
      gains.push_back((value - mark) * l.scale64);
    }
    return gains;
  }

  static u128 slope_of(const Listing& l) { return l.is_put_option() ? 0 : underlying_weight(l); }

  const Listing& underlying_;
  std::map<uint32_t, int64_t> marks_, extras_;
  std::vector<int64_t> prices_;
  size_t spot_at_;
  std::vector<Int256> totals_;
  Int256 slope_;
};

}  // namespace lockstep
