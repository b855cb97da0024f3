// Sums up a batch's trades, fees and variation for the ledger.
#pragma once

#include <array>
#include <map>
#include <string_view>
#include <utility>
#include <vector>

#include "records.gen.hpp"
#include "xxh3.hpp"

namespace lockstep::scan {

// The fields of a trade that its fingerprint covers.
struct BookedTrade {
  int64_t price, qty;
  uint32_t buyer, seller;
  Int256 buy_fee, sell_fee;
};
static_assert(sizeof(BookedTrade) == 88, "hashed as it stands in memory: no gaps");

// The net changes of positions and cash that one event batch causes, by account.
class Bookings {
 public:
  // The net quantity and cash that a batch's trades move for one account and instrument.
  struct PositionDelta {
    i128 qty = 0;
    Int256 notional;
  };

  // By account and currency; the names stand in the batch.
  using Money = std::map<std::pair<uint32_t, std::string_view>, Int256>;

  Bookings() = default;
  Bookings(const Bookings&) = delete;
  Bookings& operator=(const Bookings&) = delete;

  // The next trade. False: it is odd, and so is the batch.
  [[gnu::always_inline]] bool add(const Trade& e) {
    if (trades_.empty()) first_ = e.trade_id;
    if (!e.trade_id || e.trade_id != first_ + trades_.size()) return false;
    if (e.buy.instrument_id != e.instrument_id || e.sell.instrument_id != e.instrument_id) return false;
    trades_.push_back({e.price, e.qty, e.buy.account_id, e.sell.account_id, {}, {}});
    Int256 notional(static_cast<i128>(e.price) * e.qty);
    PositionDelta& bought = moved_of(e.buy.account_id, e.instrument_id);
    bought.qty += e.qty;
    bought.notional -= notional;
    PositionDelta& sold = moved_of(e.sell.account_id, e.instrument_id);
    sold.qty -= e.qty;
    sold.notional += notional;
    ++count_;
    return true;
  }
  // The fees of a trade of this batch. False as above.
  bool add(const TradeFees& e) {
    uint64_t place = e.trade_id - first_;
    if (place >= trades_.size()) return false;
    BookedTrade& of = trades_[place];
    if (of.buyer != e.buy_account_id || of.seller != e.sell_account_id || of.buy_fee || of.sell_fee) return false;
    of.buy_fee = e.buy_fee;
    of.sell_fee = e.sell_fee;
    paid_[{of.buyer, e.currency}] -= e.buy_fee;
    paid_[{of.seller, e.currency}] -= e.sell_fee;
    ++count_;
    return true;
  }
  void add(const VariationSettled& e) {
    varied_[{e.account_id, e.currency}] += e.amount;
    ++count_;
  }

  uint64_t first() const { return first_; }
  size_t count() const { return count_; }
  const auto& moved() const { return moved_; }
  const auto& paid() const { return paid_; }
  const auto& varied() const { return varied_; }
  std::vector<uint64_t> fingerprints() const {
    std::vector<uint64_t> found;
    found.reserve(trades_.size());
    for (const BookedTrade& trade : trades_)
      found.push_back(xxh3::hash64(reinterpret_cast<const uint8_t*>(&trade), sizeof trade));
    return found;
  }

 private:
  using Sums = std::map<std::pair<uint32_t, uint32_t>, PositionDelta>;  // by account and instrument

  PositionDelta& moved_of(uint32_t account_id, uint32_t instrument_id) {
    Sums::key_type key{account_id, instrument_id};
    auto*& recent = recent_[(account_id + 17 * instrument_id) % recent_.size()];
    if (!recent || recent->first != key) recent = &*moved_.try_emplace(key).first;
    return recent->second;
  }

  uint64_t first_ = 0;
  size_t count_ = 0;
  std::vector<BookedTrade> trades_;
  Sums moved_;
  std::array<Sums::value_type*, 64> recent_{};  // found without a search
  Money paid_, varied_;
};

}  // namespace lockstep::scan
