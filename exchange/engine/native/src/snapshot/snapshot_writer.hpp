// The whole state as canonical bytes (R11.4), the format of the reference engine: magic, format,
// then each section as a count and its records, all sorted.
//
// A forked child runs this too (capture.hpp): nothing here may ask malloc for memory, nor take a
// lock.
#pragma once

#include <unistd.h>

#include <utility>

#include "snapshot/scratch.hpp"
#include "accounts/trade_booking.hpp"

namespace lockstep {

inline constexpr uint8_t kSnapshotMagic[4] = {'L', 'S', 'N', 'P'};
constexpr uint16_t snapshot_format(uint32_t rules) { return kRulesVersions[rules - kRules8].snapshot_format; }

inline DarkBookRow dark_row(const DarkBook& d) {
  return {d.rules, d.tried_price, d.cross_ns, d.held_ns, d.indicated[0], d.indicated[1], d.indicated[2]};
}

// A RunRow whose records are written as they come, because its vector would need malloc.
template <class Next>
struct StreamedRun {
  const RunRow& head;
  uint16_t count;
  Next next;

  friend void put(Pen& out, const StreamedRun& run) {
    put(out, run.head);
    Pen{out.at - sizeof run.count}.u16(run.count);
    for (uint16_t i = 0; i < run.count; ++i) put(out, run.next());
  }
};

// As a ListingRow, whose copy of a tick table would allocate.
inline void put(Pen& out, const Listing& l) {
  out.u8(l.phase);
  out.i64(l.last_price);
  out.i64(l.last_qty);
  put(out, l.instrument);
}

class SnapshotWriter {
 public:
  SnapshotWriter(State& s, Out& out) : s_(s), out_(out) {}

  // For a child process: as `write`, but it leaves when `parent` is not its parent any more.
  void write_for(pid_t parent) {
    parent_ = parent;
    write();
  }
  // Whether `write` would give these bytes; the buffer holds a part of them at a time.
  bool would_write(const uint8_t* expected, size_t size) {
    expected_ = expected;
    left_ = size;
    write();
    compare();
    return is_same_ && left_ == 0;
  }
  void write() {
    out_.clear();
    out_.room(64);
    out_.raw(kSnapshotMagic, sizeof kSnapshotMagic);
    uint16_t format = snapshot_format(s_.rules_version);
    out_.raw(&format, sizeof format);
    collect();
    head();
    listings();
    sessions();
    people();
    orders();
    memories();
    risk();
    dark();
    if (s_.rules_version >= kRules9) {
      services();
      brackets_and_quotes();
    }
    if (s_.rules_version >= kRules9) retirement();
    if (s_.rules_version >= kRules10) {
      instrument_risk();
      account_risk();
      earlier_ids();
      begin();
      if (s_.retired.former_keys_before) row(PairRow{0, s_.retired.former_keys_before});
      end();
    }
    if (s_.rules_version >= kRules11) {
      begin();
      for (auto& [key, trade_id] : s_.liquidated) row(ExercisedRow{key.first, key.second, trade_id});
      end();
      begin();
      for (auto& [key, ts_ns] : s_.mass_cancels)
        row(MassCancelRow{get<0>(key), get<1>(key), get<2>(key), get<3>(key), get<4>(key), ts_ns});
      end();
      begin();
      for (auto& l : s_.listings)
        if (l->guard != PriceGuard{{l->id()}}) row(l->guard);
      end();
    }
  }

 private:
  static constexpr size_t kCompared = 1 << 18;  // bytes that the processor's caches hold
  static constexpr uint64_t kRowsPerLook = 1 << 16;
  static constexpr int kAhead = 12;  // rows whose memory is asked for before it is needed

  void begin() {
    if (expected_) compare();
    out_.room(16);
    count_at_ = out_.size();
    count_ = expected_count();
    out_.u64(count_);
    if (expected_) compare();
    first_count_ = std::exchange(count_, 0);
  }
  void end() {
    if (expected_)
      is_same_ &= count_ == first_count_;
    else
      std::memcpy(out_.data() + count_at_, &count_, 8);
  }
  // A count stands before its rows: what is compared is believed until the rows were counted.
  uint64_t expected_count() const {
    uint64_t count = 0;
    if (expected_ && left_ >= 8) std::memcpy(&count, expected_, 8);
    return count;
  }
  void compare() {
    size_t size = out_.size();
    is_same_ = is_same_ && size <= left_ && std::memcmp(out_.data(), expected_, size) == 0;
    if (is_same_) {
      expected_ += size;
      left_ -= size;
    }
    out_.clear();
  }
  template <class Row>
  void row(const Row& r) {
    put_row(out_, r);
    ++count_;
    if (expected_ && out_.size() >= kCompared) compare();
    if (++rows_ % kRowsPerLook == 0 && parent_ && getppid() != parent_) _exit(1);
  }
  void collect() {
    orders_.reserve(s_.orders.size());
    s_.orders.each([&](Order* o) { orders_.push_back(o); });
  }
  void head() {
    begin();
    HeadRow h = s_.head;
    std::memcpy(&h.events_digest, s_.events_digest, 16);
    h.node = s_.node;
    row(h);
    end();
  }
  void listings() {
    begin();
    for (auto& l : s_.listings) row(*l);
    end();
  }
  void people() {
    begin();
    for (auto& m : s_.members) row(m->row);
    end();
    begin();
    for (auto& a : s_.accounts) row(a->row);
    end();
    begin();
    for (auto& [id, e] : s_.sessions) row(SessionRow{id, e.member_id, e.cancel_on_disconnect});
    end();
    begin();
    for (auto& [key, k] : s_.kill_switches) row(KillSwitchRow{key.first, key.second, k.operator_, k.reason, k.ts_ns});
    end();
  }
  void orders() {
    begin();
    for (size_t i = 0; i < orders_.size(); ++i) {
      if (i + kAhead < orders_.size()) prefetch(orders_[i + kAhead]->name);
      Order* o = orders_[i];
      row(OrderRow{o->state(), o->entry_ts_ns, o->last_ts_ns});
    }
    end();
    begin();
    for (Order* o : orders_)
      if (o->has_terms() || o->linked_id())
        row(TermsRow{o->order_id, o->extras().shown_qty, o->linked_id(), o->is_waiting, o->terms()});
    end();
    begin();
    for (auto& l : s_.listings)
      for (auto& t : l->stops.triggered) row(TriggeredRow{t.order_id, t.passed, t.trigger_price});
    end();
    begin();
    for (auto& l : s_.listings)
      if (l->peg_bid || l->peg_ask) row(PegReferenceRow{l->id(), l->peg_bid, l->peg_ask});
    end();
    begin();
    for (auto& l : s_.listings) queues(l->book);
    end();
  }
  // The orders of some queues one after the other. Each order is where nobody can know before its
  // neighbour is read: so the queues that come next are walked at the same time.
  class Queued {
   public:
    explicit Queued(const Scratch<const Queue*>& queues) : queues_(queues) {}
    template <class F>
    void each(F&& f) {
      for (size_t i = 0; i < queues_.size(); ++i) {
        walked_[i % kWalked] = i + kWalked < queues_.size() ? queues_[i + kWalked]->head : nullptr;
        for (const Order* o = queues_[i]->head; o; o = o->next) {
          f(o);
          for (const Order*& each : walked_)
            if (each) each = each->next;
        }
      }
    }

   private:
    static constexpr size_t kWalked = 6;
    const Scratch<const Queue*>& queues_;
    const Order* walked_[kWalked] = {};
  };
  void queues(const Book& book) {
    queues_.clear();
    auto add = [this](const Queue& q) {
      if (q.head) queues_.push_back(&q);
    };
    auto add_level = [&](const Rung& rung) {
      add(rung.level->queue);
      add(rung.level->dark);
    };
    add(book.bids.market);
    for (auto& rung : book.bids.rungs) add_level(rung);
    add(book.asks.market);
    for (size_t i = book.asks.rungs.size(); i-- > 0;) add_level(book.asks.rungs[i]);
    add(book.parked);
    Queued(queues_).each([this](const Order* o) { row(QueueRow{o->order_id}); });
  }
  // A name with the beginning of what it is sorted by, so that sorting reads little else.
  struct Named {
    u128 beginning;
    uint32_t member_id;
    const Remembered* memory;

    bool operator<(const Named& other) const {
      if (member_id != other.member_id) return member_id < other.member_id;
      if (beginning != other.beginning) return beginning < other.beginning;
      return std::pair(memory->name(), memory->scope()) < std::pair(other.memory->name(), other.memory->scope());
    }
  };
  static u128 beginning_of(std::string_view name) {
    unsigned char text[16] = {};
    std::memcpy(text, name.data(), std::min(name.size(), sizeof text));
    uint64_t high, low;
    std::memcpy(&high, text, 8);
    std::memcpy(&low, text + 8, 8);
    return static_cast<u128>(__builtin_bswap64(high)) << 64 | __builtin_bswap64(low);
  }
  void remembered_orders() {
    Scratch<Named> names;
    names.reserve(s_.names->size());
    s_.names->each([&](const Remembered* r) { names.push_back({beginning_of(r->name()), r->member_id, r}); });
    std::sort(names.begin(), names.end());
    begin();
    for (size_t i = 0; i < names.size(); ++i) {
      if (i + kAhead < names.size()) {
        prefetch(names[i + kAhead].memory);
        prefetch(names[i + kAhead].memory + 1);
      }
      const Remembered* r = names[i].memory;
      row(RememberedOrderRow{r->member_id, r->fingerprint(), r->outcome, uint16_t(r->reason), r->order_id, r->ts_ns,
                             r->is_refused(), r->is_refused() ? r->refused() : OrderState{}, r->name(), r->orig(),
                             r->scope()});
    }
    end();
  }
  void memories() {
    remembered_orders();
    begin();
    for (auto& [key, r] : s_.remembered_requests)
      row(RememberedRequestRow{key.first, r.fingerprint, r.target_id, r.reason, r.ts_ns, key.second, r.detail});
    end();
    begin();
    for (auto& t : s_.timers) row(TimerRow{t.ts_ns, t.kind, t.target_id});
    end();
    begin();
    for (auto& a : s_.accounts)
      for (Line* l : a->lines())
        if (l->qty) row(PositionRow{a->row.account_id, l->instrument_id, l->qty < 0, magnitude(l->qty)});
    end();
  }
  void cash(uint32_t account_id, const AccountEntry& a) {
    balances_.clear();
    for (auto& [currency, amount] : a.cash)
      if (amount) balances_.push_back({s_.currencies[currency], amount});
    std::sort(balances_.begin(), balances_.end());
    for (auto& [currency, amount] : balances_) row(CashRow{account_id, amount, currency});
  }
  void risk() {
    begin();
    row(RiskHeadRow{s_.sweep_ts_ns, s_.is_emergency});
    end();
    begin();
    for (auto& a : s_.accounts)
      if (a->has_stated()) row(a->stated);
    end();
    begin();
    for (auto& m : s_.members)
      if (m->has_stated()) row(m->stated);
    end();
    begin();
    for (auto& [key, f] : s_.fees) row(f);
    end();
    begin();
    for (auto& [id, qty] : s_.adv_qty) row(RiskReference{id, qty});
    end();
    begin();
    for (auto& [m, a, i] : s_.restrictions) row(Restriction{m, a, i});
    end();
    begin();
    cash(0, s_.venue);
    for (auto& a : s_.accounts) cash(a->row.account_id, *a);
    end();
    begin();
    for (auto& a : s_.accounts)
      for (Line* l : a->lines())
        if (l->has_holding)
          row(HoldingRow{a->row.account_id, l->instrument_id, l->cost, l->realised, Int256(l->opened_qty)});
    end();
    begin();
    s_.trades.each([&](const TradeRecord& r) { row(r); });
    end();
    begin();
    for (auto& m : s_.members)
      if (m->bucket.exists) row(BucketRow{0, m->row.member_id, m->bucket.level, m->bucket.ts_ns});
    for (auto& [id, e] : s_.sessions)
      if (e.bucket.exists) row(BucketRow{1, id, e.bucket.level, e.bucket.ts_ns});
    for (auto& a : s_.accounts)
      if (a->bucket.exists) row(BucketRow{2, a->row.account_id, a->bucket.level, a->bucket.ts_ns});
    end();
    begin();
    for (auto& a : s_.accounts)
      for (auto& [day, n] : a->day_trades) row(DayTradeRow{a->row.account_id, day, n});
    end();
    begin();
    for (auto& [key, deadline] : s_.calls) row(CallRow{key.first, deadline, key.second});
    end();
    begin();
    for (Order* o : orders_)
      if (const Extras& x = o->extras(); o->is_open && (x.worst_price || x.cap_price))
        row(WorstPriceRow{o->order_id, x.worst_price, x.cap_price});
    end();
  }
  void sessions() {
    begin();
    for (auto& l : s_.listings) {
      const SessionState& t = l->session;
      row(SessionStateRow{t.rules, t.call_length_ns, t.call_end_ns, t.uncross_ns, t.is_extended, t.next_phase,
                          t.indicated.price, t.indicated.volume, t.indicated.imbalance_side, t.indicated.imbalance_qty,
                          t.halted_from, t.holds, t.reopen_ns, t.is_barred, t.levels_tripped, t.auction_close,
                          t.has_traded, t.dynamic_base});
    }
    end();
    begin();
    for (auto& l : s_.listings)
      for (auto& [ts_ns, price] : l->session.trail) row(TrailRow{l->id(), ts_ns, price});
    end();
    begin();
    for (auto& l : s_.listings)
      for (const LateMinute& each : l->session.late)
        row(LateMinuteRow{l->id(), each.minute, each.first_trade_id, each.qty, each.value.low(), each.value.w[2]});
    end();
    begin();
    for (auto& l : s_.listings)
      for (auto& step : l->session.schedule) row(ScheduleRow{l->id(), step.ts_ns, step.phase, step.call_ns});
    end();
    begin();
    for (auto& end : s_.day_ends) row(end);
    end();
    if (s_.rules_version >= kRules12) {
      begin();
      for (auto& l : s_.listings)
        if (l->hours != regular_hours(l->id())) row(l->hours);
      end();
      begin();
      for (auto& l : s_.listings)
        if (l->discovery != PriceDiscovery{l->id()}) row(l->discovery);
      end();
    }
  }
  template <class Items>
  void pairs(const Items& items) {
    begin();
    for (auto& [key, value] : items) row(PairRow{key, static_cast<uint64_t>(value)});
    end();
  }
  void retirement() {
    begin();
    row(s_.window);
    end();
    pairs(s_.trade_marks);
    pairs(s_.trades.final_before);
    pairs(s_.busted_qty);
    begin();
    for (Order* o : orders_)
      if (o->is_day_trade) row(PairRow{o->order_id, 1});
    end();
    begin();
    for (auto& [id, r] : s_.trades.recalled) row(r);
    end();
    begin();
    for (size_t at = 0; at < s_.recent.size(); ++at) {
      const RecentId& id = s_.recent[at];
      row(RecentRow{id.ts_ns, id.name->member_id, id.name->name(), id.name->scope()});
    }
    end();
    begin();
    s_.retired.each_run([&](const RunRow& head, uint16_t count, auto& next) {
      row(StreamedRun<decltype(next)>{head, count, next});
    });
    end();
  }
  void earlier_ids() {
    begin();
    for (Order* o : orders_) s_.earlier_ids.each_of(o, [&](uint64_t key) { row(PairRow{o->order_id, key}); });
    end();
  }
  void services() {
    begin();
    s_.records.each("", "", 0, [&](const StoredRecord& r) { row(r); });
    end();
    begin();
    for (auto& [key, amount] : s_.withdrawal_holds) row(WithdrawalHold{key.first, amount, key.second});
    end();
    if (s_.rules_version < kRules12) return;
    pairs(s_.changed_seqs);
    begin();
    for (auto& [instrument_id, accounts] : s_.fences.accounts) {
      row(PairRow{instrument_id, 0});
      for (uint32_t account_id : accounts) row(PairRow{instrument_id, account_id});
    }
    end();
    begin();
    for (uint32_t instrument_id : s_.fences.in_the_money) row(PairRow{instrument_id, 1});
    end();
    begin();
    for (auto [order_id, until_ns] : s_.paid_minimum) row(PairRow{order_id, until_ns});
    end();
  }

  // One section of the rows that `rows_of` writes for each instrument.
  template <class F>
  void of_listings(F&& rows_of) {
    begin();
    for (auto& l : s_.listings) rows_of(*l);
    end();
  }

  void instrument_risk() {
    of_listings([&](const Listing& l) {
      if (l.has_margin_terms()) row(l.margin);
    });
    of_listings([&](const Listing& l) {
      if (l.supplied.until_ts_ns) row(l.supplied);
    });
    of_listings([&](const Listing& l) {
      if (l.option_state != plain_option_state(l.id())) row(l.option_state);
    });
    of_listings([&](const Listing& l) {
      if (l.matching != no_matching_state(l.id())) row(l.matching);
    });
    of_listings([&](const Listing& l) {
      for (const BandSample& sample : l.samples) row(sample);
    });
  }

  void account_risk() {
    begin();
    for (auto& a : s_.accounts) a->each_obligation([&](const ObligationChanged& r) { row(r); });
    end();
    begin();
    for (auto& a : s_.accounts)
      for (auto [id, most] : a->position_limits) row(PositionLimitAdjusted{a->row.account_id, id, most});
    end();
    begin();
    for (auto& [key, trade_id] : s_.exercised) row(ExercisedRow{key.first, key.second, trade_id});
    end();
    begin();
    s_.runaway.each([&](const RunawayGuard& guard) { row(guard.counts); });
    end();
    begin();
    s_.runaway.each([&](const RunawayGuard& guard) {
      const RunawayLimits& l = guard.counts.limits;
      for (auto& [id, qty] : guard.held) row(RunawayHeldRow{l.scope, l.target_id, id, qty, l.currency});
    });
    end();
    perpetuals();
  }

  void perpetuals() {
    const PerpetualBooks& books = s_.perpetuals;
    begin();
    for (auto& [id, contract] : books.contracts) row(static_cast<const Contract&>(contract));
    end();
    begin();
    for (auto& a : books.accounts)
      for (auto& [id, position] : a.positions) row(static_cast<const PerpetualPosition&>(position));
    end();
    begin();
    for (auto& a : books.accounts)
      for (auto& [pool, amount] : a.balances)
        row(PoolRow{pool.account_id, pool.wallet_id, pool.instrument_id, amount, pool.side});
    end();
    if (s_.rules_version >= kRules11) {
      begin();
      for (auto& [id, contract] : books.contracts) row(contract.backstop);
      end();
      begin();
      for (auto& [pool, again_ns] : books.warned)
        row(WarnedRow{pool.account_id, pool.wallet_id, pool.instrument_id, again_ns, pool.side});
      end();
    }
    begin();
    if (!books.contracts.empty()) row(books.round);
    end();
  }

  void brackets_and_quotes() {
    begin();
    for (auto& [parent_id, exits] : s_.brackets.exits)
      for (const BracketExit& each : exits) row(each);
    end();
    begin();
    for (auto& [account_id, guard] : s_.quotes.guards) row(guard);
    end();
  }

  void dark() {
    begin();
    for (auto& l : s_.listings) dark_places(l->dark);
    end();
    begin();
    for (auto& l : s_.listings)
      if (l->dark.rules != default_dark_rules(l->id())) row(dark_row(l->dark));
    end();
  }

  void dark_places(const DarkBook& dark) {
    dark_.clear();
    for (const DarkSide* side : {&dark.bids, &dark.offers})
      for (Order* o = side->orders.head; o; o = o->next) dark_.push_back(o);
    std::sort(dark_.begin(), dark_.end(), [](const Order* a, const Order* b) { return a->place() < b->place(); });
    for (Order* o : dark_) row(DarkPlaceRow{o->order_id});
  }

  State& s_;
  Out& out_;
  Scratch<Order*> orders_, dark_;
  Scratch<const Queue*> queues_;
  Scratch<std::pair<std::string_view, Int256>> balances_;
  size_t count_at_ = 0;
  uint64_t count_ = 0, first_count_ = 0, rows_ = 0;
  const uint8_t* expected_ = nullptr;
  size_t left_ = 0;
  bool is_same_ = true;
  pid_t parent_ = 0;
};

}  // namespace lockstep
