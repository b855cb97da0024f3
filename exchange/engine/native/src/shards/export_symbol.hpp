// R15.3: a symbol leaves the shard, in one step, into a run of records.
#pragma once

#include "shards/backing.hpp"
#include "shards/moved_credit.hpp"
#include "shards/parcel.hpp"

namespace lockstep {

inline std::vector<Order*> ended_by(State& s, const ExportSymbol& c) { return s.select(0, 0, c.instrument_id, 0); }
// Those that their session's loss cancels, which the other shard would not learn of.
inline std::vector<Order*> session_orders(State& s, std::vector<Order*> orders) {
  std::erase_if(orders, [&](Order* o) {
    SessionEntry* session = s.session(o->session_id);
    return !session || !session->cancel_on_disconnect;
  });
  return orders;
}
inline std::vector<bool> owners_of(State& s, const std::vector<Order*>& orders) {
  std::vector<bool> found(s.accounts.size() + 1);
  for (Order* o : orders) found[o->account_id] = true;
  return found;
}

[[gnu::cold]] inline const char* account_fault(State& s, Listing& l, uint32_t id, bool has_orders) {
  const AccountLimits* limits = limits_of(s, id);
  i128 position = s.position(id, l.id());
  if (magnitude(position) > u128{kPositionMax}) return "has too large a position";
  if (!limits || !limits->account_type) return nullptr;
  if (limits->account_type == AccountType::CASH_)
    return s.balance(id, l.currency_id).negative() && (position || has_orders) ? "is in debt; fund it" : nullptr;
  if (l.is_pair) {
    for (auto& [asset, amount] : s.account(id)->cash) has_orders |= amount && rate_depends_on(s, asset, l);
    return has_orders ? "needs the pair for its margin" : nullptr;
  }
  bool is_short = (position || has_orders) && value_collateral(s, id, l.currency_id).spare(*limits).negative();
  return is_short ? "is below its initial margin; fund it" : nullptr;
}

[[gnu::cold]] inline std::string obstacle(State& s, const ExportSymbol& c) {
  Listing& l = s.at(c.instrument_id);
  if (is_call(l.phase) || is_in_closing_call(l) || l.session.reopen_ns)
    return "an auction or a circuit breaker halt is running; wait for its end";
  if (l.session.rules.breaker_scope == BreakerScope::MARKET_) return "it is the index of this shard's circuit breaker";
  if (is_killed(s, Scope{KillScope::INSTRUMENT_, l.id()})) return "its kill switch is engaged; release it";
  for (Listing* other : active_listings(s)) {
    if (uint32_t id = other->instrument.option.underlying_id;
        id && (other == &l || id == l.id() || std::ranges::count(l.extra_of, other)))
      return "option " + other->symbol + " must stay with its underlying";
    if (other != &l && other->margin.spread_group_id == l.id())
      return "future " + other->symbol + " is in its spread group; take that out";
  }
  if (risk_group_of(l) != l.id()) return "it is in a spread group; take it out";
  if (!s.margin_accounts.empty() && far_lending_price(s, l))
    return "its lending price lags a large move; approve that by setting its reference price";
  if (l.matching.is_ipo) return "its IPO is not released";
  if (ex_date_of(s, l)) return "it has a corporate action ahead; move it after the ex-date, or cancel the action";
  if (l.open_count > kMovedOrdersMax) return "it has more than " + std::to_string(kMovedOrdersMax) + " open orders";
  std::vector<Order*> orders = ended_by(s, c);
  if (auto tied = session_orders(s, orders); !c.cancel_session_orders && !tied.empty())
    return "member " + s.member(tied[0]->member_id)->name +
           " has orders that cancel on disconnect; allow canceling them";
  std::vector<bool> trading = owners_of(s, orders);
  for (auto& a : s.accounts)
    if (const char* fault = account_fault(s, l, a->row.account_id, trading[a->row.account_id]))
      return "account " + s.member(a->row.member_id)->name + "/" + a->name + " " + fault;
  return "";
}

[[gnu::cold]] inline Verdict judge(State& s, const ExportSymbol& c) {
  Verdict v = judge_write(s, c.write);
  if (!v.reason) v = refuse_listing(s, c.instrument_id);
  if (v.reason) return v;
  if (s.at(c.instrument_id).perpetual)
    return refuse(R::CANNOT_MOVE_, "a perpetual stays with its wallets and insurance fund");
  if (has_holds_in(s, c.instrument_id))
    return refuse(R::CANNOT_MOVE_, "an order is at another venue; try again when it is booked");
  std::string why = obstacle(s, c);
  return why.empty() ? v : refuse(R::CANNOT_MOVE_, why);
}

// Ids that a retry could double, but for those that open orders go by.
[[gnu::cold]] inline std::vector<UsedId> used_ids(State& s, uint32_t instrument_id) {
  auto is_ours = [&](uint32_t member_id, uint64_t order_id) {
    if (const Order* o = s.orders.find(order_id)) return o->instrument_id == instrument_id;
    const PackedId* last = s.retired.order(member_id, order_id);
    return last && last->instrument_id == instrument_id;
  };
  std::vector<std::pair<uint32_t, uint64_t>> found;
  for (uint64_t horizon_s = s.window.id_window.horizon_s;; horizon_s /= 2) {
    found.clear();
    s.retired.each_since(earlier(s.now_ns() / kSecondNs, horizon_s), [&](uint32_t member_id, const RetiredId& r) {
      // Without an order id it came with some symbol, and so goes with any.
      if (is_naming(r.outcome) && (!r.ref || is_ours(member_id, r.ref))) found.emplace_back(member_id, r.key);
      return !horizon_s || found.size() <= kMovedIdsMax;
    });
    if (!horizon_s || found.size() <= kMovedIdsMax) break;
  }
  s.names->each([&](const Remembered* r) {
    if (!is_naming(r->outcome) || !is_ours(r->member_id, r->order_id)) return;
    if (Order* o = named_order(s, r); !o || !o->leaves_qty) found.emplace_back(r->member_id, s.stored_key(r));
  });
  std::sort(found.begin(), found.end());
  std::vector<UsedId> rows;
  for (auto [member_id, key] : found)
    if (rows.empty() || rows.back() != UsedId{member_id, key}) rows.push_back({member_id, key});
  return rows;
}

// Order id and key of the ids that open orders no longer go by.
[[gnu::cold]] inline std::vector<PairRow> earlier_ids(State& s, const Listing& l, const std::vector<Order*>& orders) {
  std::set<std::pair<uint64_t, uint64_t>> found;
  auto moves = [&](uint64_t order_id) {
    Order* o = s.orders.find(order_id);
    return o && o->leaves_qty && o->instrument_id == l.id() ? o : nullptr;
  };
  for (Order* o : orders) s.earlier_ids.each_of(o, [&](uint64_t key) { found.emplace(o->order_id, key); });
  s.names->each([&](const Remembered* r) {
    if (Order* o = is_naming(r->outcome) ? moves(r->order_id) : nullptr; o && o->name != r)
      found.emplace(r->order_id, r->key);
  });
  s.retired.each_since(earlier(s.now_ns() / kSecondNs, s.window.id_window.horizon_s),
                       [&](uint32_t, const RetiredId& r) {
                         if (is_naming(r.outcome) && moves(r.ref)) found.emplace(r.ref, r.key);
                         return true;
                       });
  std::vector<PairRow> rows;
  for (auto [order_id, key] : found) rows.push_back({order_id, key});
  return rows;
}

[[gnu::cold]] inline Parcel parcel_of(State& s, Listing& l, const std::vector<Order*>& orders) {
  Parcel p;
  const SessionState& t = l.session;
  auto adv = s.adv_qty.find(l.id());
  p.head.push_back({s.now_ns(), l.phase, t.halted_from, t.holds, t.is_barred, t.levels_tripped, t.has_traded,
                    t.auction_close, t.dynamic_base, l.last_price, l.last_qty, l.peg_bid, l.peg_ask,
                    adv == s.adv_qty.end() ? 0 : adv->second, t.rules, l.dark.rules, l.instrument});
  for (auto [ts_ns, price] : t.trail) p.trail.push_back({l.id(), ts_ns, price});
  for (auto& m : t.late) p.late.push_back({l.id(), m.minute, 0, m.qty, m.value.low(), m.value.w[2]});
  p.schedule.assign(t.schedule.begin(), t.schedule.end());
  for (auto& [key, row] : s.fees)
    if (key.first == l.id()) p.fees.push_back(row);
  for (auto [member_id, account_id, id] : s.restrictions)
    if (id == l.id()) p.restrictions.push_back({member_id, account_id, id});
  p.orders.reserve(orders.size());
  for (Order* o : orders) {
    const Extras& x = o->extras();
    p.orders.push_back(
        {o->entry_ts_ns, o->state(), x.shown_qty, x.linked_id, o->is_waiting, x.worst_price, x.cap_price, x.terms});
  }
  auto queue = [&](const Queue& q) {
    for (Order* o = q.head; o; o = o->next) p.places.push_back({o->order_id});
  };
  for (BookSide* side : {&l.book.bids, &l.book.asks}) {
    queue(side->market);
    std::vector<Level*> levels;
    for (auto& rung : side->rungs) levels.push_back(rung.level);
    std::ranges::sort(levels, {}, &Level::price);
    for (Level* level : levels) {
      queue(level->queue);
      queue(level->dark);
    }
  }
  queue(l.book.parked);
  for (Order* o : l.dark.by_place()) p.places.push_back({o->order_id});
  for (auto& stop : l.stops.triggered) p.triggered.push_back({stop.order_id, stop.passed, stop.trigger_price});
  for (auto& [parent_id, rows] : s.brackets.exits)
    for (const BracketExit& row : rows)
      if (Order* o = s.orders.find(row.order_id); o->leaves_qty && o->instrument_id == l.id()) p.exits.push_back(row);
  p.used_ids = used_ids(s, l.id());
  if (s.rules_version >= kRules10) p.earlier_ids = earlier_ids(s, l, orders);
  if (l.supplied.mark.mark_price && s.rules_version >= kRules11)
    p.valuations.push_back(lapsed_guard(l, l.supplied.mark.mark_price));
  else if (l.guard.valuation != ValuationChanged{l.id()})
    p.valuations.push_back(l.guard.valuation);
  if (l.has_margin_terms()) p.margins.push_back(l.margin);
  PriceDiscovery discovery = l.discovery;
  discovery.follow_ns = discovery.called_id = discovery.is_unbanded = 0;
  if (discovery != PriceDiscovery{l.id()}) p.discovery.push_back(discovery);
  if (l.hours != regular_hours(l.id())) p.hours.push_back(l.hours);
  if (l.matching.rules != MatchingRules{l.id()}) p.matching.push_back(l.matching.rules);
  for (auto& a : s.accounts)
    if (auto most = a->position_limits.find(l.id()); most != a->position_limits.end())
      p.position_limits.push_back({a->row.account_id, l.id(), most->second});
  return p;
}

// Takes out a holding, and the funds that it and the canceled orders needed.
[[gnu::cold]] inline MovedAccount take_account(State& s, Emitter& out, const ExportSymbol& c, AccountEntry& a,
                                               const std::vector<AccountValuation>& before, bool takes_base) {
  Listing& l = s.at(c.instrument_id);
  uint32_t id = a.row.account_id, assets[] = {l.currency_id, l.base_id};
  MovedAccount row{id, a.row.member_id};
  if (Line* held = a.find(l.id())) {
    row.qty = static_cast<int64_t>(held->qty);
    s.move_position(id, *held, -held->qty);
    row.cost = std::exchange(held->cost, {});
    row.realised = std::exchange(held->realised, {});
    row.opened_qty = std::exchange(held->opened_qty, 0);
    if (row.qty)
      out.emit(PositionAdjusted{id, l.id(), -row.qty, l.last_or_reference_price(), {}, kShardOperator, c.reason});
  }
  Int256* amounts[] = {&row.cash, &row.base};
  for (size_t at = 0; at < before.size(); ++at) *amounts[at] = backing(s, id, assets[at], before[at], row.qty >= 0);
  if (takes_base) row.base = max(row.base, s.balance(id, l.base_id) - s.withdrawal_hold(id, l.base_id));
  for (size_t at : {0, 1})
    if (*amounts[at]) book_cash(s, out, id, assets[at], -*amounts[at], {kShardOperator, c.reason});
  return row;
}

[[gnu::cold]] inline void drop_terms(State& s, Emitter& out, Listing& l) {
  expire_supplied(s, out, l);
  s.put_margin_terms({l.id()});
  put_matching_rules(l, {l.id()});
  restart_band(l);
  for (auto& a : s.accounts) a->position_limits.erase(l.id());
}

[[gnu::cold]] inline void close_moved(State& s, Emitter& out, Listing& l, const ExportSymbol& c) {
  if (!l.session.schedule.empty()) out.emit(ScheduleChanged{l.id(), 0, 0, 0});
  drop_schedule(s, l);
  s.timers.erase({l.discovery.follow_ns, TimerKind::FOLLOW_BAND, l.id()});
  l.hours = regular_hours(l.id());
  l.discovery = {l.id()};
  l.derive_flags();
  if (l.phase != Phase::CLOSED_) move(s, out, l, Phase::CLOSED_, {c.operator_, c.reason});
  l.session.rules = std::exchange(l.session, {}).rules;
  s.timers.erase({l.instrument.expiry_ts_ns, TimerKind::EXPIRY, l.id()});
  l.instrument.status = InstrumentStatus::MOVED_;
  s.asset_links.reset();
  s.trades.finish(l.id());
  out.emit(InstrumentChanged{0, l.instrument});
  restart_guard(s, out, l, 0);
  schedule_sweep(s);
}

[[gnu::cold]] inline void effect(State& s, Emitter& out, const ExportSymbol& c) {
  Listing& l = s.at(c.instrument_id);
  cancel_all(s, out, session_orders(s, ended_by(s, c)), CancelReason::CANCEL_ON_DISCONNECT_);
  remove_from_runaway_pnl(s, l);
  std::vector<Order*> orders = ended_by(s, c);
  Parcel p = parcel_of(s, l, orders);  // it points into names and terms, which outlast a cancel
  std::vector<bool> trading = owners_of(s, orders);
  std::vector<std::vector<AccountValuation>> before(trading.size());
  s.stakes.forget();
  for (uint32_t id = 1; id < trading.size(); ++id) {
    Line* held = s.account(id)->find(l.id());
    if (!trading[id] && !(held && (held->qty || held->cost || held->realised || held->opened_qty))) continue;
    before[id].push_back(value_account(s, id, l.currency_id));
    if (l.is_pair) before[id].push_back(value_account(s, id, l.base_id));
  }
  s.stakes.forget();
  cancel_all(s, out, orders, CancelReason::MOVED_);
  // A retry is then rejected with SYMBOL_MOVED, and sent to the new shard.
  for (Order* o : orders) const_cast<Remembered*>(o->name)->set_fingerprint(0);
  bool takes_base = l.is_pair && std::ranges::none_of(active_listings(s), [&](Listing* x) {
                      return x != &l && (x->base_asset == l.base_asset || x->currency == l.base_asset);
                    });
  for (uint32_t id = 1; id < trading.size(); ++id) {
    MovedAccount row = take_account(s, out, c, *s.account(id), before[id], takes_base);
    if (!before[id].empty() || row.base) p.accounts.push_back(row);
    if (auto figures = moved_credit(s, l, row, before[id])) p.credit.push_back(*figures);
    auto guard = s.quotes.guards.find(id);
    if (!before[id].empty() && guard != s.quotes.guards.end()) p.protections.push_back(guard->second.protection);
  }
  for (const Restriction& row : p.restrictions) {  // one that is lifted over there must not come back
    s.restrictions.erase({row.member_id, row.account_id, l.id()});
    out.emit(RestrictionChanged{0, row, c.operator_, c.reason});
  }
  if (s.adv_qty.erase(l.id())) out.emit(RiskReferenceChanged{{l.id(), 0}});
  drop_terms(s, out, l);
  close_moved(s, out, l, c);
  Out bytes;
  p.pack(bytes, s.rules_version);
  std::string_view data(reinterpret_cast<const char*>(bytes.data()), bytes.size());
  for (size_t at = 0; at < data.size(); at += kValueBytesMax) {
    std::string name = std::string(c.parcel) + "/" + padded(at / kValueBytesMax, 6);
    store_record(s, out, {kAnyVersion, kParcels, name, data.substr(at, kValueBytesMax), "", c.operator_});
  }
  store_record(s, out, c.write);
}

}  // namespace lockstep
