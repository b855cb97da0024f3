// The state of perpetual futures (R18), and the indexes that review.hpp derives from it.
#pragma once

#include <deque>
#include <set>

#include "accounts/account.hpp"
#include "memory/sorted.hpp"

namespace lockstep {

struct Listing;

// The position side of an order in hedge mode, where exactly the closing ones are reduce-only.
inline uint8_t position_side_of(int side, int flags) {
  return (side == Side::BUY_) != bool(flags & OrderFlag::REDUCE_ONLY_) ? PositionSide::LONG_ : PositionSide::SHORT_;
}
// The position side that holds quantities of this sign.
inline uint8_t side_holding(bool is_positive) { return is_positive ? PositionSide::LONG_ : PositionSide::SHORT_; }

// A margin pool: an isolated position, or with `instrument_id` 0 a wallet.
struct PoolId {
  uint32_t account_id, wallet_id, instrument_id = 0;
  uint8_t side = 0;
  auto operator<=>(const PoolId&) const = default;
};

// In both keys, a price is negative where that puts the position first that is needed first.
struct ReviewKey {
  int64_t safe_mark = 0;
  uint32_t account_id = 0;
  auto operator<=>(const ReviewKey&) const = default;
};
struct RankKey {
  uint32_t leverage = 0;
  int64_t entry = 0;
  uint32_t account_id = 0;
  auto operator<=>(const RankKey&) const = default;
};

struct PositionEntry : PerpetualPosition {
  Listing* listing = nullptr;
  Line* line = nullptr;
  ReviewKey review{};  // where the indexes have it; a price of 0 = nowhere
  RankKey rank{};
  PositionEntry* other = nullptr;  // in hedge mode, once it is kept: the other side
  std::vector<uint64_t> order_ids{};  // every resting order, and some that have ended

  bool is_isolated() const { return mode == MarginMode::ISOLATED_; }
  PoolId wallet() const { return {account_id, wallet_id}; }
  PoolId isolated_pool() const { return {account_id, wallet_id, instrument_id, side}; }
  PoolId pool() const { return is_isolated() ? isolated_pool() : wallet(); }
  i128 qty() const { return side ? static_cast<i128>(side_qty.low()) : line->qty; }
  const Int256& cost() const { return side ? side_cost : line->cost; }
  // Whether a side of a hedge has the sign of the other.
  bool is_flipped() const { return side_qty && side_holding(!side_qty.negative()) != side; }
};

// The open positions on one side of a perpetual.
struct PerpetualSide {
  Sorted<ReviewKey> by_safe_mark;
  Sorted<RankKey> by_rank;
};

struct Perpetual : Contract {
  Sorted<uint32_t> holders{};
  PerpetualSide longs{}, shorts{};
  Backstop backstop{};
  Int256 deficits{};  // of a currency's first perpetual: the sum over its endangered pools

  PerpetualSide& side(bool is_long) { return is_long ? longs : shorts; }
};

inline uint64_t position_key(uint32_t instrument_id, uint8_t side) { return uint64_t{instrument_id} << 8 | side; }

struct PerpetualAccount {
  std::map<uint64_t, PositionEntry> positions;  // by `position_key`
  std::map<PoolId, Int256> balances;  // zero is not kept
};

struct PerpetualBooks {
  std::map<uint32_t, Perpetual> contracts;
  std::deque<PerpetualAccount> accounts;  // by id; it grows on demand
  LiquidationRound round;
  std::map<PoolId, Int256> endangered;  // the pools below maintenance margin, with their deficits
  std::map<PoolId, uint64_t> warned;  // when each can be warned again
  std::set<PoolId> unwarned;  // the pools that are due a warning
  std::set<PoolId> touched;  // by the running command
  PoolId liquidated{};  // the pool whose forced order is trading, or zeros
  std::string refusal;  // the detail of the rejection that is about to be reported

  PerpetualAccount& of(uint32_t account_id) {
    if (accounts.size() <= account_id) accounts.resize(size_t{account_id} + 1);
    return accounts[account_id];
  }
  const std::map<PoolId, Int256>& balances_of(uint32_t account_id) const {
    static const std::map<PoolId, Int256> none;
    return account_id < accounts.size() ? accounts[account_id].balances : none;
  }
  Int256 balance(const PoolId& pool) const {
    auto& balances = balances_of(pool.account_id);
    auto found = balances.find(pool);
    return found == balances.end() ? Int256() : found->second;
  }
  void add(const PoolId& pool, const Int256& amount) {
    if (!amount) return;
    touched.insert(pool);
    auto& balances = of(pool.account_id).balances;
    if (!(balances[pool] += amount)) balances.erase(pool);
  }
  void move(const PoolId& source, const PoolId& target, const Int256& amount) {
    add(source, -amount);
    add(target, amount);
  }
  // All pools that have money or settings, in order.
  std::vector<PoolId> pools() const {
    std::vector<PoolId> found;
    for (const PerpetualAccount& a : accounts) {
      for (auto& [id, position] : a.positions) found.push_back(position.pool());
      for (auto& [pool, amount] : a.balances) found.push_back(pool);
    }
    std::sort(found.begin(), found.end());
    found.erase(std::unique(found.begin(), found.end()), found.end());
    return found;
  }
};

}  // namespace lockstep
