// R15.4: a symbol arrives, in one step, from a run of records.
#pragma once

#include <unordered_set>

#include "control/halts.hpp"
#include "control/instrument_changes.hpp"
#include "orders/id_reuse.hpp"
#include "orders/missed_cancels.hpp"
#include "shards/moved_credit.hpp"
#include "shards/parcel.hpp"

namespace lockstep {

// The records of a parcel, and what is in them.
struct Delivery {
  std::vector<std::string> keys;
  std::string data;
  Parcel parcel;
  bool is_whole;

  [[gnu::cold]] Delivery(State& s, const ImportSymbol& c) {
    std::string prefix = std::string(c.parcel) + "/";
    s.records.each(kParcels, prefix, 0, [&](const StoredRecord& r) {
      if (!r.key.starts_with(prefix)) return;
      keys.emplace_back(r.key);
      data += r.value;
    });
    is_whole = parcel.unpack(data, s.rules_version);
  }
};

inline Listing* listing_named(State& s, std::string_view symbol) {
  auto found = s.instrument_ids.find(symbol);
  return found == s.instrument_ids.end() ? nullptr : s.listing(found->second);
}

[[gnu::cold]] inline Verdict judge(State& s, const ImportSymbol& c) {
  if (Verdict v = judge_write(s, c.write); v.reason) return v;
  Delivery d(s, c);
  if (!d.is_whole) return refuse(R::INVALID_FIELD_, "parcel");
  if ((c.halts | c.resumes) & ~(HaltScope::MARKET_ | HaltScope::ASSET_CLASS_))
    return refuse(R::INVALID_FIELD_, "halts");
  Listing* l = listing_named(s, d.parcel.head[0].instrument.symbol);
  if (l && !l->is_moved()) return refuse(R::SYMBOL_EXISTS_, l->symbol);
  for (const MovedAccount& row : d.parcel.accounts)
    if (AccountEntry* a = s.account(row.account_id); !a || a->row.member_id != row.member_id)
      return refuse(R::UNKNOWN_ACCOUNT_, std::to_string(row.account_id));
  std::unordered_set<const Remembered*> finished;
  for (size_t at = 0; at < s.recent.size(); ++at) finished.insert(s.recent[at].name);
  for (const MovedOrder& row : d.parcel.orders)
    if (auto* known = s.names->find({row.order.member_id, row.order.cl_ord_id, row.order.id_scope});
        known && !finished.contains(known))
      return refuse(R::CANNOT_MOVE_, "member " + s.member(known->member_id)->name + " uses cl_ord_id " +
                                         std::string(known->name()) + " on both shards");
  if (c.cancels & kChecksCredit)
    if (std::string detail = above_credit_share(s, d.parcel.head[0].instrument, d.parcel.credit); !detail.empty())
      return refuse(R::CANNOT_MOVE_, detail);
  return permit(l ? l->id() : s.head.last_instrument_id + 1);
}

class Import {
 public:
  [[gnu::cold]] Import(State& state, Emitter& emitter, const ImportSymbol& command, const Parcel& parcel)
      : s(state), out(emitter), c(command), p(parcel), head(p.head[0]), others(active_listings(s)), l(list()) {
    take_settings();
    take_terms();
    take_session();
    for (const ValuationChanged& row : p.valuations) publish_guard(s, out, l, own(row));
    apply_default_protection(s, out, l);
    take_annex();
    set_step_timer(s, l);
    take_accounts();
    retire_beyond(s, 0);
    for (const MovedOrder& row : p.orders) take_order(row);
    take_places();
    take_used_ids();
    if (s.rules_version >= kRules12 ? c.cancels & ~kChecksCredit : c.cancels && l.phase == Phase::HALTED_)
      cancel_all(s, out, std::exchange(orders, {}), CancelReason::CANCEL_ON_TRADING_HALT_);
    catch_up();
    if (head.holds & c.resumes && may_reopen(l)) reopen(s, out, l, {c.operator_, c.reason});
  }

 private:
  Listing& list() {
    Instrument i = head.instrument;
    Listing* known = listing_named(s, i.symbol);
    i.instrument_id = known ? known->id() : ++s.head.last_instrument_id;
    i.converted_at_trade_id = !known                              ? 0
                              : known->base_asset != i.base_asset ? s.head.last_trade_id
                                                                  : known->instrument.converted_at_trade_id;
    if (known) s.put_instrument(known, i);
    Listing& listed = known ? *known : *s.add_listing(i);
    link_extras(s);
    schedule_expiry(s, i);
    out.emit(InstrumentChanged{!known, i});
    note_change(s, out, listed.id());
    return listed;
  }
  template <class Row>
  Row own(Row row) const {
    row.instrument_id = l.id();
    return row;
  }
  void take_settings() {
    out.emit(TradingRulesChanged{l.session.rules = own(head.rules)});
    if (own(head.dark_rules) != l.dark.rules) {
      out.emit(DarkRulesChanged{l.dark.rules = own(head.dark_rules)});
      l.dark.touch();
    }
    if (head.adv_qty) out.emit(RiskReferenceChanged{{l.id(), s.adv_qty[l.id()] = head.adv_qty}});
    for (const FeeSchedule& row : p.fees) out.emit(FeeScheduleChanged{s.put_fees(own(row))});
    for (const Restriction& row : p.restrictions) {
      s.restrictions.insert({row.member_id, row.account_id, l.id()});
      out.emit(RestrictionChanged{1, own(row), c.operator_, c.reason});
    }
    for (const QuoteProtection& row : p.protections)
      if (s.quotes.guards.try_emplace(row.account_id, QuoteGuard{row}).second) out.emit(QuoteProtectionChanged{0, row});
  }
  void take_terms() {
    for (MarginTerms row : p.margins) {
      if (row.spread_group_id) row.spread_group_id = l.id();
      s.put_margin_terms(own(row));
      out.emit(MarginTermsChanged{l.margin});
    }
    for (const MatchingRules& row : p.matching) {
      put_matching_rules(l, own(row));
      out.emit(MatchingRulesChanged{l.matching.rules});
    }
    for (const PositionLimitAdjusted& row : p.position_limits) {
      AccountEntry* a = s.account(row.account_id);
      if (!a || !a->limits.max_position) continue;
      a->position_limits[l.id()] = row.max_position;
      out.emit(own(row));
    }
  }

  template <class F>
  bool all_others(F&& is) const {
    return !others.empty() && std::ranges::all_of(others, is);
  }
  void take_session() {
    SessionState& t = l.session;
    uint8_t phase = head.phase, halted_from = head.halted_from, halts = c.halts;
    if (all_others([](Listing* x) { return x->session.holds & HaltScope::MARKET_; })) halts |= HaltScope::MARKET_;
    t.holds = static_cast<uint8_t>((head.holds & ~c.resumes) | halts);
    if (halts && is_open_phase(phase)) halted_from = std::exchange(phase, Phase::HALTED_);
    if (phase != Phase::CLOSED_) move(s, out, l, phase, {c.operator_, c.reason});
    t.halted_from = halted_from;
    t.levels_tripped = head.levels_tripped;
    t.is_barred = head.is_barred;
    t.has_traded = head.has_traded;
    t.auction_close = head.auction_close;
    t.dynamic_base = head.dynamic_base;
    l.last_price = head.last_price;
    l.last_qty = head.last_qty;
    l.peg_bid = head.peg_bid;
    l.peg_ask = head.peg_ask;
    l.is_special = true;
    for (const TrailRow& row : p.trail) t.trail.push_back({row.ts_ns, row.price});
    for (const LateMinuteRow& row : p.late) {
      t.late.push_back({row.minute, s.head.last_trade_id + 1, row.qty, Int256(row.value)});
      t.late.back().value.w[2] = row.value_high;
    }
    if (p.schedule.empty() || s.is_emergency) return;
    t.schedule.assign(p.schedule.begin(), p.schedule.end());
    out.emit(
        ScheduleChanged{l.id(), static_cast<uint32_t>(p.schedule.size()), p.schedule[0].ts_ns, p.schedule[0].phase});
  }
  void take_annex() {
    for (const TradingHours& row : p.hours) {
      l.hours = own(row);
      if (row.extended_from) l.hours.extended_from = s.head.last_trade_id + 1;
      if (s.is_emergency) l.hours.planned.clear();
    }
    for (const PriceDiscovery& row : p.discovery) l.discovery = own(row);
    l.derive_flags();
    s.note_lag(l);
  }
  void take_accounts() {
    for (const MovedAccount& row : p.accounts) {
      uint32_t id = row.account_id;
      if (row.qty || row.cost || row.realised || row.opened_qty) {
        Line& held = s.holding(id, l.id());
        held.cost += row.cost;
        held.realised += row.realised;
        held.opened_qty += static_cast<i128>(row.opened_qty.low());
        s.move_position(id, held, row.qty);
        if (row.qty)
          out.emit(
              PositionAdjusted{id, l.id(), row.qty, l.last_or_reference_price(), held.qty, kShardOperator, c.reason});
      }
      if (row.cash) book_cash(s, out, id, l.currency_id, row.cash, {kShardOperator, c.reason});
      if (row.base) book_cash(s, out, id, l.base_id, row.base, {kShardOperator, c.reason});
    }
  }
  // Orders get new ids in the order of their old ones.
  Order* order_of(uint64_t old_id) const {
    auto at = std::ranges::lower_bound(p.orders, old_id, {}, [](auto& row) { return row.order.order_id; });
    bool is_there = at != p.orders.end() && at->order.order_id == old_id;
    return is_there ? orders[static_cast<size_t>(at - p.orders.begin())] : nullptr;
  }
  void take_order(const MovedOrder& row) {
    OrderState state = own(row.order);
    if (s.rules_version >= kRules10 && !state.first_order_id) state.first_order_id = state.order_id;
    state.order_id = ++s.head.last_order_id;
    Order* o = orders.emplace_back(restore_order(s, {state, row.entry_ts_ns, s.now_ns()}));
    if (row.is_extended()) {
      Extras& x = s.extras_of(o);
      x.set_terms(row.terms);
      x.set_reach({row.worst_price, row.cap_price});
      x.shown_qty = row.shown_qty;
      o->is_waiting = row.is_waiting;
    }
    Origin origin{0, 0, fingerprint_of(o), o->name->name_key()};
    s.hide_retired(origin.name);
    remember(s, const_cast<Remembered*>(o->name), origin, EventKind::ACCEPTED_, 0, o->order_id, "", nullptr);
    s.keep(o);
    s.watch(o);
    if (!o->is_suspended()) s.reserve(o, 0, 0);
    if (row.linked_id && row.linked_id < row.order.order_id) s.link(o, order_of(row.linked_id));
    out.emit(Accepted{state});
    if (o->has_terms()) out.emit(TermsChanged{state, o->terms()});
    out.emit(Restated{CancelReason::MOVED_, state});
    if (is_stop(o->ord_type) && !o->is_waiting && !o->is_suspended()) out.emit(Triggered{o->terms().stop_price, state});
  }
  // That of the command which most likely entered the order. Any other is a duplicate id.
  u128 fingerprint_of(const Order* o) const {
    uint8_t stp = o->stp == l.instrument.stp_default ? 0 : o->stp;
    Identity i = o->name->identity();
    NewOrder plain{o->member_id,
                   o->account_id,
                   l.id(),
                   o->side,
                   o->ord_type,
                   o->time_in_force,
                   stp,
                   o->flags,
                   o->order_qty,
                   is_priced(o->ord_type) ? o->price : 0,
                   o->extras().expire_ts_ns,
                   o->cl_ord_id(),
                   i.scope == o->account_id ? 0 : i.scope,
                   i.source,
                   i.tags};
    if (!o->has_terms()) return lockstep::fingerprint_of(CommandKind::NEW_ORDER_, plain);
    return lockstep::fingerprint_of(CommandKind::NEW_ORDER_WITH_TERMS_, NewOrderWithTerms{plain, o->terms()});
  }
  // Fills queues, stops and brackets. `Requeued` corrects the queues that acceptance implies.
  void take_places() {
    Order* previous = nullptr;
    bool is_behind = false;
    for (const QueueRow& row : p.places) {
      Order* o = order_of(row.order_id);
      if (o->in_dark_book())
        s.add_dark(l, o);
      else if (is_parked(l, o))
        l.book.park(o);
      else
        l.book.put(o);
      if (o->is_parked && awaits_regular_hours(l, o)) out.emit(Requeued{l.id(), o->order_id, 1});
      if (o->is_whole()) l.whole(o->side).insert({o->price, o->order_id, o});
      if (o->is_dark() || !o->price || o->is_parked) continue;
      if (!previous || previous->side != o->side || previous->price != o->price) previous = o, is_behind = false;
      is_behind |= o->order_id < previous->order_id || o->extras().shown_qty > 0;
      if (is_behind) out.emit(Requeued{l.id(), o->order_id, 0, o->extras().shown_qty});
      previous = o;
    }
    for (const TriggeredRow& row : p.triggered)
      l.stops.add_triggered(order_of(row.order_id), row.passed, row.trigger_price);
    for (Order* o : orders)
      if (o->is_waiting && !o->own_extras->trigger_price) l.stops.add(o, l.instrument.tick_size);
    std::map<uint64_t, uint64_t> finished;  // entries: their exits are still filed under their ids
    auto id_of = [&](uint64_t old_id) -> uint64_t {
      if (Order* o = order_of(old_id)) return o->order_id;
      return finished.contains(old_id) ? finished[old_id] : 0;
    };
    for (const BracketExit& row : p.exits) {
      if (!id_of(row.parent_id)) finished[row.parent_id] = ++s.head.last_order_id;
      Order* o = order_of(row.order_id);
      s.brackets.add(s.extras_of(o),
                     {id_of(row.parent_id), o->order_id, id_of(row.sibling_id), row.due_qty, row.limit_qty});
      s.brackets.note(o);
    }
  }
  void take_used_ids() {
    for (const PairRow& row : p.earlier_ids) s.earlier_ids.add(order_of(row.key), row.value);
    if (p.used_ids.empty()) return;
    std::vector<std::pair<uint32_t, uint64_t>> known;
    s.names->each([&](const Remembered* r) {
      known.emplace_back(r->member_id, s.stored_key(r));
      known.emplace_back(r->member_id, r->name_key().former_key());
    });
    std::sort(known.begin(), known.end());
    for (auto [member_id, key] : p.used_ids)
      if (s.member(member_id) && !s.retired.find(member_id, key) &&
          !std::ranges::binary_search(known, std::pair(member_id, key)))
        s.retired.add(member_id, s.now_ns() / kSecondNs, {key, 0, EventKind::ACCEPTED_});
    s.retired.flush();
    s.expect_former_keys();
  }
  // Applies what happened here while the symbol was in transit.
  void catch_up() {
    for (Order* o : orders)
      if (is_killed(s, Scope{KillScope::MARKET_, 0}, Scope{KillScope::INSTRUMENT_, l.id()},
                    Scope{KillScope::MEMBER_, o->member_id}, Scope{KillScope::ACCOUNT_, o->account_id}))
        cancel(s, out, o, CancelReason::KILL_SWITCH_, "");
      else if (int reason = missed_cancel(s, o, head.exported_ns))
        cancel(s, out, o, reason);
      else if (o->time_in_force == TimeInForce::GTD_ && o->extras().expire_ts_ns <= s.now_ns())
        expire(s, out, o, CancelReason::GOOD_TILL_DATE_);
    bool is_new_day = s.window.day_start_ns > head.exported_ns;
    bool is_closed = is_new_day && all_others([](Listing* x) { return x->phase == Phase::CLOSED_; });
    if (l.is_expired(s.now_ns()))
      expire_instrument(s, out, l);
    else if (l.phase != Phase::CLOSED_ && (is_closed || s.is_emergency))
      close_listings(s, out, {&l}, {kByEngine, "closed while it moved"});
    if (!is_new_day) return;
    expire_day_orders(s, out, {&l});
    roll_over(s, out, l);
  }

  State& s;
  Emitter& out;
  const ImportSymbol& c;
  const Parcel& p;
  const MovedSymbol& head;
  const std::vector<Listing*> others;
  Listing& l;
  std::vector<Order*> orders;
};

[[gnu::cold]] inline void effect(State& s, Emitter& out, const ImportSymbol& c) {
  Delivery d(s, c);
  Import(s, out, c, d.parcel);
  for (const std::string& key : d.keys) effect(s, out, DeleteRecord{kAnyVersion, kParcels, key, "", c.operator_});
  store_record(s, out, c.write);
  schedule_sweep(s);
}

}  // namespace lockstep
