// The state of perpetual futures (R18), and the indexes that review.hpp derives from it.
#pragma once

#include <deque>
#include <set>

#include "accounts/account.hpp"
#include "memory/sorted.hpp"

namespace lockstep {

struct Listing;

// A margin pool: an isolated position, or with `instrument_id` 0 a wallet.
struct PoolId {
  uint32_t account_id, wallet_id, instrument_id = 0;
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
  std::vector<uint64_t> order_ids{};  // every resting order, and some that have ended

  bool is_isolated() const { return mode == MarginMode::ISOLATED_; }
  PoolId wallet() const { return {account_id, wallet_id}; }
  PoolId pool() const { return {account_id, wallet_id, is_isolated() ? instrument_id : 0}; }
  i128 qty() const { return line->qty; }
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

struct PerpetualAccount {
  std::map<uint32_t, PositionEntry> positions;
  std::map<PoolId, Int256> balances;  // zero is not kept
};

struct PerpetualBooks {
  std::map<uint32_t, Perpetual> contracts;
  std::deque<PerpetualAccount> accounts;  // by id; it grows on demand
  LiquidationRound round;
  std::map<PoolId, Int256> endangered;  // the pools below maintenance margin, with their deficits
  std::map<PoolId, uint64_t> warned;    // when each can be warned again
  std::set<PoolId> unwarned;            // the pools that are due a warning
  std::set<PoolId> touched;             // by the running command
  uint32_t liquidated = 0, deleveraged = 0;  // the accounts whose forced orders are trading
  std::string refusal;                       // the detail of the rejection that is about to be reported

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
