// The whole mutable state of the engine, and the mutations that keep its indexes in step.
//
// Nothing that outlives a command is kept anywhere else. Rules live in the chapter files; here
// stands what must never come apart: an order in its queue, in the indexes and in the timers.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <set>
#include <unordered_map>

#include "fences/fence_book.hpp"
#include "orders/earlier_ids.hpp"
#include "risk/kill_switches/runaway_book.hpp"
#include "risk/account_value/valuation_cache.hpp"
#include "control/timers.hpp"
#include "control/record_table.hpp"
#include "orders/bracket_book.hpp"
#include "orders/quote_book.hpp"
#include "book/trade_log.hpp"
#include "memory/ring.hpp"
#include "retirement/retired_ids.hpp"
#include "xxh3.hpp"

namespace lockstep {

struct KillSwitch {
  std::string operator_, reason;
  uint64_t ts_ns;
};

struct RememberedRequest {
  u128 fingerprint;
  uint32_t target_id;
  uint16_t reason;
  uint64_t ts_ns;
  std::string detail;
};

struct RecentId {
  uint64_t ts_ns;
  const Remembered* name;
  Order* order;
};

using Key = std::pair<uint32_t, std::string>;

// How an asset is valued: by `pair` in `parent`, and so on up to `root`, which has no pair.
struct AssetLink {
  uint32_t root, parent;
  Listing* pair;
};
struct AssetLinks {
  std::map<uint32_t, AssetLink> by_asset;
  std::vector<uint32_t> order;  // each asset after its parent
};

inline int64_t worst_per_unit(const FeeSchedule& f) {
  return std::max({f.maker_per_unit, f.taker_per_unit, f.auction_per_unit});
}

struct State {
  HeadRow head;  // counters, clock and position; `node` in `node`
  uint32_t rules_version = kNewestRules;
  std::string node;
  uint8_t events_digest[16] = {};
  const uint8_t* entry = nullptr;  // that is being applied
  size_t entry_size = 0;
  uint64_t entry_hash() const { return xxh3::hash64(entry, entry_size); }

  Region region;
  Levels levels{region};
  Pool<Order> order_pool{region};
  Pool<Extras> extras_pool{region};
  Pool<Line> line_pool{region};
  Stakes stakes{region};

  std::vector<std::unique_ptr<Listing>> listings;  // [id - 1]
  std::vector<std::unique_ptr<MemberEntry>> members;
  std::vector<std::unique_ptr<AccountEntry>> accounts;
  AccountEntry venue;
  std::map<std::string, uint32_t, std::less<>> instrument_ids, member_ids;
  std::map<Key, uint32_t> account_ids;
  std::map<uint32_t, SessionEntry> sessions;
  std::map<std::pair<uint8_t, uint32_t>, KillSwitch> kill_switches;
  std::deque<std::string> currencies;

  OrderMap orders{region};
  uint64_t open_count = 0;
  ClientIdTable ids;  // of `names` and `retired`
  std::unique_ptr<Names> names = std::make_unique<Names>(ids);
  EarlierIds earlier_ids;
  std::set<std::pair<uint64_t, uint64_t>> moved_orders;  // first order id, and one that it got here
  bool has_independent = false;  // an account is or was
  std::map<Key, RememberedRequest> remembered_requests;
  Sorted<Timer> timers;
  Sorted<Reducer> reduce_only;
  std::vector<std::pair<uint32_t, uint32_t>> moved;
  // What a chapter has chosen for its next steps; kept for the memory only.
  std::vector<AgedOrder> chosen;
  std::vector<std::pair<Order*, int64_t>> peg_movers;
  std::deque<DayEnd> day_ends;
  Notes<uint32_t> dirty;
  std::set<uint32_t> dark_touched;
  std::set<uint32_t> calls_touched;

  // R8
  uint64_t sweep_ts_ns = 0;
  uint8_t is_emergency = 0;
  std::map<std::pair<uint32_t, uint16_t>, FeeSchedule> fees;
  std::map<uint32_t, int64_t> adv_qty;
  std::set<std::tuple<uint32_t, uint32_t, uint32_t>> restrictions;
  TradeLog trades{currencies};
  std::map<uint64_t, int64_t> busted_qty;  // by order: what was busted of its executions
  std::map<uint64_t, uint64_t> paid_minimum;  // by order: until when its minimum commission counts
  std::map<std::pair<uint32_t, std::string>, uint64_t> calls;  // -> deadline
  std::set<uint32_t> margin_accounts;
  std::set<uint32_t> reduce_only_accounts;  // derived from the accounts and their main accounts (R9.6)
  uint32_t shard_count = 1;  // derived: the number of shards that divide a limit between them (R8.15)
  std::map<Key, u128> withdrawal_holds;  // by account and currency
  std::map<uint64_t, uint64_t> changed_seqs;  // by instrument, 0 = all: its last change (R12.2)
  FenceBook fences;
  RecordTable records;
  BracketBook brackets;
  QuoteBook quotes;
  std::optional<AssetLinks> asset_links;  // derived on demand
  // Each is set for good by the first use of what it names, to keep that off the path of plain orders.
  bool has_cross_margin = false;  // a spot pair, an option with terms, margin terms or an obligation
  bool has_commissions = false;
  bool has_fees_or_guards = false;  // a fee schedule, runaway limits, commissions or accrued interest
  bool may_sweep = false;  // a margin account, a margin call or runaway limits

  // R16, R9.5
  uint64_t obligation_count = 0;
  std::map<std::pair<uint32_t, uint32_t>, uint64_t> exercised;  // by account and option: the last trade before
  std::map<std::pair<uint32_t, uint32_t>, uint64_t> liquidated;  // by account and instrument: the last trade
  std::map<std::tuple<uint32_t, uint32_t, uint8_t, uint8_t, uint8_t>, uint64_t> mass_cancels;  // missed_cancels.hpp
  RunawayBook runaway;
  std::optional<std::pair<uint32_t, ExposureChange>> refused;  // the account and the change that were last refused
  std::set<uint32_t> halts_touched;
  PerpetualBooks perpetuals;
  std::set<uint32_t> lagging;  // at least the instruments that have latest prices or a far lending price; derived
  int stale_count = 0;  // instruments without a trustworthy price (R19.4)

  // Retirement (retirement/retire.hpp)
  WindowRow window{{kIdsPerMember, kHorizonS, kRecent}, 0, 0, 1, 1};
  Ring<RecentId> recent;
  std::deque<PairRow> trade_marks;  // a second, and its first trade id
  TradesRetired retiring_trades;  // kept for its memory only
  RetiredIds retired{ids};

  State() {
    head.next_event_seq = 1;
    head.trading_day = 1;
  }

  uint64_t now_ns() const { return head.now_ns; }

  Listing* listing(uint32_t id) const { return id - 1 < listings.size() ? listings[id - 1].get() : nullptr; }
  bool is_moved(uint32_t id) const { return listing(id) && listing(id)->is_moved(); }
  // An instrument that there is.
  Listing& at(uint32_t id) const { return *listings[id - 1]; }
  // The instrument and the account of an order.
  Listing& at(const Order* o) const { return at(o->instrument_id); }
  AccountEntry& owner(const Order* o) const { return *accounts[o->account_id - 1]; }
  MemberEntry* member(uint32_t id) const { return id - 1 < members.size() ? members[id - 1].get() : nullptr; }
  AccountEntry* account(uint32_t id) const { return id - 1 < accounts.size() ? accounts[id - 1].get() : nullptr; }
  // The parent of a sub-account; any other account itself.
  AccountEntry& main_account(uint32_t id) const {
    AccountEntry& a = *accounts[id - 1];
    return a.row.parent_id ? *accounts[a.row.parent_id - 1] : a;
  }
  // An account, then its sub-accounts by id.
  std::vector<uint32_t> covered_by(uint32_t id) const {
    std::vector<uint32_t> found{id};
    for (uint32_t sub : account(id)->sub_accounts) found.push_back(sub);
    return found;
  }
  // The other accounts of a family: a main account with its sub-accounts.
  template <class F>
  void each_relative(uint32_t id, F&& f) const {
    const AccountEntry& main = main_account(id);
    if (main.row.account_id != id) f(main.row.account_id);
    for (uint32_t other : main.sub_accounts)
      if (other != id) f(other);
  }
  // An account of a member, or (0) the venue.
  AccountEntry& purse(uint32_t id) { return id ? *accounts[id - 1] : venue; }
  SessionEntry* session(uint32_t id) {
    auto found = sessions.find(id);
    return found == sessions.end() ? nullptr : &found->second;
  }
  uint32_t currency_id(std::string_view name) {
    for (size_t i = 0; i < currencies.size(); ++i)
      if (currencies[i] == name) return static_cast<uint32_t>(i);
    currencies.emplace_back(name);
    return static_cast<uint32_t>(currencies.size() - 1);
  }

  Listing* add_listing(const Instrument& i) {
    if (i.instrument_id != listings.size() + 1) throw Invariant("instrument ids are gapless");
    listings.push_back(std::make_unique<Listing>(i.instrument_id, levels, dirty, dark_touched));
    Listing* l = listings.back().get();
    put_instrument(l, i);
    note_fixed_fees(*l);
    return l;
  }
  void put_instrument(Listing* l, const Instrument& i) {
    instrument_ids.erase(l->symbol);
    l->set(i);
    instrument_ids[l->symbol] = l->id();
    l->currency_id = currency_id(l->currency);
    l->currency_name = currencies[l->currency_id];
    if (l->is_pair) l->base_id = currency_id(l->base_asset);
    has_cross_margin |= l->is_pair || i.option.underlying_id;
    asset_links.reset();
  }
  // Links an option with its underlying, as its terms now say.
  void link_option(Listing& l) {
    if (Listing* former = std::exchange(l.underlying, nullptr)) {
      former->options.erase(l.id());
      former->derive_flags();
    }
    Listing* found = listing(l.instrument.option.underlying_id);
    if (found && rules_version >= kRules10 && !found->instrument.option.underlying_id) {
      l.underlying = found;
      found->options[l.id()] = &l;
      found->derive_flags();
    }
    l.derive_flags();
    note_halt(l);
  }
  std::vector<Listing*> with_extras;  // the options that have any
  void link_options() {
    for (auto& l : listings) link_option(*l);
  }

  // The phase or the holds of an instrument may have changed; options must follow.
  void note_halt(const Listing& l) {
    if (!l.options.empty() || l.underlying || l.session.holds & HaltScope::UNDERLYING_) halts_touched.insert(l.id());
  }

  void put_margin_terms(const MarginTerms& terms) {
    Listing& l = at(terms.instrument_id);
    l.margin = terms;
    l.derive_flags();
    has_cross_margin |= l.has_margin_terms();
  }

  // Has the guard price reviewed if the quotes may move or confirm it.
  [[gnu::always_inline]] void note_quotes(Listing& l, int64_t bid, int64_t ask) {
    const ValuationChanged& v = l.guard.valuation;
    if (l.is_watched && (bid > v.high || ask < v.low || v.low == v.high)) note_far_quotes(l, bid, ask);
  }
  [[gnu::noinline]] void note_far_quotes(Listing& l, int64_t bid, int64_t ask) {
    if (l.is_guarded && bid && ask) review_guard_soon(l);
    PriceRange range = l.confirmed_range();
    if (bid > range.high || (ask && ask < range.low)) note_lag(l);
  }
  void note_quotes(Listing& l) { note_quotes(l, l.book.bids.best_price(), l.book.asks.best_price()); }
  // Whoever changes an input of `latest_prices` calls this.
  void note_lag(Listing& l) {
    if (l.is_watched && !std::exchange(l.may_lag, true)) lagging.insert(l.id());
  }
  // Has the orders that follow the band reviewed, if there may be any.
  void follow_band_soon(Listing& l) {
    PriceDiscovery& d = l.discovery;
    if (!d.has_followers || d.follow_ns) return;
    uint64_t due_ns = later(now_ns(), kGuardReviewNs);
    if (due_ns > now_ns()) timers.insert({d.follow_ns = due_ns, TimerKind::FOLLOW_BAND, l.id()});
  }
  // An order may now be following the band.
  [[gnu::noinline]] void expect_followers(Listing& l) {
    if (rules_version < kRules12) return;
    l.discovery.has_followers = l.is_special = true;
    follow_band_soon(l);
  }
  // The same for a trade in a guarded instrument.
  [[gnu::always_inline]] void note_price(Listing& l, int64_t price) {
    PriceGuard& g = l.guard;
    g.strays = g.valuation.low < price && price < g.valuation.high ? 0 : g.strays ? 2 : 1;
    if (g.strays) review_guard_soon(l);
  }
  [[gnu::noinline]] void review_guard_soon(Listing& l) {
    uint64_t due_ns = later(now_ns(), kGuardReviewNs);
    if (!l.guard.review_ns && due_ns > now_ns())
      timers.insert({l.guard.review_ns = due_ns, TimerKind::GUARD_REVIEW, l.id()});
  }

  void put_contract(const Contract& contract) {
    Listing& l = at(contract.terms.instrument_id);
    l.perpetual = &(perpetuals.contracts[l.id()] = {contract});
    l.perpetual->backstop.instrument_id = l.id();
    l.derive_flags();
  }
  // An account's money in its wallet and isolated margins.
  Int256 in_perpetuals(uint32_t account_id, uint32_t currency) const {
    Int256 sum;
    for (auto& [pool, amount] : perpetuals.balances_of(account_id))
      if (at(pool.wallet_id).currency_id == currency) sum += amount;
    return sum;
  }
  // The balance that events report.
  Int256 total_cash(uint32_t account_id, uint32_t currency) {
    return balance(account_id, currency) + in_perpetuals(account_id, currency);
  }

  // The timer is the caller's.
  void put_supplied(const MarkChanged& row) {
    Listing& l = at(row.mark.instrument_id);
    l.supplied = row;
    l.derive_flags();
    stakes.prices_change(l);
    note_lag(l);
  }
  void drop_supplied(Listing& l) {
    timers.erase({l.supplied.until_ts_ns, TimerKind::MARK_EXPIRY, l.id()});
    put_supplied({0, {l.id()}});
  }

  const FeeSchedule& put_fees(const FeeSchedule& f) {
    const FeeSchedule& kept = fees[{f.instrument_id, f.tier}] = f;
    has_fees_or_guards = true;
    if (Listing* l = listing(f.instrument_id))
      note_fixed_fees(*l);
    else
      for (auto& each : listings) note_fixed_fees(*each);
    return kept;
  }

  RunawayGuard& put_guard(const RunawayCounts& counts) {
    has_fees_or_guards = may_sweep = true;
    return runaway.put(counts);
  }

  void put_record(const StoredRecord& r) {
    records.put(r);
    has_fees_or_guards |= r.namespace_ == kClearingProgress && r.key == kCollectsInterest;
    MemberEntry* broker = r.namespace_ == kCommissions ? member(static_cast<uint32_t>(number_in(r.key))) : nullptr;
    if (broker) note_broker(*broker);
  }
  void note_broker(MemberEntry& m) {
    m.may_charge = has_commissions = has_fees_or_guards = true;
    for (uint32_t id : m.accounts) account(id)->has_owner_checks = true;
  }

  // Puts an account behind a fence, if that is up.
  [[gnu::noinline]] void enclose(uint32_t instrument_id, uint32_t account_id) {
    auto fence = fences.accounts.find(instrument_id);
    if (fence == fences.accounts.end()) return;
    fence->second.insert(account_id);
    fences.of_account[account_id].insert(instrument_id);
    account(account_id)->has_owner_checks = true;
  }

  // Keeps an obligation, unless it is zero.
  void put_obligation(const ObligationChanged& row) {
    const Obligation& o = row.obligation;
    AccountEntry& a = *account(o.account_id);
    uint32_t currency = currency_id(o.currency);
    Dues& dues = a.dues[currency];
    auto at = a.obligations.try_emplace({std::string(row.name), std::string(o.currency)}).first;
    Int256 former = std::exchange(at->second, o.amount);
    dues.receivable += max(o.amount, 0) - max(former, 0);
    dues.payable += max(-o.amount, 0) - max(-former, 0);
    obligation_count = obligation_count + !o.amount.zero() - !former.zero();
    if (!o.amount) a.obligations.erase(at);
    if (!dues.receivable && !dues.payable) a.dues.erase(currency);
    has_cross_margin = a.has_owner_checks = true;
    stakes.revoke(a);
  }

  void put_member(const Member& m) {
    if (m.member_id > members.size()) members.push_back(std::make_unique<MemberEntry>());
    MemberEntry* e = member(m.member_id);
    if (!e) throw Invariant("member ids are gapless");
    e->name = m.name;
    e->row = m;
    e->row.lei = e->lei = m.lei;
    e->row.name = e->name;
    member_ids[e->name] = m.member_id;
    if (records.find(kCommissions, std::to_string(m.member_id))) note_broker(*e);
  }
  void put_account(const Account& a) {
    bool fresh = a.account_id > accounts.size();
    if (fresh) accounts.push_back(std::make_unique<AccountEntry>());
    AccountEntry* e = account(a.account_id);
    MemberEntry* owner = member(a.member_id);
    if (!e || !owner) throw Invariant("account ids are gapless");
    if (fresh) owner->accounts.push_back(a.account_id);
    e->has_owner_checks |= owner->may_charge || a.hedge_mode;
    has_independent |= a.independent != 0;
    e->name = a.name;
    e->row = a;
    e->stated.account_id = a.account_id;
    e->row.name = e->name;
    account_ids[{a.member_id, e->name}] = a.account_id;
  }

  // The extras of an order, which it has from now on.
  Extras& extras_of(Order* o) {
    if (!o->own_extras) o->own_extras = extras_pool.take();
    return *o->own_extras;
  }
  void drop_extras(Order* o) {
    if (o->own_extras) extras_pool.give(o->own_extras);
    o->own_extras = nullptr;
  }
  [[gnu::always_inline]] void rest(Order* o) {
    Listing& l = at(o);
    if (o->in_dark_book())
      add_dark(l, o);
    else if (is_parked(l, o))
      l.book.park(o);
    else
      l.book.add(o);
    if (o->is_whole()) l.whole(o->side).insert({o->price, o->order_id, o});
    keep(o);
  }
  // The same for a plain order that is not AT_THE_CLOSE.
  [[gnu::always_inline]] void rest_plain(Listing& l, Order* o) {
    l.book.put(o, true);
    open(l, owner(o), o);
  }
  void add_dark(Listing& l, Order* o) {
    extras_of(o);
    l.dark.add(o);
  }
  [[gnu::always_inline]] void keep(Order* o) {
    if (o->ord_type != OrdType::LIMIT_ || o->flags) at(o).is_special = true;
    open(o);
    if (o->time_in_force == TimeInForce::GTD_)
      timers.insert({o->extras().expire_ts_ns, TimerKind::GOOD_TILL_DATE, o->order_id});
  }
  // Counts an order that begins to live if it is contingent, and indexes it by what moves it.
  [[gnu::always_inline]] void watch(Order* o) {
    if (o->is_contingent()) [[unlikely]]
      watch_contingent(o);
  }
  [[gnu::noinline]] void watch_contingent(Order* o) {
    ++line(o->account_id, o->instrument_id).contingent;
    if (o->flags & OrderFlag::QUOTE_) quotes.open[{o->account_id, o->instrument_id, o->side}] = o;
    if (o->is_suspended()) at(o).suspended.insert({o->order_id, o});
    if (o->ord_type == OrdType::PEGGED_) {
      Listing& l = at(o);
      l.is_special = true;
      l.pegs.insert({o->order_id, o});
    }
    watch_reducer(o);
  }

  // Indexes a reduce-only order, unless it is an exit that still waits for its entry.
  void watch_reducer(Order* o) {
    if (!(o->flags & OrderFlag::REDUCE_ONLY_) || o->is_suspended()) return;
    reduce_only.insert({o->instrument_id, o->account_id, o->order_id, o});
    line(o->account_id, o->instrument_id).has_reducers = true;
  }
  // Out of its queue or from the waiting stops; it stays indexed as open.
  [[gnu::always_inline]] void withdraw(Order* o) {
    Listing& l = at(o);
    if (o->is_resting && o->in_dark_book()) {
      l.dark.remove(o);
    } else if (o->is_resting) {
      l.book.remove(o);
      if (o->is_whole()) l.whole(o->side).erase({o->price, o->order_id, o});
    } else if (o->is_waiting) {
      l.stops.discard(o);
    }
  }
  void lower(Order* o, int64_t qty) {
    if (o->is_resting && o->in_dark_book())
      at(o).dark.lower(o, qty);
    else if (o->is_resting)
      at(o).book.reduce(o, qty);
    amend_any(o, [=] {
      o->order_qty -= qty;
      o->leaves_qty -= qty;
    });
    o->last_ts_ns = now_ns();
  }
  // Ends an order; returns the quantity that was open.
  [[gnu::always_inline]] int64_t leave(Order* o, int status) {
    if (!o->is_plain()) [[unlikely]]
      return leave_special(o, status);
    Listing& l = at(o);
    AccountEntry& a = owner(o);
    if (o->is_resting) l.book.remove(o, true);
    int64_t open_qty = std::exchange(o->leaves_qty, 0);
    release_plain(l, a, o, open_qty);
    end(l, a, o, status);
    return open_qty;
  }
  [[gnu::noinline]] int64_t leave_special(Order* o, int status) {
    withdraw(o);
    if (o->linked_id()) [[unlikely]]
      unlink(o);
    if (o->is_contingent()) [[unlikely]]
      unwatch(o);
    o->is_waiting = false;
    int64_t open_qty = o->leaves_qty;
    amend(o, [=] { o->leaves_qty = 0; });
    end(at(o), owner(o), o, status);
    if (o->time_in_force == TimeInForce::GTD_)
      timers.erase({o->extras().expire_ts_ns, TimerKind::GOOD_TILL_DATE, o->order_id});
    else if (o->own_extras && !o->has_terms())
      drop_extras(o);
    if (o->own_extras) o->own_extras->shown_qty = 0;
    return open_qty;
  }
  // Changes how much of an order is open, or its price; what its account has reserved for it (R8)
  // follows. Nobody else changes them.
  template <class F>
  [[gnu::always_inline]] void amend(Order* o, F&& change) {
    bool is_linked = o->linked_id();
    if (is_linked) [[unlikely]]
      count_shared(o, 1);
    int64_t qty = o->leaves_qty, price = o->reserved_price();
    change();
    reserve(o, qty, price);
    if (is_linked) [[unlikely]]
      count_shared(o, -1);
  }
  // The same for an order that may be suspended.
  template <class F>
  [[gnu::always_inline]] void amend_any(Order* o, F&& change) {
    if (o->is_suspended()) [[unlikely]]
      return change();
    amend(o, change);
  }

  [[gnu::always_inline]] void fill(Listing& l, Order* o, int64_t price, int64_t qty) {
    if (!o->is_plain()) [[unlikely]]
      return amend(o, [&] { o->fill(price, qty, now_ns()); });
    o->fill(price, qty, now_ns());
    release_plain(l, owner(o), o, qty);
  }
  // Makes a suspended exit an ordinary order that stands nowhere yet.
  void unsuspend(Order* o) {
    at(o).suspended.erase({o->order_id, o});
    o->ord_status = OrdStatus::NEW_;
    reserve(o, 0, 0);
  }
  // Makes two live orders an OCO (R3.3).
  void link(Order* o, Order* other) {
    extras_of(o).linked_id = other->order_id;
    extras_of(other).linked_id = o->order_id;
    count_shared(o, -1);
    note_pair(o);
    // A pair counts as reduce-only only if both are.
    if (reduce_only_accounts.contains(o->account_id)) moved.push_back({o->account_id, o->instrument_id});
  }
  // Indexes the later order of an OCO.
  void note_pair(Order* later) { at(later).pairs.insert({later->order_id, later}); }
  [[gnu::noinline]] void unlink(Order* o) {
    count_shared(o, 1);
    Order* later = o->linked_id() > o->order_id ? orders.find(o->linked_id()) : o;
    at(o).pairs.erase({later->order_id, later});
    orders.find(o->linked_id())->own_extras->linked_id = 0;
    o->own_extras->linked_id = 0;
  }
  // The other order of an OCO if it is on the same side: only one of the two executes.
  Order* twin_of(const Order* o) const {
    Order* other = o->linked_id() ? orders.find(o->linked_id()) : nullptr;
    return other && other->side == o->side ? other : nullptr;
  }
  // Such two reserve the larger quantity and the larger notional: what both have counts once. Takes
  // it out of the sums (-1), or puts it back (1).
  [[gnu::noinline]] void count_shared(Order* o, int sign) {
    Order* twin = twin_of(o);
    if (!twin) return;
    Line& line = line_of(owner(o), o->instrument_id);
    stakes.line_changes(owner(o), line);
    i128 qty = sign * std::min(o->leaves_qty, twin->leaves_qty);
    Int256 value = product(sign * std::min(o->open_value(), twin->open_value()), at(o).scale64);
    (o->is_buy() ? line.buy_qty : line.sell_qty) += qty;
    (o->is_buy() ? line.buy_value : line.sell_value) += value;
  }
  void set_price(Order* o, int64_t price) {
    amend(o, [=] { o->price = price; });
  }
  // Reserves for an order what it has open now, where a quantity at a price was reserved before.
  [[gnu::always_inline]] void reserve(Order* o, int64_t former_qty, int64_t former_price) {
    int64_t qty = o->leaves_qty, price = o->reserved_price();
    i128 more = static_cast<i128>(qty) * price - static_cast<i128>(former_qty) * former_price;
    at(o).forget_idle(o->account_id);
    if (qty != former_qty || more) reserve_more(at(o), owner(o), o, qty - former_qty, product(more, at(o).scale64));
  }
  // The same for a new plain order.
  [[gnu::always_inline]] void reserve_plain(Listing& l, AccountEntry& a, const Order* o) {
    l.forget_idle(o->account_id);
    reserve_more(l, a, o, o->leaves_qty, plain_value(l, o, o->leaves_qty));
  }
  [[gnu::always_inline]] static Int256 plain_value(const Listing& l, const Order* o, int64_t qty) {
    return times(u128{static_cast<uint64_t>(qty)} * static_cast<uint64_t>(o->price), l.scale64);
  }
  // `value` is the signed change of its open notional.
  [[gnu::always_inline]] void reserve_more(Listing& l, AccountEntry& a, const Order* o, int64_t more_qty,
                                           const Int256& value) {
    l.open_qty += static_cast<uint64_t>(more_qty);
    Line& line = line_of(a, o->instrument_id);
    stakes.orders_change(a, l, line, o, more_qty, value);
    if (o->is_buy()) {
      line.buy_orders += (more_qty == o->leaves_qty) - !o->leaves_qty;  // it begins, or ends
      line.buy_qty += more_qty;
      line.buy_value += value;
    } else {
      line.sell_qty += more_qty;
      line.sell_value += value;
    }
  }
  // The same for a plain order that has `qty` less open, which needs no sign and no headroom.
  [[gnu::always_inline]] void release_plain(Listing& l, AccountEntry& a, const Order* o, int64_t qty) {
    l.forget_idle(o->account_id);
    if (!qty) return;
    auto less = static_cast<uint64_t>(qty);
    l.open_qty -= less;
    Line& line = line_of(a, o->instrument_id);
    stakes.orders_shrink(a, line);
    Int256 value = plain_value(l, o, qty);
    if (o->is_buy()) {
      line.buy_orders -= !o->leaves_qty;
      line.buy_qty -= less;
      line.buy_value -= value;
    } else {
      line.sell_qty -= less;
      line.sell_value -= value;
    }
  }

  Line& line(uint32_t account_id, uint32_t instrument_id) { return line_of(*account(account_id), instrument_id); }
  [[gnu::always_inline]] Line& line_of(AccountEntry& a, uint32_t instrument_id) {
    if (Line* found = a.find(instrument_id)) [[likely]]
      return *found;
    return add_line(a, instrument_id);
  }
  [[gnu::noinline]] Line& add_line(AccountEntry& a, uint32_t instrument_id) {
    Line* fresh = line_pool.take();
    fresh->instrument_id = instrument_id;
    a.add(fresh, listings.size());
    holders_[instrument_id].add(&a);
    return *fresh;
  }
  // The accounts that have a line in an instrument, by id.
  const std::vector<AccountEntry*>& holders(uint32_t instrument_id) const { return holders_[instrument_id].by_id(); }
  [[gnu::always_inline]] Line& holding(uint32_t account_id, uint32_t instrument_id) {
    Line& l = line_of(*accounts[account_id - 1], instrument_id);
    l.has_holding = true;
    return l;
  }
  i128 position(uint32_t account_id, uint32_t instrument_id) const {
    Line* l = account(account_id)->find(instrument_id);
    return l ? l->qty : 0;
  }
  // Whether an account has a long and a short in an instrument (R18.13).
  bool is_hedged(uint32_t account_id, uint32_t instrument_id) const {
    return account(account_id)->row.hedge_mode && perpetuals.contracts.contains(instrument_id);
  }
  // The signed quantity of one side of a hedge.
  [[gnu::noinline]] i128 side_qty(uint32_t account_id, uint32_t instrument_id, uint8_t side) const {
    if (account_id >= perpetuals.accounts.size()) return 0;
    auto& positions = perpetuals.accounts[account_id].positions;
    auto found = positions.find(position_key(instrument_id, side));
    return found == positions.end() ? 0 : found->second.qty();
  }
  // The signed position that a reduce-only order of a side works on.
  i128 closed_by(uint32_t account_id, uint32_t instrument_id, int side) const {
    if (!is_hedged(account_id, instrument_id)) [[likely]]
      return position(account_id, instrument_id);
    return side_qty(account_id, instrument_id, position_side_of(side, OrderFlag::REDUCE_ONLY_));
  }
  void move_position(uint32_t account_id, Line& line, i128 qty) {
    if (line.has_reducers) moved.push_back({account_id, line.instrument_id});
    stakes.line_changes(purse(account_id), line);
    line.qty += qty;
  }
  // The same for a trade, which added `cost` to the line's cost.
  [[gnu::always_inline]] void trade_position(uint32_t account_id, Line& line, int64_t qty, const Int256& cost) {
    if (line.has_reducers) moved.push_back({account_id, line.instrument_id});
    line.qty += qty;
    AccountEntry& a = purse(account_id);
    if (a.valued_in == stakes.era()) stakes.traded(a, at(line.instrument_id), line, qty, cost);
  }
  Int256 withdrawal_hold(uint32_t account_id, uint32_t currency) const {
    auto found = withdrawal_holds.find({account_id, currencies[currency]});
    return found == withdrawal_holds.end() ? Int256() : Int256(found->second);
  }
  void store_hold(const WithdrawalHold& hold) {
    Key key(hold.account_id, hold.currency);
    if (hold.amount)
      withdrawal_holds[key] = hold.amount;
    else
      withdrawal_holds.erase(key);
  }
  Int256 balance(uint32_t account_id, uint32_t currency) {
    for (auto& [id, amount] : purse(account_id).cash)
      if (id == currency) return amount;
    return {};
  }
  [[gnu::always_inline]] void add_cash(uint32_t account_id, uint32_t currency, const Int256& amount) {
    if (amount.zero()) return;
    stakes.needs_sweep(purse(account_id));
    auto& cash = purse(account_id).cash;
    for (auto& [id, now] : cash)
      if (id == currency) {
        now += amount;
        return;
      }
    add_currency(cash, currency, amount);
  }

  [[gnu::always_inline]] void open(Order* o) { open(at(o), owner(o), o); }
  [[gnu::always_inline]] void open(Listing& l, AccountEntry& a, Order* o) {
    if (o->is_open) return;
    o->is_open = true;
    ++open_count;
    ++l.open_count;
    ++a.open_count;
    Order* next = std::exchange(a.open_head(o->session_id), o);
    if (next) next->prev_open = o;
    o->next_open = next;
  }
  [[gnu::always_inline]] void shut(Listing& l, AccountEntry& a, Order* o) {
    if (!o->is_open) return;
    o->is_open = false;
    --open_count;
    --l.open_count;
    --a.open_count;
    Order *before = o->prev_open, *after = o->next_open;
    if (after) after->prev_open = before;
    if (before)
      before->next_open = after;
    else
      a.open_head(o->session_id) = after;
    o->prev_open = o->next_open = nullptr;
  }

  // Sorts with the ids at hand: a million orders lie all over the memory.
  static std::vector<Order*> by_id(std::vector<Order*> found) {
    std::vector<std::pair<uint64_t, Order*>> keyed;
    keyed.reserve(found.size());
    for (Order* o : found) keyed.emplace_back(o->order_id, o);
    std::sort(keyed.begin(), keyed.end());
    std::transform(keyed.begin(), keyed.end(), found.begin(), [](auto& each) { return each.second; });
    return found;
  }
  // Open orders entered over a session, by order_id. One that has ended may still be named by a kill
  // switch: then nobody knows whose it was.
  std::vector<Order*> of_session(uint32_t session_id) {
    std::vector<Order*> found;
    auto look = [&](const AccountEntry& a) {
      for (Order* o = a.open_of(session_id); o; o = o->next_open) found.push_back(o);
    };
    if (SessionEntry* s = session(session_id)) {
      for (uint32_t id : member(s->member_id)->accounts) look(*account(id));
    } else {
      for (auto& a : accounts) look(*a);
    }
    return by_id(std::move(found));
  }
  // Whether passing over all orders by id costs less than following the links of so many and sorting them.
  bool is_scan_cheaper(uint64_t count) const { return 8 * count > orders.size(); }
  // The open orders of some instruments that `is_wanted` accepts, by order_id.
  template <class F>
  std::vector<Order*> of_instruments(const std::vector<Listing*>& scope, F&& is_wanted) {
    std::vector<Order*> found;
    uint64_t count = 0;
    for (const Listing* l : scope) count += l->open_count;
    if (!is_scan_cheaper(count)) {
      for (Listing* l : scope)
        l->each_open([&](Order* o) {
          if (is_wanted(o)) found.push_back(o);
        });
      return by_id(std::move(found));
    }
    std::vector<bool> is_in_scope(listings.size() + 1);
    for (const Listing* l : scope) is_in_scope[l->id()] = true;
    orders.each([&](Order* o) {
      if (o->is_open && is_in_scope[o->instrument_id] && is_wanted(o)) found.push_back(o);
    });
    return found;
  }
  std::vector<Order*> of_instruments(const std::vector<Listing*>& scope) {
    return of_instruments(scope, [](const Order*) { return true; });
  }
  // At least as many as there are open orders of a member and an instrument (0 = any).
  uint64_t open_within(uint32_t member_id, uint32_t instrument_id) {
    uint64_t most = open_count;
    if (Listing* l = listing(instrument_id)) most = l->open_count;
    MemberEntry* m = member(member_id);
    if (!m) return most;
    uint64_t of_member = 0;
    for (uint32_t id : m->accounts) of_member += account(id)->open_count;
    return std::min(most, of_member);
  }
  // Open orders that pass every filter (0 = any), by order_id.
  std::vector<Order*> select(uint32_t member_id, uint32_t account_id, uint32_t instrument_id, int side) {
    std::vector<Order*> found;
    auto take = [&](Order* o) {
      if ((!member_id || o->member_id == member_id) && (!account_id || o->account_id == account_id) &&
          (!instrument_id || o->instrument_id == instrument_id) && (!side || o->side == side))
        found.push_back(o);
    };
    Listing* l = instrument_id ? listing(instrument_id) : nullptr;
    if (instrument_id && !l) return found;
    if (account_id && !account(account_id)) return found;
    if (member_id && !member(member_id)) return found;
    uint64_t of_member = 0;
    if (member_id && !account_id)
      for (uint32_t id : member(member_id)->accounts) of_member += account(id)->open_count;
    if (account_id && (!l || account(account_id)->open_count <= l->open_count)) {
      account(account_id)->each_open(take);
    } else if (member_id && !account_id && (!l || of_member <= l->open_count)) {
      for (uint32_t id : member(member_id)->accounts) account(id)->each_open(take);
    } else if (l) {
      l->each_open(take);
    } else {
      for (auto& a : accounts) a->each_open(take);
    }
    return by_id(std::move(found));
  }
  std::vector<Listing*> all_listings() const {
    std::vector<Listing*> all;
    for (auto& l : listings) all.push_back(l.get());
    return all;
  }

  // The record of a used id, kRetiredName for a retired one, or null.
  [[gnu::always_inline]] const Remembered* known_id(const NameKey& name) const {
    return has_former_keys() || ids.contains(name.key) ? record_of(name) : nullptr;
  }
  [[gnu::noinline]] const Remembered* record_of(NameKey name) const {
    if (const Remembered* found = names->find(name)) return found;
    return retired_id(name) ? &kRetiredName : nullptr;
  }
  // Whether retired ids may have keys of rules version 9.
  [[gnu::always_inline]] bool has_former_keys() const { return rules_version < kRules10 || retired.former_keys_before; }
  void expect_former_keys() {
    if (rules_version >= kRules10 && retired.size()) retired.former_keys_before = now_ns() / kSecondNs + 1;
  }
  // The key under which an id is stored from now on.
  [[gnu::always_inline]] uint64_t stored_key(const Remembered* r) const {
    return rules_version >= kRules10 ? r->key : r->name_key().former_key();
  }
  const PackedId* retired_id(const NameKey& name) const {
    const PackedId* found = rules_version >= kRules10 ? retired.find(name.member_id, name.key) : nullptr;
    return found || !has_former_keys() ? found : retired.find(name.member_id, name.former_key());
  }
  void hide_retired(const NameKey& name) {
    bool is_newest = rules_version >= kRules10;
    if (is_newest) retired.hide(name.member_id, name.key);
    if (has_former_keys() && !(is_newest && name.former_key() == name.key))
      retired.hide(name.member_id, name.former_key());
  }
  // Queues an id for retirement, with the finished order that goes by it.
  [[gnu::always_inline]] void queue_id(const Remembered* name, Order* finished = nullptr) {
    if (rules_version >= kRules9) recent.push_back({now_ns(), name, finished});
  }
  // Whether a trade has left the engine and is still young enough for a bust.
  bool is_retired_trade(uint64_t id) const {
    return rules_version >= kRules9 && window.oldest_trade_id <= id && id < trades.first_id();
  }
  void forget_risk_of_the_day() {
    busted_qty.clear();
    paid_minimum.clear();
    uint32_t day = head.trading_day;
    for (auto& a : accounts) {
      for (Line* l : a->lines()) l->opened_qty = 0;
      std::erase_if(a->day_trades, [&](auto& item) { return item.first + 5 <= day; });
    }
  }

 private:
  mutable std::unordered_map<uint32_t, Holders> holders_;  // by instrument

  [[gnu::always_inline]] void end(Listing& l, AccountEntry& a, Order* o, int status) {
    o->ord_status = static_cast<uint8_t>(status);
    o->last_ts_ns = now_ns();
    shut(l, a, o);
    brackets.note(o);
    queue_id(o->name, o);
  }
  void note_fixed_fees(Listing& l) {
    l.most_per_unit = l.most_per_order = 0;
    for (uint32_t id : {0u, l.id()})
      for (auto at = fees.lower_bound({id, 0}); at != fees.end() && at->first.first == id; ++at) {
        l.most_per_unit = std::max(l.most_per_unit, worst_per_unit(at->second));
        l.most_per_order = std::max(l.most_per_order, at->second.per_order);
      }
    l.derive_flags();
  }

  [[gnu::noinline]] static void add_currency(std::vector<std::pair<uint32_t, Int256>>& cash, uint32_t currency,
                                             const Int256& amount) {
    cash.push_back({currency, amount});
  }
  [[gnu::noinline]] void unwatch(Order* o) {
    Line& mine = line(o->account_id, o->instrument_id);
    --mine.contingent;
    if (o->flags & OrderFlag::QUOTE_) quotes.open.erase({o->account_id, o->instrument_id, o->side});
    if (o->is_suspended()) unsuspend(o);
    if (o->ord_type == OrdType::PEGGED_) at(o).pegs.erase({o->order_id, o});
    if (!(o->flags & OrderFlag::REDUCE_ONLY_)) return;
    reduce_only.erase({o->instrument_id, o->account_id, o->order_id, o});
    auto other = reduce_only.lower_bound({o->instrument_id, o->account_id, 0, nullptr});
    mine.has_reducers = other != reduce_only.end() && other->is_of(o->account_id, o->instrument_id);
  }
};

}  // namespace lockstep
