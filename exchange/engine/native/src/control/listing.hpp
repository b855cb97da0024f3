// An instrument with everything of it that moves.
#pragma once

#include <bit>

#include "book/order_book.hpp"
#include "dark/dark_book.hpp"
#include "book/late_trades.hpp"
#include "control/session_state.hpp"
#include "book/stop_index.hpp"
#include "risk/account_value/headroom.hpp"
#include "perpetuals/books.hpp"

namespace lockstep {

struct Stake;  // valuation_cache.hpp

// Prices no further than `bp` basis points from a reference; 0 of either = all prices.
struct Band {
  int64_t reference = 0;
  uint32_t bp = 0;

  bool holds(i128 price) const {
    if (!bp || !reference) return true;
    i128 apart = price > reference ? price - reference : reference - price;
    return apart * 10'000 <= static_cast<i128>(reference) * bp;
  }
  // The last price inside, up or down.
  int64_t end(int side) const {
    i128 width = static_cast<i128>(reference) * bp / 10'000;
    if (side == Side::BUY_) return static_cast<int64_t>(std::min<i128>(reference + width, kPriceMax));
    return static_cast<int64_t>(std::max<i128>(reference - width, 1));
  }
  // The price itself if it is allowed, else the last tick inside; there may be none.
  int64_t nearest(int64_t price, int64_t tick) const {
    if (holds(price)) return price;
    i128 low = (static_cast<i128>(end(Side::SELL_)) + tick - 1) / tick * tick;
    return price > reference ? end(Side::BUY_) / tick * tick : static_cast<int64_t>(low);
  }
};

// The prices from one to another.
struct PriceRange {
  int64_t low = 0, high = 0;
  bool holds(int64_t price) const { return low <= price && price <= high; }
  bool operator==(const PriceRange&) const = default;
};
inline int64_t valid_price(i128 price) { return static_cast<int64_t>(std::clamp<i128>(price, 1, kPriceMax)); }

constexpr uint64_t power_of_ten(int exponent) {
  uint64_t power = 1;
  while (exponent-- > 0) power *= 10;
  return power;
}

inline uint64_t minor_unit_of(const std::string& currency) {
  for (int decimals = 0; std::string_view codes : kCurrenciesByDecimals) {
    if (codes.find(" " + currency + " ") != codes.npos) return power_of_ten(18 - decimals);
    ++decimals;
  }
  return 0;
}

// Tests for multiples of a positive number without dividing, which takes some processors 90 cycles.
class Step {
 public:
  Step() = default;
  explicit Step(int64_t size) {
    auto step = static_cast<uint64_t>(std::max<int64_t>(size, 1));
    twos_ = std::countr_zero(step);
    most_ = UINT64_MAX / step;
    uint64_t odd = inverse_ = step >> twos_;
    for (int n = 0; n < 5; ++n) inverse_ *= 2 - odd * inverse_;  // each doubles the correct bits
  }
  // Of a number that is not negative.
  bool divides(int64_t n) const { return std::rotr(static_cast<uint64_t>(n) * inverse_, twos_) <= most_; }

 private:
  uint64_t inverse_ = 1, most_ = UINT64_MAX;  // of the odd part, modulo 2^64; the largest quotient
  int twos_ = 0;
};

inline int64_t tick_at(const Instrument& i, i128 price) {
  for (auto band = i.tick_table.rbegin(); band != i.tick_table.rend(); ++band)
    if (price >= band->from_price) return band->tick_size;
  return i.tick_size;
}

// A computed price, rounded to the tick table if there is one: a buy down, a sell up.
inline i128 on_tick_table(const Instrument& i, i128 price, int side) {
  if (i.tick_table.empty()) return price;
  i128 tick = tick_at(i, price);
  return (side == Side::BUY_ ? floor_div(price, tick) : ceil_div(price, tick)) * tick;
}

// An order in a set that is sorted by age.
struct AgedOrder {
  uint64_t order_id;
  Order* order;
  auto operator<=>(const AgedOrder&) const = default;
};

// A reduce-only order, among those of its account in its instrument.
struct Reducer {
  uint32_t instrument_id, account_id;
  uint64_t order_id;
  Order* order;
  auto operator<=>(const Reducer&) const = default;
  bool is_of(uint32_t account, uint32_t instrument) const {
    return account_id == account && instrument_id == instrument;
  }
};

inline OptionState plain_option_state(uint32_t instrument_id) { return {instrument_id, 0, 1, 1}; }
inline constexpr SessionStep kRegularSession{0, 0, 100, 0};
inline TradingHours regular_hours(uint32_t instrument_id) { return {instrument_id, 0, kRegularSession, {}}; }
inline MatchingState no_matching_state(uint32_t instrument_id) { return {{instrument_id}, {instrument_id}}; }

// A price, moved no further from the guard price than it may be.
inline int64_t held_by(const ValuationChanged& v, int64_t price) {
  return v.price ? std::max(v.low, std::min(price ? price : v.price, v.high)) : price;
}

// Orders in a call, and what they cannot execute (R6.2).
using Idle = std::vector<std::pair<Order*, int64_t>>;

struct Listing;
inline int64_t modelled_mark(const Listing&);  // marks.hpp

// A further share that an option delivers, in base units per base unit of the option (R14.5).
struct Extra {
  Listing* share;
  int64_t qty;
  bool operator==(const Extra&) const = default;
};

// An instrument with what moves.
struct Listing {
  uint8_t phase = Phase::CLOSED_;
  bool is_special = false;  // has, or had, orders that what others do may set in motion
  bool has_idle = false;  // `idle_reducers` knows any
  bool is_mark_kept = false;  // `Stakes` wants to hear that `kept_mark` may be out of date
  uint32_t currency_id = 0;
  uint64_t scale64 = 0;
  uint32_t open_count = 0;
  uint16_t scale_flag = 0;  // PRICE_SCALED if its orders need that flag
  bool is_pair = false;  // it has a base asset
  bool has_entry_rules = false;  // entry_rules.hpp checks even its plain orders
  uint64_t open_qty = 0;  // of all orders that are not suspended
  int64_t last_price = 0, last_qty = 0;
  Corridor corridor;  // of the marks for which headroom holds
  bool is_corridor_kept = false;  // the mark is known to be inside
  bool is_modelled = false;  // its mark is an option's, a perpetual's or supplied (marks.hpp)
  bool has_own_margin = false;  // its margin is anything but the account's rates on its value
  bool is_grouped = false;  // it has its own margin, or options
  bool has_fixed_fees = false;  // for some tier
  bool has_matching_rules = false;  // or once had, or had an extended session
  bool is_bounded = true;  // headroom can cover a stake in it
  bool has_plain_bounds = true;  // and needs no look at its terms for that
  bool is_guarded = false;  // it has a guard price, or takes its first price as one
  bool has_price_checks = false;  // it is guarded or a perpetual
  bool is_anchored = false;  // collars start from its valuation price
  bool is_watched = false;  // it is guarded, or has a `confirmed_range`
  bool may_lag = false;  // it is in `State::lagging`
  uint32_t static_band_bp = 0;  // that of the instrument, unless an IPO has lifted it
  int64_t safe_buy = 0, safe_sale = 0;  // limits up to these pass orders/protection.hpp
  Perpetual* perpetual = nullptr;
  int64_t adv_qty = 0;  // cached from `State::adv_qty`
  uint64_t adv_in = 0;  // in this era of `Stakes`
  Step tick, lot;
  Instrument instrument;
  Book book;
  Notes<int64_t> prints;  // trades that the stops have not seen
  int64_t kept_mark = 0;  // `valuation_price`, as `marked` were valued at it
  uint64_t marked_in = 0;  // the era of `Stakes` in which that holds
  std::vector<Stake*> marked;
  uint64_t corridor_in = 0;  // the era in which `corridor` and `watchers` hold
  std::vector<Stake*> watchers;  // whose owners rely on the corridor
  SessionState session;
  Int256 scale;  // cash units per price unit and base unit
  int64_t peg_bid = 0, peg_ask = 0;
  Sorted<AgedOrder> pegs;
  Sorted<AgedOrder> pairs;  // the later order of each live OCO
  Sorted<PricedOrder> whole_bids, whole_asks;
  StopIndex stops;
  DarkBook dark;
  Sorted<AgedOrder> suspended;
  uint32_t base_id = 0;  // of a pair's base asset, among the currencies
  uint64_t base_scale = 0;  // its cash units per base unit
  std::string symbol, currency, mic, base_asset, isin;
  std::string_view currency_name;  // in `State::currencies`, so it outlasts a change of currency
  // By account, what its reduce-only orders cannot execute in this call. It stands for as long as
  // nothing of the account changes: others do not pay for the many orders that it may have.
  std::map<uint32_t, Idle> idle_reducers;
  // R16. Options are linked from rules version 10 on. Whoever changes these calls `derive_flags`.
  Listing* underlying = nullptr;
  std::map<uint32_t, Listing*> options;
  MarginTerms margin;
  MarkChanged supplied;
  OptionState option_state;
  MatchingState matching;
  PriceGuard guard;
  PriceDiscovery discovery;
  TradingHours hours;
  std::deque<BandSample> samples;  // the trades in the window of its band's reference, oldest first
  std::vector<Listing*> followers;  // options whose `kept_mark` rests on this one's
  Listing* follows = nullptr;  // among whose followers it is
  std::vector<Listing*> bounded;  // options whose corridor rests on this one's
  int64_t most_per_unit = 0, most_per_order = 0;  // the highest fixed fees of any tier
  uint64_t minor_unit = 0;  // of its currency, in cash units; 0 = it has none
  std::vector<Extra> extras;
  std::vector<Listing*> extra_of;  // the reverse; these are among `options` too
  uint32_t extras_kind = 0;  // equal for options with equal `extras`

  Listing(uint32_t id, Levels& levels, Notes<uint32_t>& dirty, std::set<uint32_t>& dark_touched)
      : book(id, levels, dirty), dark(id, dark_touched) {
    session.rules = default_rules(id);
    margin.instrument_id = supplied.mark.instrument_id = guard.valuation.instrument_id = id;
    option_state = plain_option_state(id);
    matching = no_matching_state(id);
    discovery.instrument_id = id;
    hours = regular_hours(id);
  }
  uint32_t id() const { return instrument.instrument_id; }
  void set(const Instrument& i) {
    forget_idle();
    std::string s(i.symbol), c(i.currency), m(i.mic), base(i.base_asset), number(i.isin);
    instrument = i;
    symbol = s;
    currency = c;
    mic = m;
    instrument.symbol = symbol;
    instrument.currency = currency;
    instrument.mic = mic;
    instrument.base_asset = base_asset = base;
    instrument.isin = isin = number;
    tick = Step(i.tick_size);
    lot = Step(i.lot_size);
    is_pair = !base.empty();
    base_scale = power_of_ten(18 - i.qty_decimals);
    scale_flag = i.price_decimals != 9 || i.price_offset ? OrderFlag::PRICE_SCALED_ : 0;
    has_entry_rules = !i.tick_table.empty() || i.min_order_notional || i.short_sale_rule || i.max_order_qty > kQtyMax;
    uint64_t cash = static_cast<uint64_t>(i.contract_multiplier) * power_of_ten(18 - i.price_decimals - i.qty_decimals);
    scale64 = cash;
    scale = Int256(cash);
    minor_unit = minor_unit_of(currency);
    derive_flags();
  }

  // R14.4: the most that a coupon bond can have accrued: a period with months of 31 days, under ACT/360.
  [[gnu::noinline]] Int256 worst_interest(i128 qty) const {
    const BondTerms& b = instrument.bond;
    i128 yearly = i128{b.face_value} * b.coupon_ppm * static_cast<i128>(power_of_ten(12u - instrument.qty_decimals));
    return Int256(qty) * Int256(ceil_div(yearly * 31, 30 * b.coupons_per_year));
  }

  [[gnu::noinline]] void derive_flags() {
    is_special |= underlying != nullptr;
    is_modelled = underlying || perpetual || supplied.mark.mark_price;
    has_own_margin = underlying || (has_margin_terms() && !is_pair);
    is_grouped = has_own_margin || !options.empty();
    has_fixed_fees = most_per_unit || most_per_order;
    is_bounded = underlying ? extras.empty() : !(has_own_margin && (is_future() || margin.initial_amount));
    has_plain_bounds = !has_fixed_fees && !is_pair && !instrument.option.underlying_id && !has_own_margin &&
                       !instrument.bond.coupon_ppm;
    const ValuationChanged& v = guard.valuation;
    int64_t given = supplied.mark.mark_price, low = given ? given : v.low, high = given ? given : v.high;
    is_guarded = v.price || v.protection_bp;
    is_watched = is_guarded || (given && !perpetual);
    static_band_bp = discovery.is_unbanded ? 0 : instrument.static_band_bp;
    has_matching_rules |= hours.extended_from != 0;
    has_price_checks = is_guarded || perpetual;
    is_anchored = !underlying && (perpetual || v.price || (given && guard.supplied_ns));
    bool is_known = is_guarded && low && !v.is_stale && !underlying;
    safe_buy = is_known ? low + std::min(protection_width(low), kPriceMax - low) : 0;
    safe_sale = is_known ? std::max<int64_t>(high - protection_width(low), 1) : INT64_MAX;
  }
  [[gnu::always_inline]] bool needs_price_checks(int side, int64_t price) const {
    return has_price_checks && (side == Side::BUY_ ? !price || price > safe_buy : price < safe_sale);
  }
  bool may_meet_far_order(int side) const {
    return side == Side::BUY_ ? book.asks.is_reached(safe_sale) : book.bids.is_reached(safe_buy);
  }
  // R19.1: the protection width around a price. Options move further, and cheap ones most.
  int64_t protection_width(int64_t price) const {
    i128 bp = guard.valuation.protection_bp ? guard.valuation.protection_bp : kProtectionBp;
    i128 base = underlying ? i128{5} * price + strike() / 10 : price;
    return static_cast<int64_t>(
        std::min<i128>(std::max(base * bp / 10'000, i128{2} * tick_at(instrument, price)), kPriceMax));
  }
  // R19.7: the prices that agree with the valuation price; (0, 0) if every trade sets that.
  PriceRange confirmed_range() const {
    if (guard.valuation.price || perpetual) return {guard.valuation.low, guard.valuation.high};
    int64_t given = supplied.mark.mark_price, spread = given / 100;
    return {given - spread, std::min(given + spread, kPriceMax)};
  }
  bool has_margin_terms() const { return margin != MarginTerms{id()}; }
  bool is_call_option() const { return instrument.option.option_type == OptionType::CALL_; }
  bool is_put_option() const { return underlying && !is_call_option(); }
  // Whether an option's underlying, or a further share that it delivers, meets a condition.
  template <class F>
  bool delivers_any(F&& f) const {
    return underlying &&
           (f(*underlying) || std::ranges::any_of(extras, [&](const Extra& one) { return f(*one.share); }));
  }
  bool delivers_stale() const {
    return delivers_any([](const Listing& one) { return one.guard.valuation.is_stale != 0; });
  }
  bool delivers_halted() const {
    return delivers_any([](const Listing& one) { return one.halts_options(); });
  }
  int64_t strike() const { return instrument.option.strike_price; }
  [[gnu::always_inline]] void forget_idle(uint32_t account_id) {
    if (has_idle) [[unlikely]]
      idle_reducers.erase(account_id);
  }
  void forget_idle() {
    idle_reducers.clear();
    has_idle = false;
  }
  // All open orders, in no order; not the one that is trading now.
  template <class F>
  void each_open(F&& f) const {
    auto queue = [&](const Queue& q) {
      for (Order* o = q.head; o; o = o->next) f(o);
    };
    for (const BookSide* side : {&book.bids, &book.asks}) {
      queue(side->market);
      for (auto& rung : side->rungs) {
        queue(rung.level->queue);
        queue(rung.level->dark);
      }
    }
    queue(book.parked);
    queue(dark.bids.orders);
    queue(dark.offers.orders);
    stops.each(f);
    for (auto [id, o] : suspended) f(o);
    for (auto [id, o] : pegs)
      if (o->is_open && !o->is_resting) f(o);
  }
  Sorted<PricedOrder>& whole(int side) { return side == Side::BUY_ ? whole_bids : whole_asks; }
  void record_print(int64_t price, int64_t qty) {
    last_price = price;
    last_qty = qty;
    prints.push_back(price);
  }
  // The last price of today, else the reference price; 0 = there is none.
  int64_t last_or_reference_price() const {
    int64_t reference = instrument.reference_price;
    return session.has_traded || !reference ? last_price : reference;
  }
  // The price from which an account's collar is measured (R8.7).
  int64_t collar_reference() const { return is_anchored ? valued_anchor() : last_or_reference_price(); }
  [[gnu::noinline, gnu::pure]] int64_t valued_anchor() const {
    int64_t price = valuation_price();
    return price ? price : last_or_reference_price();
  }
  // The price at which positions are valued (R19.1); 0 = there is none.
  int64_t valuation_price() const {
    if (is_modelled) [[unlikely]]
      return modelled_mark(*this);
    int64_t own = within_quotes();
    return is_guarded ? held_by(guard.valuation, own) : own;
  }
  // The mark, held within the displayed bid and ask. Quotes move it towards what was paid only: the
  // reference price and the average of late trades.
  int64_t within_quotes() const {
    int64_t found = last_or_reference_price();
    const int64_t bid = book.shown().bid, ask = book.shown().ask;
    bool is_market = phase == Phase::CONTINUOUS_ && bid && bid < ask;
    if (!found || !is_market || (bid <= found && found <= ask)) return found;
    int64_t reference = instrument.reference_price, average = average_price(session.late, 1);
    auto [low, high] = std::minmax({found, reference ? reference : found, average ? average : found});
    return found < bid ? std::min(bid, high) : std::max(ask, low);
  }

  bool is_future() const { return instrument.asset_class == AssetClass::FUTURE_; }
  // Retired, or moved to another shard.
  bool is_retired() const { return instrument.status != InstrumentStatus::ACTIVE_; }
  bool is_moved() const { return instrument.status == InstrumentStatus::MOVED_; }
  int why_gone() const { return is_moved() ? RejectReason::SYMBOL_MOVED_ : RejectReason::INSTRUMENT_RETIRED_; }
  bool is_expired(uint64_t now_ns) const { return instrument.expiry_ts_ns && instrument.expiry_ts_ns <= now_ns; }
  // The largest well-formed quantity.
  int64_t qty_ceiling() const { return std::max(instrument.max_order_qty, kQtyMax); }
  // What fees are charged on: the displayed price counts, without its sign.
  Int256 traded_value(int64_t price, int64_t qty) const {
    return product(i128{std::abs(price - instrument.price_offset)} * qty, scale64);
  }
  // Fees per unit and per order count in 1e-9 of the currency.
  Int256 fixed_fee(int64_t per_unit, i128 qty, i128 for_orders) const {
    return product(per_unit, power_of_ten(9 - instrument.qty_decimals)) * Int256(qty) +
           product(for_orders, power_of_ten(9));
  }
  // R7.6: a limit (0 = none), moved so that it does not reach beyond the limit up-limit down band.
  template <class Price>
  Price within_band(int side, Price price) const {
    const PriceBandChanged& b = matching.band;
    if (!b.high) return price;
    return side == Side::BUY_ ? std::min<Price>(price ? price : b.high, b.high) : std::max<Price>(price, b.low);
  }
  bool has_limit_band() const { return matching.rules.limit_band_bp || matching.band.high; }
  TopOrder& top(int side) { return side == Side::BUY_ ? matching.top_bid : matching.top_ask; }
  // R7.7: whether its options must not trade.
  bool halts_options() const {
    bool is_paused = phase == Phase::HALTED_ || phase == Phase::VOLATILITY_AUCTION_;
    return !is_retired() && (is_paused || session.holds || session.is_barred);
  }
  // Whether an extended session is planned to begin no later than a time.
  bool is_extended_by(uint64_t ts_ns) const {
    return std::ranges::any_of(hours.planned,
                               [=](const SessionStep& one) { return one.is_extended && one.ts_ns <= ts_ns; });
  }
  // R7.1.
  Band band() const { return {instrument.reference_price, static_band_bp}; }
};

// Whether the closing call runs, or a halt interrupts it.
inline bool is_in_closing_call(const Listing& l) {
  return l.phase == Phase::CLOSING_AUCTION_ || l.session.halted_from == Phase::CLOSING_AUCTION_;
}
// R2: whether an extended session runs in which a NewOrder or Order neither trades nor triggers.
template <class AnyOrder>
bool awaits_regular_hours(const Listing& l, const AnyOrder& o, const OrderTerms& t) {
  if (!l.hours.extended_from || o.time_in_force == TimeInForce::AT_THE_CLOSE_) return false;
  bool opts_in = t.more_flags & OrderFlag::EXTENDED_HOURS_ || o.flags & OrderFlag::QUOTE_;
  return !opts_in || o.time_in_force == TimeInForce::AT_THE_OPENING_;
}
[[gnu::always_inline]] inline bool awaits_regular_hours(const Listing& l, const Order* o) {
  return l.hours.extended_from && awaits_regular_hours(l, *o, o->terms());
}
// Whether a lit order waits beside the book for the closing call or the regular session.
[[gnu::always_inline]] inline bool is_parked(const Listing& l, const Order* o) {
  if (o->time_in_force == TimeInForce::AT_THE_CLOSE_) return !is_in_closing_call(l);
  return awaits_regular_hours(l, o) && o->ord_type != OrdType::PEGGED_;
}

}  // namespace lockstep
