// Restore: bytes that `SnapshotWriter` could have written become a state, all others are refused.
#pragma once

#include "retirement/commands.hpp"
#include "retirement/retire.hpp"
#include "risk/account_limits/limit_commands.hpp"
#include "snapshot/snapshot_writer.hpp"
#include "perpetuals/contracts.hpp"

namespace lockstep {

// Bytes that are no snapshot.
struct BadSnapshot : std::runtime_error {
  using std::runtime_error::runtime_error;
};

// The rules version that writes a snapshot format.
inline uint32_t rules_of_format(uint16_t format) {
  std::string known;
  for (const RulesVersion& row : kRulesVersions) {
    if (row.snapshot_format == format) return row.number;
    known.append(known.empty() ? "" : " or ").append(std::to_string(row.snapshot_format));
  }
  throw BadSnapshot("not a snapshot of format " + known);
}

class SnapshotReader {
 public:
  SnapshotReader(const uint8_t* data, size_t size) : begin_(data), in_(data, data + size) {}

  std::unique_ptr<State> read() {
    uint16_t format = 0;
    if (in_.left() >= sizeof kSnapshotMagic + sizeof format &&
        std::memcmp(begin_, kSnapshotMagic, sizeof kSnapshotMagic) == 0) {
      in_.skip(sizeof kSnapshotMagic);
      format = in_.u16();
    }
    state_ = std::make_unique<State>();
    state_->rules_version = rules_of_format(format);
    try {
      load();
    } catch (const std::exception& e) {
      throw BadSnapshot("snapshot is damaged near byte " + std::to_string(in_.at() - begin_) + ": " + e.what());
    }
    return std::move(state_);
  }

 private:
  // In a RememberedOrderRow: where its order_id stands, and the name of an order that was refused.
  static constexpr size_t kRememberedOrderId = 4 + 16 + 1 + 2, kRefusedName = 40 + 87;
  static constexpr int kAhead = 24;  // rows whose order is asked for before it is needed

  template <class Row, class F>
  void section(F&& take) {
    section<Row>(take, [](const uint8_t*, size_t, int) {});
  }
  // `peek` sees the bytes of each row twice before: kAhead rows ahead (2) and half of that (1).
  template <class Row, class F, class Peek>
  void section(F&& take, Peek&& peek) {
    if (in_.left() < 8) throw BadSnapshot("a section is cut off");
    uint64_t count = in_.u64();
    const uint8_t* ahead[2] = {in_.at(), in_.at()};
    for (int far = 0; far < 2; ++far)
      for (int i = 0; i < kAhead / (2 - far); ++i) ahead[far] = look(ahead[far], far + 1, peek);
    for (uint64_t i = 0; i < count; ++i) {
      for (int far = 0; far < 2; ++far) ahead[far] = look(ahead[far], far + 1, peek);
      if (in_.left() < 2) throw BadSnapshot("a record is cut off");
      size_t length = in_.u16();
      if (in_.left() < length) throw BadSnapshot("a record is cut off");
      In record(in_.at(), in_.at() + length);
      Row r;
      if (!get(record, r)) throw BadSnapshot(record.error);
      if (!record.at_end("record")) throw BadSnapshot(record.error);
      take(r);
      in_.skip(length);
    }
  }
  // The row after this one; whatever the bytes are, nothing beyond their end is read.
  template <class Peek>
  const uint8_t* look(const uint8_t* row, int far, Peek&& peek) const {
    const uint8_t* end = in_.at() + in_.left();
    if (end - row < 2) return end;
    size_t length = row[0] | static_cast<size_t>(row[1]) << 8;
    if (static_cast<size_t>(end - row) < length + 2) return end;
    peek(row + 2, length, far);
    return row + 2 + length;
  }
  // The order that stands at `at` in a row.
  const Order* order_at(const uint8_t* row, size_t length, size_t at) const {
    return length < at + 8 ? nullptr : state_->orders.find(lockstep::load<uint64_t>(row + at));
  }
  // Asks for the order of a QueueRow.
  void reach_for_queued(const uint8_t* row, size_t length, int far) const {
    if (const Order* o = far == 2 ? order_at(row, length, 0) : nullptr) {
      prefetch(o);
      prefetch(&o->member_id);
    }
  }
  // Asks for what a RememberedOrderRow needs: first the order and the place in the table of names,
  // then the order's name.
  void reach_for_memory(const uint8_t* row, size_t length, int far) const {
    const Order* o = order_at(row, length, kRememberedOrderId);
    if (far == 1) {
      if (o) prefetch(o->name);
      if (o) prefetch(o->name + 1);
      return;
    }
    prefetch(o);
    if (length <= kRefusedName) return;
    size_t at = kRefusedName + 1 + row[kRefusedName];
    if (length <= at || length < at + 1 + row[at]) return;
    std::string_view name(reinterpret_cast<const char*>(row + at + 1), row[at]);
    state_->ids.prefetch(NameKey(lockstep::load<uint32_t>(row), name).key);
  }
  template <class T>
  static T& known(T* found, const char* what) {
    if (!found) throw BadSnapshot(std::string("unknown ") + what);
    return *found;
  }
  Order& order(uint64_t id) { return known(id ? state_->orders.find(id) : nullptr, "order"); }
  Listing& listing(uint32_t id) { return known(state_->listing(id), "instrument"); }

  void load() {
    State& s = *state_;
    section<HeadRow>([&](const HeadRow& r) {
      s.head = r;
      s.node = r.node;
      s.head.node = {};
      s.retired.id_base = r.last_order_id >> kIdBits << kIdBits;
      std::memcpy(s.events_digest, &r.events_digest, 16);
    });
    section<ListingRow>([&](const ListingRow& r) {
      Listing* l = s.add_listing(r.instrument);
      if (!is_Phase(r.phase)) throw BadSnapshot("unknown phase");
      l->phase = r.phase;
      l->last_price = r.last_price;
      l->last_qty = r.last_qty;
    });
    load_sessions();
    section<Member>([&](const Member& r) { s.put_member(r); });
    section<Account>([&](const Account& r) { s.put_account(r); });
    for (auto& a : s.accounts)
      if (a->row.parent_id) known(s.account(a->row.parent_id), "account").sub_accounts.insert(a->row.account_id);
    section<SessionRow>([&](const SessionRow& r) {
      s.sessions[r.session_id] = {r.session_id, r.member_id, r.cancel_on_disconnect, {}};
    });
    section<KillSwitchRow>([&](const KillSwitchRow& r) {
      s.kill_switches[{r.scope, r.target_id}] = {std::string(r.operator_), std::string(r.reason), r.ts_ns};
    });
    section<OrderRow>([&](const OrderRow& r) {
      if (!restore_order(s, r)) throw BadSnapshot("an order is of nobody");
    });
    section<TermsRow>([&](const TermsRow& r) {
      Order& o = order(r.order_id);
      Extras& extras = s.extras_of(&o);
      extras.set_terms(r.terms);
      extras.shown_qty = r.shown_qty;
      extras.linked_id = r.linked_id;
      o.is_waiting = r.is_waiting == 1;
    });
    section<TriggeredRow>([&](const TriggeredRow& r) {
      Order& o = order(r.order_id);
      s.extras_of(&o);
      listing(o.instrument_id).stops.add_triggered(&o, r.passed, r.trigger_price);
    });
    section<PegReferenceRow>([&](const PegReferenceRow& r) {
      listing(r.instrument_id).peg_bid = r.bid;
      listing(r.instrument_id).peg_ask = r.ask;
    });
    section<QueueRow>(
        [&](const QueueRow& r) {
          Order& o = order(r.order_id);
          Listing& l = listing(o.instrument_id);
          if (o.is_resting) throw BadSnapshot("an order stands in two queues");
          if (is_parked(l, &o))
            l.book.park(&o);
          else
            l.book.put(&o);
          if (o.is_whole()) l.whole(o.side).insert({o.price, o.order_id, &o});
        },
        [this](auto... row) { reach_for_queued(row...); });
    load_memories();
    load_risk();
    load_dark();
    if (s.rules_version >= kRules9) {
      load_services();
      section<BracketExit>([&](const BracketExit& r) { s.brackets.add(s.extras_of(&order(r.order_id)), r); });
      section<QuoteGuard>([&](const QuoteGuard& r) { s.quotes.guards[r.protection.account_id] = r; });
    }
    if (s.rules_version >= kRules9) load_retirement();
    if (s.rules_version >= kRules10) {
      load_instrument_risk();
      load_account_risk();
      section<PairRow>([&](const PairRow& r) { s.earlier_ids.add(&order(r.key), r.value); });
      section<PairRow>([&](const PairRow& r) { s.retired.former_keys_before = r.value; });
    }
    if (s.rules_version >= kRules11) {
      section<ExercisedRow>([&](const ExercisedRow& r) { s.liquidated[{r.account_id, r.instrument_id}] = r.trade_id; });
      section<MassCancelRow>([&](const MassCancelRow& r) {
        s.mass_cancels[{r.member_id, r.account_id, r.side, r.quotes_only, r.reason}] = r.ts_ns;
      });
      section<PriceGuard>([&](const PriceGuard& r) {
        if (!r.scenarios.empty() && r.scenarios.size() != std::size(kScenarioFifths))
          throw BadSnapshot("an option has invalid scenarios");
        listing(r.valuation.instrument_id).guard = r;
        s.stale_count += r.valuation.is_stale;
      });
    }
    s.link_options();
    link_extras(s);
    derive_all_limits(s);
    s.halts_touched.clear();
    index_open_orders();
    for (auto& l : s.listings) {
      l->book.changes([](const LevelChanged&) {});
      l->book.is_dirty = false;
      l->is_special = true;
      s.note_lag(*l);
    }
    s.dirty.clear();
    s.dark_touched.clear();
    if (in_.left()) throw BadSnapshot("bytes left over");
  }
  void load_retirement() {
    State& s = *state_;
    section<WindowRow>([&](const WindowRow& r) { s.window = r; });
    section<PairRow>([&](const PairRow& r) { s.trade_marks.push_back(r); });
    section<PairRow>([&](const PairRow& r) { s.trades.final_before[r.key] = r.value; });
    section<PairRow>([&](const PairRow& r) { s.busted_qty[r.key] = static_cast<int64_t>(r.value); });
    section<PairRow>([&](const PairRow& r) { order(r.key).is_day_trade = true; });
    section<TradeRecord>([&](const TradeRecord& r) { recall(s, RecallTrade{r}); });
    std::set<const Remembered*> queued;
    section<RecentRow>([&](const RecentRow& r) {
      const Remembered* name = &known(s.names->find({r.member_id, r.cl_ord_id, r.id_scope}), "cl_ord_id");
      Order* o = named_order(s, name);
      if (!s.member(r.member_id) || (o && o->leaves_qty) || !queued.insert(name).second)
        throw BadSnapshot("an id cannot be in the recent queue");
      s.recent.push_back({r.ts_ns, name, o});
    });
    section<RunRow>([&](const RunRow& r) {
      known(s.member(r.member_id), "member");
      for (const RetiredId& id : r.records)
        s.retired.add(r.member_id, r.second, id, r.is_released, &id == &r.records.front());
    });
    s.retired.flush();
  }
  void load_memories() {
    State& s = *state_;
    section<RememberedOrderRow>(
        [&](const RememberedOrderRow& r) {
          auto make = [&](const Identity& identity) {
            return s.names->make(r.member_id, r.cl_ord_id, identity, r.orig_cl_ord_id,
                                 r.is_refused ? &r.refused : nullptr);
          };
          Remembered* n = nullptr;
          if (r.order_id && (s.rules_version < kRules9 || s.orders.find(r.order_id))) {
            Order& o = order(r.order_id);
            if (is_naming(r.outcome) && !o.name->outcome && o.member_id == r.member_id &&
                o.cl_ord_id() == r.cl_ord_id && o.name->scope() == r.id_scope) {
              if (!r.orig_cl_ord_id.empty()) s.names->forget(std::exchange(o.name, make(o.name->identity())));
              n = const_cast<Remembered*>(o.name);
            }
          }
          if (!n) n = make(r.is_refused ? identity_of(r.refused) : Identity{r.id_scope});
          n->set_fingerprint(r.fingerprint);
          n->outcome = r.outcome;
          n->reason = r.reason & 0x7FFFu;
          n->order_id = r.order_id;
          n->ts_ns = r.ts_ns;
          s.names->put(n);
        },
        [this](auto... row) { reach_for_memory(row...); });
    section<RememberedRequestRow>([&](const RememberedRequestRow& r) {
      s.remembered_requests[{r.owner, std::string(r.request_id)}] = {r.fingerprint, r.target_id, r.reason, r.ts_ns,
                                                                     std::string(r.detail)};
    });
    section<TimerRow>([&](const TimerRow& r) {
      if (r.kind == TimerKind::GOOD_TILL_DATE) order(r.target_id);
      s.timers.insert({r.ts_ns, r.kind, r.target_id});
    });
    section<PositionRow>([&](const PositionRow& r) {
      known(s.account(r.account_id), "account");
      listing(r.instrument_id);
      auto qty = static_cast<i128>(r.qty);
      Line& line = s.line(r.account_id, r.instrument_id);
      s.move_position(r.account_id, line, r.is_short ? -qty : qty);
    });
  }
  void load_risk() {
    State& s = *state_;
    section<RiskHeadRow>([&](const RiskHeadRow& r) {
      s.sweep_ts_ns = r.sweep_ts_ns;
      s.is_emergency = r.is_emergency;
    });
    section<AccountLimits>([&](const AccountLimits& r) {
      known(s.account(r.account_id), "account");
      put_account_limits(s, r);
    });
    section<MemberLimits>([&](const MemberLimits& r) {
      known(s.member(r.member_id), "member");
      put_member_limits(s, r);
    });
    section<FeeSchedule>([&](const FeeSchedule& r) { s.put_fees(r); });
    section<RiskReference>([&](const RiskReference& r) { s.adv_qty[r.instrument_id] = r.adv_qty; });
    section<Restriction>([&](const Restriction& r) {
      s.restrictions.insert({r.member_id, r.account_id, r.instrument_id});
    });
    section<CashRow>([&](const CashRow& r) {
      if (r.account_id) known(s.account(r.account_id), "account");
      s.add_cash(r.account_id, s.currency_id(r.currency), r.amount);
    });
    section<HoldingRow>([&](const HoldingRow& r) {
      known(s.account(r.account_id), "account");
      listing(r.instrument_id);
      Line& l = s.holding(r.account_id, r.instrument_id);
      l.cost = r.cost;
      l.realised = r.realised;
      l.opened_qty = static_cast<i128>(static_cast<u128>(r.opened_qty.w[1]) << 64 | r.opened_qty.w[0]);
    });
    bool has_trades = false;
    section<TradeRecord>([&](const TradeRecord& r) {
      if (!std::exchange(has_trades, true)) s.trades.begin(r.trade_id);
      if (r.trade_id != s.trades.next_id()) throw BadSnapshot("trades have a gap");
      uint32_t currency = s.currency_id(r.currency);
      TradeRecord kept = r;
      kept.currency = s.currencies[currency];
      s.trades.add(kept, currency);
      if (s.rules_version < kRules9) load_day_trades(s, kept);
    });
    if (!has_trades) s.trades.begin(s.head.last_trade_id + 1);
    section<BucketRow>([&](const BucketRow& r) {
      TokenBucket& b = r.of_session > 1 ? known(s.account(r.target_id), "account").bucket
                       : r.of_session   ? known(s.session(r.target_id), "session").bucket
                                        : known(s.member(r.target_id), "member").bucket;
      b = {true, r.level, r.ts_ns};
    });
    section<DayTradeRow>(
        [&](const DayTradeRow& r) { known(s.account(r.account_id), "account").day_trades[r.trading_day] = r.count; });
    section<CallRow>([&](const CallRow& r) {
      known(s.account(r.account_id), "account");
      s.calls[{r.account_id, std::string(r.currency)}] = r.deadline_ts_ns;
      s.may_sweep = true;
    });
    section<WorstPriceRow>([&](const WorstPriceRow& r) {
      Order& o = order(r.order_id);
      BookSide& side = listing(o.instrument_id).book.side(o.side);
      bool is_gathered = o.is_resting && !o.is_parked && !o.price;
      if (is_gathered) side.gather_market(&o, -i128{o.leaves_qty});
      s.extras_of(&o).set_reach({r.worst_price, r.cap_price});
      if (is_gathered) side.gather_market(&o, o.leaves_qty);
    });
  }
  void load_sessions() {
    State& s = *state_;
    section<SessionStateRow>([&](const SessionStateRow& r) {
      SessionState& t = listing(r.rules.instrument_id).session;
      t.rules = r.rules;
      t.call_length_ns = r.call_length_ns;
      t.call_end_ns = r.call_end_ns;
      t.uncross_ns = r.uncross_ns;
      t.is_extended = r.is_extended != 0;
      t.next_phase = r.next_phase;
      t.indicated = {r.indicated_price, r.indicated_volume, r.indicated_side, r.indicated_qty};
      t.halted_from = r.halted_from;
      t.holds = r.holds;
      t.reopen_ns = r.reopen_ns;
      t.is_barred = r.is_barred != 0;
      t.levels_tripped = r.levels_tripped;
      t.auction_close = r.auction_close;
      t.has_traded = r.has_traded != 0;
      t.dynamic_base = r.dynamic_base;
    });
    section<TrailRow>([&](const TrailRow& r) { listing(r.instrument_id).session.trail.push_back({r.ts_ns, r.price}); });
    section<LateMinuteRow>([&](const LateMinuteRow& r) {
      Int256 value(r.value);
      value.w[2] = r.value_high;
      listing(r.instrument_id).session.late.push_back({r.minute, r.first_trade_id, r.qty, value});
    });
    section<ScheduleRow>([&](const ScheduleRow& r) {
      listing(r.instrument_id).session.schedule.push_back({r.ts_ns, r.phase, r.call_ns});
    });
    section<DayEnd>([&](const DayEnd& r) { s.day_ends.push_back(r); });
    if (s.rules_version < kRules12) return;
    section<TradingHours>([&](const TradingHours& r) { listing(r.instrument_id).hours = r; });
    section<PriceDiscovery>([&](const PriceDiscovery& r) { listing(r.instrument_id).discovery = r; });
  }
  void load_services() {
    State& s = *state_;
    section<StoredRecord>([&](const StoredRecord& r) { s.put_record(r); });
    section<WithdrawalHold>([&](const WithdrawalHold& r) { s.store_hold(r); });
    if (s.rules_version < kRules12) return;
    section<PairRow>([&](const PairRow& r) { s.changed_seqs[r.key] = r.value; });
    section<PairRow>([&](const PairRow& r) {
      uint32_t instrument_id = r.key == kDefaultFence ? kDefaultFence : listing(static_cast<uint32_t>(r.key)).id();
      s.fences.accounts.try_emplace(instrument_id);
      if (r.value > s.accounts.size()) throw BadSnapshot("snapshot is damaged: a fence has an unknown account");
      if (r.value) s.enclose(instrument_id, static_cast<uint32_t>(r.value));
    });
    section<PairRow>(
        [&](const PairRow& r) { s.fences.in_the_money.insert(listing(static_cast<uint32_t>(r.key)).id()); });
    section<PairRow>([&](const PairRow& r) { s.paid_minimum[r.key] = r.value; });
  }

  void load_instrument_risk() {
    State& s = *state_;
    section<MarginTerms>([&](const MarginTerms& r) {
      listing(r.instrument_id);
      if (r.spread_group_id) listing(r.spread_group_id);
      s.put_margin_terms(r);
    });
    section<MarkChanged>([&](const MarkChanged& r) {
      listing(r.mark.instrument_id);
      if (!r.mark.scenarios.empty() && r.mark.scenarios.size() != kScenarios)
        throw BadSnapshot("scenarios are missing");
      s.put_supplied(r);
    });
    section<OptionState>([&](const OptionState& r) {
      if (!r.split_num || !r.split_den) throw BadSnapshot("an option's split ratio is zero");
      listing(r.instrument_id).option_state = r;
    });
    section<MatchingState>([&](const MatchingState& r) {
      listing(r.rules.instrument_id).matching = r;
      listing(r.rules.instrument_id).has_matching_rules = true;
    });
    section<BandSample>([&](const BandSample& r) { listing(r.instrument_id).samples.push_back(r); });
  }

  void load_account_risk() {
    State& s = *state_;
    section<ObligationChanged>([&](const ObligationChanged& r) {
      known(s.account(r.obligation.account_id), "account");
      s.put_obligation(r);
    });
    section<PositionLimitAdjusted>([&](const PositionLimitAdjusted& r) {
      known(s.account(r.account_id), "account").position_limits[r.instrument_id] = r.max_position;
    });
    section<ExercisedRow>([&](const ExercisedRow& r) { s.exercised[{r.account_id, r.instrument_id}] = r.trade_id; });
    section<RunawayCounts>([&](const RunawayCounts& r) {
      if (r.limits.scope == KillScope::MEMBER_)
        known(s.member(r.limits.target_id), "member");
      else
        known(s.account(r.limits.target_id), "account");
      s.put_guard(r);
    });
    section<RunawayHeldRow>([&](const RunawayHeldRow& r) {
      known(s.runaway.find({r.scope, r.target_id}, r.currency), "runaway limits").held[listing(r.instrument_id).id()] =
          r.qty;
    });
    load_perpetuals();
  }

  void load_perpetuals() {
    State& s = *state_;
    auto contract = [&](uint32_t id) -> Perpetual& { return known(listing(id).perpetual, "perpetual"); };
    section<Contract>([&](const Contract& r) {
      listing(r.terms.instrument_id);
      known(s.account(r.terms.insurance_account_id), "account");
      if (const char* fault = fault_of(r.terms)) throw BadSnapshot(std::string("a perpetual has invalid ") + fault);
      s.put_contract(r);
    });
    for (auto& [id, each] : s.perpetuals.contracts) contract(each.wallet_id);
    section<PerpetualPosition>([&](const PerpetualPosition& r) {
      known(s.account(r.account_id), "account");
      const Perpetual& c = contract(r.instrument_id);
      bool has_side = s.is_hedged(r.account_id, r.instrument_id) ? is_PositionSide(r.side) : !r.side;
      if (!has_side || abs(r.side_qty) > Int256(i128{1} << 100))
        throw BadSnapshot("a position does not fit its perpetual");
      PositionEntry& p = perp::kept_position(s, r.account_id, s.at(r.instrument_id), r.side);
      static_cast<PerpetualPosition&>(p) = r;
      if (r.wallet_id != c.wallet_id || !r.leverage || r.leverage > kLeverageMax || (p.qty() && c.mark <= 0) ||
          p.is_flipped())
        throw BadSnapshot("a position does not fit its perpetual");
    });
    section<PoolRow>([&](const PoolRow& r) {
      known(s.account(r.account_id), "account");
      contract(r.wallet_id);
      if (r.instrument_id) contract(r.instrument_id);
      s.perpetuals.add({r.account_id, r.wallet_id, r.instrument_id, r.side}, r.balance);
    });
    if (s.rules_version >= kRules11) {
      section<Backstop>(
          [&](const Backstop& r) { known(listing(r.instrument_id).perpetual, "perpetual").backstop = r; });
      section<WarnedRow>([&](const WarnedRow& r) {
        known(s.account(r.account_id), "account");
        contract(r.wallet_id);
        s.perpetuals.warned[{r.account_id, r.wallet_id, r.instrument_id, r.side}] = r.again_ns;
      });
    }
    section<LiquidationRound>([&](const LiquidationRound& r) { s.perpetuals.round = r; });
    s.perpetuals.touched.clear();
    for (const PoolId& pool : s.perpetuals.pools()) perp::classify(s, pool);
    for (auto& [id, each] : s.perpetuals.contracts)
      s.at(id).each_open([&](Order* o) {
        if (o->is_resting) perp::kept_position(s, o).order_ids.push_back(o->order_id);
      });
  }

  void load_dark() {
    State& s = *state_;
    section<DarkPlaceRow>([&](const DarkPlaceRow& r) {
      Order& o = order(r.order_id);
      if (o.is_resting || !o.in_dark_book()) throw BadSnapshot("no order of the dark book");
      s.add_dark(listing(o.instrument_id), &o);
    });
    section<DarkBookRow>([&](const DarkBookRow& r) {
      DarkBook& dark = listing(r.rules.instrument_id).dark;
      dark.rules = r.rules;
      dark.tried_price = r.tried_price;
      dark.cross_ns = r.cross_ns;
      dark.held_ns = r.held_ns;
      dark.indicated[0] = r.indicated_qty;
      dark.indicated[1] = r.indicated_buy_qty;
      dark.indicated[2] = r.indicated_sell_qty;
    });
  }
  void index_open_orders() {
    State& s = *state_;
    std::vector<Order*> all;
    s.orders.each([&](Order* o) { all.push_back(o); });
    for (Order* o : all) {
      Listing& l = *s.listing(o->instrument_id);
      bool unpriced = o->ord_type == OrdType::PEGGED_ && o->leaves_qty > 0 && !o->price;
      if (o->is_resting + o->is_waiting + unpriced + o->is_suspended() != (o->leaves_qty > 0))
        throw BadSnapshot("order " + std::to_string(o->order_id) + " and the queues disagree");
      if (o->linked_id()) order(o->linked_id());
      if (o->is_waiting && !o->own_extras->trigger_price) l.stops.add(o, l.instrument.tick_size);
      if (!o->leaves_qty) continue;
      s.open(o);
      s.watch(o);
      if (!o->is_suspended()) s.reserve(o, 0, 0);
      if (o->linked_id() && o->linked_id() < o->order_id) {
        s.count_shared(o, -1);
        s.note_pair(o);
      }
    }
  }

  const uint8_t* begin_;
  In in_;
  std::unique_ptr<State> state_;
};

}  // namespace lockstep
