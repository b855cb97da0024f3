// What a trade costs in fees, and the most that open orders can. The reference engine's
// accounts/fees.py describes the rules.
#pragma once

#include "declarations.hpp"

namespace lockstep {

inline constexpr u128 kFeeScale = 1'000'000;

inline const FeeSchedule* schedule_of(const State& s, uint32_t instrument_id, uint32_t member_id) {
  if (s.fees.empty()) return nullptr;
  MemberEntry* m = s.member(member_id);
  uint16_t tier = m && m->has_limits ? m->limits.fee_tier : 0;
  auto found = s.fees.find({instrument_id, tier});
  if (found == s.fees.end()) found = s.fees.find({0, tier});
  return found == s.fees.end() ? nullptr : &found->second;
}
inline Int256 fee_of(const Int256& value, int64_t ppm) {
  if (!ppm) return {};
  if (!(value.w[3] | value.w[2] | value.w[1] >> 46)) [[likely]] {  // a rate has 17 bits
    u128 scaled = value.low() * static_cast<uint64_t>(std::abs(ppm));
    uint64_t d = kFeeScale, high = static_cast<uint64_t>(scaled >> 64), rest = high % d;
    i128 fee = i128{high / d} << 64 | divide_word(rest, static_cast<uint64_t>(scaled), d);
    return ppm > 0 ? fee : -fee;
  }
  Int256 fee = floor_div(times(value, static_cast<uint64_t>(std::abs(ppm))), kFeeScale);
  return ppm > 0 ? fee : -fee;
}
// Adds the fixed fees of one side to its fee by rate, and rounds.
[[gnu::noinline]] inline Int256 with_fixed_fees(Int256 fee, const FeeSchedule& f, const Listing& l,
                                                const TradeRecord& r, int side) {
  int64_t per_unit = !r.aggressor ? f.auction_per_unit : side == r.aggressor ? f.taker_per_unit : f.maker_per_unit;
  bool is_first = r.day_trades & (side == Side::BUY_ ? kFirstOfBuy : kFirstOfSell);
  fee += l.fixed_fee(per_unit, r.qty, is_first ? f.per_order : 0);
  if (!l.is_future()) fee = min(fee, l.traded_value(r.price, r.qty));  // a sale pays from its proceeds
  if (!f.rounds_to_minor_unit || !l.minor_unit) return fee;
  Int256 rounded = times(floor_div(abs(fee), l.minor_unit), l.minor_unit);
  return fee.negative() ? -rounded : rounded;
}

// Sets what buyer and seller pay. A rebate comes out of the fee of the other side: it is no larger.
inline void set_fees(TradeRecord& r, const Listing& l, const FeeSchedule* buyer, const FeeSchedule* seller) {
  Int256 value = l.traded_value(r.price, r.qty);
  auto fee_of_side = [&](const FeeSchedule* f, int side) -> Int256 {
    if (!f) return {};
    Int256 fee = fee_of(value, !r.aggressor ? f->auction_ppm : side == r.aggressor ? f->taker_ppm : f->maker_ppm);
    return f->is_extended() ? with_fixed_fees(fee, *f, l, r, side) : fee;
  };
  Int256 buy = r.buy_fee = fee_of_side(buyer, Side::BUY_), sell = r.sell_fee = fee_of_side(seller, Side::SELL_);
  r.day_trades &= static_cast<uint8_t>(~kFeeInBase);
  if (buyer && buyer->in_received_asset && l.is_pair && buy && !buy.negative()) r.day_trades |= kFeeInBase;
  if (!buy.negative() && !sell.negative()) return;
  r.buy_fee = max(buy, -max(sell, 0));
  r.sell_fee = max(sell, -max(buy, 0));
}

inline uint32_t worst_fee_ppm(const FeeSchedule* f) {
  if (!f) return 0;
  return static_cast<uint32_t>(std::max({f->maker_ppm, f->taker_ppm, f->auction_ppm, int64_t{0}}));
}

// The most that open orders can cost in fixed fees.
[[gnu::noinline]] inline Int256 worst_fixed_fee(const FeeSchedule& f, const Listing& l, i128 qty, int64_t orders) {
  return l.fixed_fee(worst_per_unit(f), qty, i128{f.per_order} * orders);
}

}  // namespace lockstep
