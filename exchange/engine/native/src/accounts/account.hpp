// Who trades: accounts with what they hold and have open, members, client sessions.
#pragma once

#include <algorithm>
#include <map>
#include <optional>
#include <set>

#include "book/order.hpp"
#include "memory/lazy.hpp"
#include "risk/account_value/headroom.hpp"

namespace lockstep {

inline constexpr int64_t kPositionMax = 1ll << 62;

struct Stake;  // valuation_cache.hpp

// What lines add to the worth of their account, in cash units of one currency (valuation.hpp).
struct Sums {
  Int256 equity, gross, worst, buys, fees, buy_fees;
  Int256 owed;  // what securities that it owes cost, beyond the buys that are open there
  Int256 exposure;  // at least `worst`, and never raised by a cancel
  int64_t shorts = 0;  // short positions
  int64_t unbounded = 0;  // stakes that headroom cannot cover
  i128 slack = 0;  // what headroom takes off `equity` for options (option_bounds.hpp)

  // One of its parts becomes another.
  void exchange(const Sums& former, const Sums& now) {
    equity += now.equity - former.equity;
    gross += now.gross - former.gross;
    worst += now.worst - former.worst;
    buys += now.buys - former.buys;
    fees += now.fees - former.fees;
    buy_fees += now.buy_fees - former.buy_fees;
    owed += now.owed - former.owed;
    exposure += now.exposure - former.exposure;
    shorts += now.shorts - former.shorts;
    unbounded += now.unbounded - former.unbounded;
    slack += now.slack - former.slack;
  }
};

// The same for instruments that have their own margin (R16), before any offset. Of a margin account:
// parts of `gross` and `worst`, and the margin that replaces the account's rates on them.
struct OwnSums {
  Int256 gross, worst, initial, maintenance;
  Int256 secured;  // what a cash account keeps for its short puts
  int64_t legs = 0, short_calls = 0;

  void exchange(const OwnSums& former, const OwnSums& now) {
    gross += now.gross - former.gross;
    worst += now.worst - former.worst;
    initial += now.initial - former.initial;
    maintenance += now.maintenance - former.maintenance;
    secured += now.secured - former.secured;
    legs += now.legs - former.legs;
    short_calls += now.short_calls - former.short_calls;
  }
};

// What a new order or a replace would add to an account's open orders on one side. `orders` is the number of added
// orders, for fees that are charged per order.
struct ExposureChange {
  uint32_t instrument_id = 0;
  int side = 0;
  i128 qty = 0;
  Int256 value;
  int orders = 0;
};

// The sums of an account's obligations in one currency (R16.6); neither is negative.
struct Dues {
  Int256 receivable, payable;
};

// How much of an asset open orders in spot pairs would spend, with fees, and receive.
struct Flow {
  Int256 outgoing, incoming;

  void exchange(const Flow& former, const Flow& now) {
    outgoing += now.outgoing - former.outgoing;
    incoming += now.incoming - former.incoming;
  }
};
struct PairFlows {
  Flow base, quote;
};

// An account in one instrument: position, cost, result, and what its open orders reserve (R8).
// What an order of a side changes shares a cache line.
struct alignas(64) Line {
  i128 buy_qty = 0;
  Int256 buy_value;
  i128 qty = 0;
  i128 sell_qty = 0;
  Int256 sell_value;
  i128 opened_qty = 0;
  Int256 cost, realised;
  uint32_t instrument_id = 0;
  bool has_holding = false;
  bool has_reducers = false;  // live reduce-only orders
  bool is_stale = false;  // its stake is in `stale` of its account
  uint32_t contingent = 0;  // live contingent orders (R3.5)
  int32_t buy_orders = 0;  // those in `buy_qty`: each reserves the fee per order
  Stake* stake = nullptr;
  uint64_t watched_in = 0;  // the era in which its stake is among the instrument's `watchers`
};

// The lines of an account in one risk group, and what is known of them until one changes.
struct RiskGroup {
  std::vector<const Line*> lines;
  std::optional<Int256> relief[2];  // by MarginLevel
  std::optional<Int256> uncovered;  // of a cash account
  bool has_extras = false;  // it depends on lines of other groups, so nothing stays known
};

// The open orders of an account that came over one session (0 = none).
struct OpenOrders {
  uint32_t session_id;
  Order* head;
};

// The token bucket of an order rate limit: `level` is its tokens times 1e9 at `ts_ns`.
struct TokenBucket {
  bool exists = false;
  uint64_t level = 0, ts_ns = 0;
};

struct AccountEntry {
  std::vector<Line*> by_id;  // [instrument_id - 1], once it has lines in many instruments
  std::vector<OpenOrders> open;  // by session_id; one that is empty goes when room is needed
  uint32_t open_count = 0;
  bool has_limits = false;
  bool is_disabled = false;  // itself or its main account
  bool has_owner_checks =
      false;  // it has had an obligation, a fence, commissions, a family, hedge mode or the reduce-only setting
  bool is_swept = false;  // the margin sweep may skip it
  uint64_t valued_in = 0;  // the era of `Stakes` in which `totals` hold
  Account row;
  Headroom headroom;
  std::vector<std::pair<uint32_t, Sums>> totals;  // of its stakes, by currency
  std::vector<Stake*> stale;
  std::vector<std::pair<uint32_t, Int256>> cash;
  std::map<uint32_t, uint64_t> day_trades;
  AccountLimits limits;  // in force (limits_in_force.hpp)
  TokenBucket* rate_bucket = nullptr;
  // Kept with `totals`:
  Lazy<std::map<uint32_t, PairFlows>> pair_flows;  // by instrument
  Lazy<std::map<uint32_t, Flow>> flows;  // their sums, by asset
  Lazy<std::map<uint32_t, const Line*>> written;  // options that it is short of or offers
  Lazy<std::map<uint32_t, OwnSums>> own_totals;  // by currency
  Lazy<std::map<std::pair<uint32_t, uint32_t>, RiskGroup>> groups;  // by currency and group
  int64_t highest_bp[2] = {};  // of the instruments' own rates, by MarginLevel
  Lazy<std::map<std::pair<std::string, std::string>, Int256>> obligations;  // by name and currency
  Lazy<std::map<uint32_t, Dues>> dues;  // their sums, by currency
  Lazy<std::map<uint32_t, int64_t>> position_limits;  // after splits, by instrument
  TokenBucket bucket;  // of an independent account
  AccountLimits stated;  // as they were set
  Lazy<std::set<uint32_t>> sub_accounts;
  std::string name;

  bool has_stated() const { return stated != AccountLimits{row.account_id}; }
  Sums& total(uint32_t currency) {
    for (auto& [id, sums] : totals)
      if (id == currency) return sums;
    return totals.emplace_back(currency, Sums{}).second;
  }
  Dues dues_in(uint32_t currency) const {
    auto found = dues.find(currency);
    return found == dues.end() ? Dues{} : found->second;
  }

  Line* find(uint32_t instrument_id) const {
    return instrument_id - 1 < by_id.size() ? by_id[instrument_id - 1] : find_sparse(instrument_id);
  }
  // Asks for what `find` reads.
  void prefetch(uint32_t instrument_id) const {
    if (instrument_id - 1 < by_id.size()) lockstep::prefetch(&by_id[instrument_id - 1]);
  }
  void add(Line* line, size_t listings) {
    uint32_t id = line->instrument_id;
    if (by_id.size() < id && listings <= kSlotsPerLine * (lines_.size() + 1)) {
      by_id.resize(listings);
      for (auto [key, known] : std::exchange(sparse_, {})) by_id[key - 1] = known;
    }
    if (id <= by_id.size())
      by_id[id - 1] = line;
    else
      sparse_.insert(sparse_place(id), {id, line});
    if (!lines_.empty() && lines_.back()->instrument_id > id) is_sorted_ = false;
    lines_.push_back(line);
  }
  // By instrument. Sorted when somebody looks: with thousands of instruments it takes long.
  const std::vector<Line*>& lines() const {
    if (!is_sorted_) {
      std::sort(lines_.begin(), lines_.end(),
                [](const Line* a, const Line* b) { return a->instrument_id < b->instrument_id; });
      is_sorted_ = true;
    }
    return lines_;
  }
  // Where the open orders of a session stand or would. Most orders come over the latest.
  size_t place_of(uint32_t session_id) const {
    if (!open.empty() && open.back().session_id == session_id) return open.size() - 1;
    auto is_before = [](const OpenOrders& list, uint32_t id) { return list.session_id < id; };
    auto found = std::lower_bound(open.begin(), open.end(), session_id, is_before);
    return static_cast<size_t>(found - open.begin());
  }
  // The open orders of a session.
  Order* open_of(uint32_t session_id) const {
    size_t at = place_of(session_id);
    return at < open.size() && open[at].session_id == session_id ? open[at].head : nullptr;
  }
  // Their head, to be changed.
  [[gnu::always_inline]] Order*& open_head(uint32_t session_id) {
    if (!open.empty() && open.back().session_id == session_id) [[likely]]
      return open.back().head;
    return find_open_head(session_id);
  }
  [[gnu::noinline]] Order*& find_open_head(uint32_t session_id) {
    size_t at = place_of(session_id);
    if (at < open.size() && open[at].session_id == session_id) return open[at].head;
    if (open.size() == open.capacity()) {
      std::erase_if(open, [](const OpenOrders& list) { return !list.head; });
      at = place_of(session_id);
    }
    return open.insert(open.begin() + static_cast<ptrdiff_t>(at), {session_id, nullptr})->head;
  }
  // By name and currency.
  template <class F>
  void each_obligation(F&& f) const {
    for (auto& [key, amount] : obligations) f(ObligationChanged{{row.account_id, amount, key.second}, key.first});
  }

  template <class F>
  void each_open(F&& f) const {
    for (auto& list : open)
      for (Order* o = list.head; o; o = o->next_open) f(o);
  }

 private:
  using Sparse = std::vector<std::pair<uint32_t, Line*>>;
  static constexpr size_t kSlotsPerLine = 32;  // so `by_id` is no larger than the lines

  Sparse::const_iterator sparse_place(uint32_t id) const {
    return std::ranges::lower_bound(sparse_, id, {}, &Sparse::value_type::first);
  }
  [[gnu::noinline, gnu::pure]] Line* find_sparse(uint32_t id) const {
    auto found = sparse_place(id);
    return found != sparse_.end() && found->first == id ? found->second : nullptr;
  }

  Sparse sparse_;  // the lines beyond `by_id`, by instrument
  mutable std::vector<Line*> lines_;
  mutable bool is_sorted_ = true;
};

// The accounts that have a line in one instrument.
class Holders {
 public:
  void add(AccountEntry* a) { accounts_.push_back(a); }
  const std::vector<AccountEntry*>& by_id() const {
    auto id = [](const AccountEntry* a) { return a->row.account_id; };
    auto added = accounts_.begin() + std::exchange(sorted_, std::ssize(accounts_));
    std::ranges::sort(added, accounts_.end(), {}, id);
    std::ranges::inplace_merge(accounts_, added, {}, id);
    return accounts_;
  }

 private:
  mutable std::vector<AccountEntry*> accounts_;
  mutable ptrdiff_t sorted_ = 0;
};

struct MemberEntry {
  Member row;
  std::string name, lei;
  std::vector<uint32_t> accounts;
  bool may_charge = false;  // it has had commission terms
  bool has_limits = false;
  MemberLimits limits, stated;  // this shard's share, and as they were set
  TokenBucket bucket;

  bool has_stated() const { return has_limits; }
};

struct SessionEntry {
  uint32_t session_id, member_id;
  uint8_t cancel_on_disconnect;
  TokenBucket bucket;
};

}  // namespace lockstep
