// What each line adds to the worth of its account, kept until the line or its mark changes: an order
// is checked by valuing the lines that changed since the last one, however many its account has.
//
// No part of the state: the sums are always those that valuing every line anew would give. So
// whoever changes what `sums_of` (valuation.hpp) reads says so here. An account that nobody has
// valued has no stakes.
#pragma once

#include "accounts/account.hpp"
#include "control/listing.hpp"

namespace lockstep {

struct alignas(64) Stake {
  Line* line = nullptr;
  AccountEntry* owner = nullptr;
  uint32_t fee_ppm = 0;    // the most that the owner pays there
  bool is_stale = false;   // it stands in `stale` of its owner
  bool is_marked = false;  // it stands in `marked` of its instrument
  Sums sums;               // as they stand in the totals of its owner
};

class Stakes {
 public:
  explicit Stakes(Region& region) : pool_(region) {}

  // Position, cost or open orders of a line change.
  [[gnu::always_inline]] void line_changes(AccountEntry& a, Line& line) {
    if (a.valued_in == era_) outdate(a, line);
  }
  // The last price of an instrument changes, its best bid or ask, or its phase.
  [[gnu::always_inline]] void mark_may_move(Listing& l) {
    if (!l.is_mark_kept) return;
    l.is_mark_kept = false;
    in_doubt_.push_back(&l);
  }
  // Anything may change: each account is valued whole when it is next asked for.
  void forget() { ++era_; }

  // Brings the totals of an account up to date; `renew` is given each stake that is stale.
  template <class Renew>
  void refresh(AccountEntry& a, Renew&& renew) {
    for (Listing* l : in_doubt_) look_at_mark(*l);
    in_doubt_.clear();
    if (a.valued_in != era_) begin_anew(a);
    for (size_t i = 0, count = a.stale.size(); i < count; ++i) {
      if (i + 4 < count) prefetch_whole(a.stale[i + 4]);
      if (i + 2 < count) prefetch_whole(a.stale[i + 2]->line);
      a.stale[i]->is_stale = false;
      renew(*a.stale[i]);
    }
    a.stale.clear();
  }
  // The stake of a line, in an account whose totals are kept; a new one is stale.
  Stake& of(AccountEntry& a, Line& line) {
    if (!line.stake) [[unlikely]] add(a, line);
    return *line.stake;
  }
  // The mark of an instrument, during `refresh` or after it; the stake is stale once that moves.
  int64_t mark_for(Stake& stake, Listing& l) {
    if (l.marked_in != era_) [[unlikely]] keep_mark(l, l.quoted_mark());
    if (!std::exchange(stake.is_marked, true)) l.marked.push_back(&stake);
    return l.kept_mark;
  }

  static constexpr uint32_t kFeeUnknown = ~0u;

 private:
  static void outdate(Stake& stake) {
    if (!std::exchange(stake.is_stale, true)) stake.owner->stale.push_back(&stake);
  }
  [[gnu::noinline]] void outdate(AccountEntry& a, Line& line) { outdate(of(a, line)); }
  [[gnu::noinline]] void add(AccountEntry& a, Line& line) {
    line.stake = pool_.take();
    line.stake->line = &line;
    line.stake->owner = &a;
    line.stake->fee_ppm = kFeeUnknown;
    outdate(*line.stake);
  }
  [[gnu::noinline]] void begin_anew(AccountEntry& a) {
    a.valued_in = era_;
    a.totals.clear();
    a.pair_flows.clear();
    a.flows.clear();
    a.written.clear();
    for (Line* line : a.lines()) {
      Stake& stake = of(a, *line);
      stake.sums = {};
      stake.fee_ppm = kFeeUnknown;
      outdate(stake);
    }
  }
  // Each stake here was valued since it last was here: a mark that moves costs no more than that.
  void look_at_mark(Listing& l) {
    int64_t mark = l.quoted_mark();
    if (mark != l.kept_mark) {
      for (Stake* stake : l.marked) prefetch(stake);
      for (Stake* stake : l.marked) {
        stake->is_marked = false;
        outdate(*stake);
      }
      l.marked.clear();
    }
    keep_mark(l, mark);
  }
  void keep_mark(Listing& l, int64_t mark) const {
    l.kept_mark = mark;
    l.marked_in = era_;
    l.is_mark_kept = true;
  }

  Pool<Stake> pool_;
  Notes<Listing*> in_doubt_;
  uint64_t era_ = 1;
};

}  // namespace lockstep
