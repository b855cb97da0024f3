// The valuation cache, which keeps what each line adds to its account's valuation until the line or its mark changes.
// Checking an order values only the lines that have changed since the last check, however many the account has.
//
// The cache is not part of the state: its sums always equal those of a full valuation. Any code that changes an input
// of `sums_of` (valuation.hpp) must therefore report that here. The same reports keep each account's headroom
// (headroom.hpp) valid. An account that has never been valued has no stakes.
#pragma once

#include "risk/account_value/option_bounds.hpp"

namespace lockstep {

// The cached valuation of one line: one account's position and open orders in one instrument.
struct alignas(64) Stake {
  Line* line = nullptr;
  AccountEntry* owner = nullptr;
  uint32_t fee_ppm = 0;  // the highest fee rate that the owner pays in the instrument
  bool is_marked = false;  // whether its instrument's `marked` lists it
  bool accrues = false;  // whether its buys reserve accrued interest; `fixed` is then set
  const FeeSchedule* fixed = nullptr;  // the owner's fee schedule if it has fixed fees; set with `fee_ppm`
  Sums sums;  // what its owner's totals currently include for it
  RiskGroup* group = nullptr;  // this and `own` are set only if the instrument `is_grouped`
  OwnSums own;
};

// The valuation cache of all accounts. It owns the stakes, and invalidates them and the accounts' headroom when their
// inputs change. Advancing its era invalidates everything at once.
class Stakes {
 public:
  explicit Stakes(Region& region) : pool_(region) {}

  // Reports a change to a line's position, cost or open orders. The account loses its headroom.
  [[gnu::always_inline]] void line_changes(AccountEntry& a, Line& line) {
    if (a.valued_in != era_) return;
    outdate(a, line);
    revoke(a);
  }
  // Reports a signed change to the open orders of one side. The headroom is widened instead of revoked.
  [[gnu::always_inline]] void orders_change(AccountEntry& a, Listing& l, Line& line, const Order* o, int64_t qty,
                                            const Int256& value) {
    if (a.valued_in != era_) return;
    if (!line.is_stale) outdate(a, line);
    if ((qty > 0 || !value.negative()) && a.headroom.era == era_) add_order(a, l, line, o->is_buy(), qty, value);
  }
  // Reports that open orders have shrunk, which leaves the headroom valid.
  [[gnu::always_inline]] void orders_shrink(AccountEntry& a, Line& line) {
    if (a.valued_in == era_ && !line.is_stale) outdate(a, line);
  }
  // Reports a booked trade of a signed quantity, which added `cost` to the line's cost. The headroom is widened.
  [[gnu::noinline]] void traded(AccountEntry& a, Listing& l, Line& line, int64_t qty, const Int256& cost) {
    if (l.perpetual) return;
    if (!line.is_stale) outdate(a, line);
    needs_sweep(a);
    Bounds* b = a.headroom.era == era_ ? bounds_for(a, l, line, qty > 0) : nullptr;
    if (!b || !l.corridor.high) return revoke(a);
    Int256 most = product(i128{std::abs(qty)} * l.corridor.high, l.scale64);
    Int256 gain = qty > 0 ? product(i128{qty} * l.corridor.low, l.scale64) : -most;
    if (l.is_future()) gain -= line.qty == qty ? line.cost : cost;
    if (l.underlying) {  // its order was charged already
      gain = min(cost, 0);
      most += abs(cost);
    }
    b->equity = saturated(gain + b->equity);
    b->gross += saturated(most);
    b->exposure += saturated(most);
    b->has_shorts |= line.qty < 0;
    if (!b->fits()) revoke(a);
  }
  // Reports a change to an instrument's last price, best bid or ask, or phase.
  [[gnu::always_inline]] void mark_may_move(Listing& l) {
    if (std::exchange(l.is_corridor_kept, false)) unchecked_.push_back(&l);
    if (!l.is_mark_kept) return;
    l.is_mark_kept = false;
    in_doubt_.push_back(&l);
  }
  // Reports a change to an instrument's supplied prices. Its scenario prices may differ even if its mark stays.
  void prices_change(Listing& l) {
    outdate_marked(l);
    mark_may_move(l);
  }

  // Suspends the corridor checks while accounts are valued at hypothetical marks, so that none loses its headroom.
  void hold_corridors(bool is_held) { are_corridors_held_ = is_held; }

  // Invalidates an account's valuation after its limits, and so the margin of every line, have changed.
  void forget(AccountEntry& a) {
    a.valued_in = a.headroom.era = 0;
    sweep_again(a);
  }

  // Invalidates everything. Each account is valued in full when it is next needed.
  void forget() { ++era_; }
  uint64_t era() const { return era_; }

  [[gnu::always_inline]] bool has_headroom(const AccountEntry& a) {
    if (!unchecked_.empty()) check_corridors();
    return a.headroom.era == era_;
  }
  void revoke(AccountEntry& a) {
    a.headroom.era = 0;
    needs_sweep(a);
  }
  // The bounds that cover buying or selling on a line, if any. The instrument's corridor is valid afterwards.
  [[gnu::always_inline]] Bounds* bounds_for(AccountEntry& a, Listing& l, Line& line, bool is_buy) {
    if (!l.has_plain_bounds && !widen_bounds(a, l, is_buy)) [[unlikely]]
      return nullptr;
    if (line.watched_in != era_) [[unlikely]]
      watch(of(a, line), l);
    return a.headroom.in(l.currency_id);
  }
  // The most that an order adds to the exposure. A sale counts at the mark if that is higher.
  [[gnu::always_inline]] static i128 order_bound(const Listing& l, bool is_buy, int64_t qty, const Int256& value) {
    constexpr int rounding = 16;  // an eighth of it covers the rounding of fees
    int64_t sold = std::max<int64_t>(qty, 0) * !is_buy;
    return std::max(saturated(value), saturated(product(i128{sold} * l.corridor.high, l.scale64))) + rounding;
  }

  // The margin and fees that an order needs beyond `order_bound`, in an instrument without plain bounds.
  struct Charge {
    i128 margin = 0, fees = 0;
  };
  [[gnu::noinline]] static Charge charge_of(const AccountEntry& a, const Listing& l, bool is_buy, int64_t qty,
                                            const Int256& value) {
    Charge charge;
    if (l.underlying) charge.margin = saturated(is_buy ? max(value, 0) : short_charge(a.limits, l, qty));
    if (l.has_fixed_fees)
      charge.fees = saturated(l.fixed_fee(l.most_per_unit, std::max<int64_t>(qty, 0), l.most_per_order));
    if (is_buy && l.instrument.bond.coupon_ppm) charge.fees += saturated(l.worst_interest(std::max<int64_t>(qty, 0)));
    return charge;
  }

  // Reports a change to an account's cash, positions or limits, so that the next margin sweep checks it.
  [[gnu::always_inline]] void needs_sweep(AccountEntry& a) {
    if (a.is_swept) [[unlikely]]
      sweep_again(a);
  }
  [[gnu::noinline]] void sweep_again(AccountEntry& a) {
    a.is_swept = false;
    unswept_.insert(a.row.account_id);
  }
  // The accounts that a margin sweep must check. The caller marks each as swept or passes it to `sweep_again`.
  std::set<uint32_t> take_unswept(const std::set<uint32_t>& margin_accounts) {
    check_corridors();
    if (std::exchange(swept_in_, era_) != era_) unswept_ = margin_accounts;
    return std::exchange(unswept_, {});
  }

  // Brings an account's totals up to date by calling `renew` on each of its outdated stakes.
  template <class Renew>
  void refresh(AccountEntry& a, Renew&& renew) {
    check_corridors();
    for (Listing* l : in_doubt_) look_at_mark(*l);
    in_doubt_.clear();
    if (a.valued_in != era_) begin_anew(a);
    for (size_t i = 0, count = a.stale.size(); i < count; ++i) {
      if (i + 4 < count) prefetch_whole(a.stale[i + 4]);
      if (i + 2 < count) prefetch_whole(a.stale[i + 2]->line);
      a.stale[i]->line->is_stale = false;
      renew(*a.stale[i]);
    }
    a.stale.clear();
  }
  // The stake of a line in an account whose totals are cached. A new stake starts outdated.
  Stake& of(AccountEntry& a, Line& line) {
    if (!line.stake) [[unlikely]]
      add(a, line);
    return *line.stake;
  }
  // An instrument's mark, during or after `refresh`. The stake becomes outdated when that mark moves.
  int64_t mark_for(Stake& stake, Listing& l) {
    if (l.marked_in != era_) [[unlikely]]
      keep_mark(l, l.valuation_price());
    if (!std::exchange(stake.is_marked, true)) l.marked.push_back(&stake);
    if (stake.line->watched_in != era_) [[unlikely]]
      watch(stake, l);
    return l.kept_mark;
  }

  static constexpr uint32_t kFeeUnknown = ~0u;
  static constexpr int kLegRounding = 4;  // at least what rounding adds to the own margin of a line

 private:
  // Widens an account's bounds by an order, or revokes its headroom if they cannot cover it.
  [[gnu::noinline]] void add_order(AccountEntry& a, Listing& l, Line& line, bool is_buy, int64_t qty,
                                   const Int256& value) {
    if (l.perpetual) return;
    Bounds* b = bounds_for(a, l, line, is_buy);
    if (!b || (b->ordered += order_bound(l, is_buy, qty, value)) >= kBoundMax) return revoke(a);
    if (l.has_plain_bounds) [[likely]]
      return;
    Charge charge = charge_of(a, l, is_buy, qty, value);
    b->equity -= charge.margin;
    b->fees += charge.fees;
    b->reserved += charge.fees;
    bool needs_cover =
        l.underlying && a.limits.account_type == AccountType::CASH_ && !is_buy && line.sell_qty + qty > line.qty;
    if (needs_cover || charge.margin >= kBoundMax || !b->fits()) revoke(a);
  }
  // Makes an account's bounds cover an instrument's own rates; false if they cannot cover it.
  [[gnu::noinline]] static bool widen_bounds(AccountEntry& a, const Listing& l, bool is_buy) {
    if (l.underlying) return !l.is_pair && l.is_bounded;
    if (!l.is_bounded || l.is_pair || (l.instrument.option.underlying_id && !is_buy)) return false;
    if (Bounds* b = l.has_own_margin ? a.headroom.in(l.currency_id) : nullptr) {
      b->initial_bp = std::max(b->initial_bp, outright_bp(a.limits, l, kInitial));
      b->maintenance_bp = std::max(b->maintenance_bp, outright_bp(a.limits, l, kMaintenance));
      b->equity -= kLegRounding;
    }
    return true;
  }

  // Subscribes a stake to its instrument's corridor, so that its account loses its headroom when that moves.
  [[gnu::noinline]] void watch(Stake& stake, Listing& l) {
    open_corridor(l);
    stake.line->watched_in = era_;
    l.watchers.push_back(&stake);
  }

  void open_corridor(Listing& l) {
    if (std::exchange(l.corridor_in, era_) == era_) return;
    l.watchers.clear();
    l.bounded.clear();
    if (l.underlying) {
      open_corridor(*l.underlying);
      l.underlying->bounded.push_back(&l);
    }
    l.corridor = corridor_of(l);
    unchecked_.push_back(&l);
  }

  static Corridor corridor_of(const Listing& l) {
    return l.underlying ? option_corridor(l) : Corridor::around(l.valuation_price());
  }

  static bool is_in_corridor(const Listing& l) {
    const Corridor& c = l.corridor;
    if (l.underlying) return highest_mark(l) <= c.high;
    // Quotes move the mark no further than up to the bid or down to the ask.
    const Bbo& best = l.book.shown();
    bool is_held_inside = !l.is_guarded || (l.guard.valuation.low <= c.high && l.guard.valuation.high >= c.low);
    if (!l.is_modelled && is_held_inside && c.holds(l.last_or_reference_price()) && best.bid <= c.high &&
        (!best.ask || best.ask >= c.low))
      return true;
    return c.holds(l.valuation_price());
  }

  // Moves the corridor of each instrument whose mark has left it.
  [[gnu::noinline]] void check_corridors() {
    for (Listing* l : unchecked_) {
      if (are_corridors_held_) [[unlikely]]
        return;
      l->is_corridor_kept = true;
      if (is_in_corridor(*l)) continue;
      move_corridor(*l);
      for (Listing* option : l->bounded) move_corridor(*option);
    }
    unchecked_.clear();
  }

  [[gnu::noinline]] void move_corridor(Listing& l) {
    l.corridor = corridor_of(l);
    for (Stake* stake : l.watchers) {
      stake->line->watched_in = 0;
      outdate(*stake);  // so that it watches again, even if the mark comes back
      revoke(*stake->owner);
    }
    l.watchers.clear();
  }

  static void outdate(Stake& stake) {
    if (!std::exchange(stake.line->is_stale, true)) stake.owner->stale.push_back(&stake);
  }
  [[gnu::noinline]] void outdate(AccountEntry& a, Line& line) { outdate(of(a, line)); }
  [[gnu::noinline]] void add(AccountEntry& a, Line& line) {
    line.stake = pool_.take();
    line.stake->line = &line;
    line.stake->owner = &a;
    line.stake->fee_ppm = kFeeUnknown;
    outdate(*line.stake);
  }
  // Clears an account's totals, and marks all its stakes as outdated.
  [[gnu::noinline]] void begin_anew(AccountEntry& a) {
    a.valued_in = era_;
    a.totals.clear();
    a.pair_flows.clear();
    a.flows.clear();
    a.written.clear();
    a.own_totals.clear();
    a.groups.clear();
    a.highest_bp[kInitial] = a.highest_bp[kMaintenance] = 0;
    for (Line* line : a.lines()) {
      Stake& stake = of(a, *line);
      stake.sums = {};
      if (std::exchange(stake.group, nullptr)) stake.own = {};
      stake.fee_ppm = kFeeUnknown;
      outdate(stake);
    }
  }
  // Outdates the stakes in an instrument and its options if its mark has moved. Only stakes that were valued since the
  // last move are listed, so a move costs no more than their valuation did.
  void look_at_mark(Listing& l) {
    int64_t mark = l.valuation_price();
    if (mark != l.kept_mark) {
      outdate_marked(l);
      for (Listing* option : l.followers) {
        outdate_marked(*option);
        option->marked_in = 0;
        option->follows = nullptr;
      }
      l.followers.clear();
      for (Listing* option : l.extra_of) {
        outdate_marked(*option);
        option->marked_in = 0;
      }
    }
    keep_mark(l, mark);
  }
  static void outdate_marked(Listing& l) {
    for (Stake* stake : l.marked) prefetch(stake);
    for (Stake* stake : l.marked) {
      stake->is_marked = false;
      outdate(*stake);
    }
    l.marked.clear();
  }

  [[gnu::noinline]] void follow_underlying(Listing& option) const {
    Listing& l = *option.underlying;
    if (l.marked_in != era_) keep_mark(l, l.valuation_price());
    for (const Extra& one : option.extras)
      if (one.share->marked_in != era_) keep_mark(*one.share, one.share->valuation_price());
    if (std::exchange(option.follows, &l) != &l) l.followers.push_back(&option);
  }

  void keep_mark(Listing& l, int64_t mark) const {
    if (l.underlying) [[unlikely]]
      follow_underlying(l);
    l.kept_mark = mark;
    l.marked_in = era_;
    l.is_mark_kept = true;
  }

  Pool<Stake> pool_;
  Notes<Listing*> in_doubt_, unchecked_;
  std::set<uint32_t> unswept_;
  uint64_t era_ = 1, swept_in_ = 0;
  bool are_corridors_held_ = false;
};

}  // namespace lockstep
