// R16.7: exercises an option if the holder can afford it, and assigns its writers pro rata.
#pragma once

#include "accounts/payment_in_shares.hpp"
#include "accounts/transfer.hpp"
#include "accounts/uncleared.hpp"
#include "control/instrument_changes.hpp"
#include "control/record_store.hpp"
#include "risk/order_checks/rejection_details.hpp"

namespace lockstep {

inline constexpr uint64_t kLastDayNs = 24 * 3'600 * 1'000'000'000ull;

// What one base unit brings its holder: `size` of the underlying at `strike`, or `payoff`.
// Further shares come with the underlying, at no cost of their own.
struct Proceeds {
  const Listing *option, *underlying;
  i128 size;
  int64_t strike, payoff;

  // Exercising (positive) or being assigned `qty`.
  std::vector<Purchase> purchases(int64_t qty) const {
    std::vector<Purchase> found{{option, -qty, payoff}};
    if (!size) return found;
    found.push_back({underlying, qty * size, strike});
    for (const Extra& one : option->extras) found.push_back({one.share, i128{size > 0 ? qty : -qty} * one.qty, 0});
    return found;
  }
  // The shares among them.
  std::vector<Purchase> bought(int64_t qty) const {
    std::vector<Purchase> found = purchases(qty);
    found.erase(found.begin());
    return found;
  }
  // The cash that comes with it.
  Int256 amount(int64_t qty) const {
    Int256 sum;
    for (auto [l, bought, price] : purchases(qty))
      if (!l->is_future()) sum -= at_mark(bought, price, *l);
    return sum;
  }
};

// They are in cash where the underlying cannot be delivered; none if that has no price.
inline std::optional<Proceeds> proceeds_of(const State& s, const ExerciseOption& c) {
  const Listing &option = s.at(c.instrument_id), &l = *option.underlying;
  auto size = static_cast<i128>(underlying_weight(option) / underlying_weight(l));
  Int256 strike = strike_in_underlying(option, l) + l.instrument.price_offset;
  bool is_live =
      !option.delivers_any([&](const Listing& one) { return one.is_retired() || one.is_expired(s.now_ns()); });
  bool is_whole = underlying_weight(option) % underlying_weight(l) == 0;
  if (is_live && l.currency_id == option.currency_id && strike && strike <= kPriceMax && is_whole && !c.cash_settled)
    return Proceeds{&option, &l, option.is_call_option() ? size : -size, static_cast<int64_t>(strike.w[0]), 0};
  int64_t spot = spot_of(option);
  if (spot == kNoSpot) return {};
  return Proceeds{&option, &l, 0, 0, static_cast<int64_t>(intrinsic_value(option, spot))};
}

inline Int256 unoffered(State& s, uint32_t account_id, const Listing& l) {
  const Line& line = s.line(account_id, l.id());
  if (!l.is_pair) return line.qty - line.sell_qty;
  AccountValuation w = value_account(s, account_id, l.base_id);
  return min(floor_div(w.cash - w.reserved() - w.owed, l.base_scale), kPositionMax);
}

// Whether a cash account can pay for the underlying, or deliver it.
inline Verdict judge_delivery(State& s, const AccountLimits& limits, const Proceeds& p, int64_t qty) {
  uint32_t account_id = limits.account_id;
  const Listing& l = *p.underlying;
  if (l.is_future()) return refuse(R::ACCOUNT_TYPE_NOT_ALLOWED_, l.symbol);
  if (p.size > 0) {
    AccountValuation w = value_account(s, account_id, l.currency_id);
    Int256 cost = -p.amount(qty), free = max(w.cash - w.reserved() - w.owed, 0);
    if (cost <= free) return permit();
    return refuse(R::INSUFFICIENT_CASH_, cash_shortfall(s, limits, "the exercise", cost, free, l.currency_id));
  }
  for (const Purchase& one : p.bought(qty))
    if (Int256 needed(-one.qty), free = unoffered(s, account_id, *one.listing); needed > free)
      return refuse(R::INSUFFICIENT_POSITION_, qty_shortfall("the exercise", *one.listing, needed, free));
  AssumeTrades exercised(s, account_id, p.purchases(qty));
  bool lacks =
      p.option->delivers_any([&](const Listing& one) { return !missing_call_cover(s, account_id, one).zero(); });
  return lacks ? refuse(R::INSUFFICIENT_POSITION_, cover_shortfall(s, account_id, *p.option)) : permit();
}

inline Verdict judge_limits(State& s, const AccountLimits& limits, const Listing& l, i128 bought) {
  uint32_t account_id = limits.account_id;
  i128 held = held_qty(s, account_id, l);
  if (std::string detail = reduce_only_breach(s, account_id, l, bought); !detail.empty())
    return refuse(R::ACCOUNT_REDUCE_ONLY_, detail);
  if (std::string detail = family_position_breach(s, account_id, l, bought); !detail.empty())
    return refuse(R::POSITION_LIMIT_EXCEEDED_, detail);
  u128 most = std::max(magnitude(position_limit(*s.account(account_id), l)), magnitude(held));
  return limits.max_position && magnitude(held + bought) > most ? refuse(R::POSITION_LIMIT_EXCEEDED_, l.symbol)
                                                                : permit();
}

inline Verdict judge_funds(State& s, const AccountLimits& limits, const Proceeds& p, int64_t qty) {
  uint32_t account_id = limits.account_id, root = root_currency(s, p.option->currency_id);
  for (const Purchase& one : p.size ? p.bought(qty) : std::vector<Purchase>{{p.underlying, 0, 0}})
    if (Verdict v = judge_limits(s, limits, *one.listing, one.qty); v.reason) return v;
  if (limits.account_type == AccountType::CASH_ && p.size)
    if (Verdict v = judge_delivery(s, limits, p, qty); v.reason) return v;
  CollateralValuation now = value_collateral(s, account_id, root), then;
  PriceLagCharge lag_now = price_lag_charge(s, limits, root), lag;
  Int256 spare_now = now.spare(limits) - lag_now.margin;
  {
    AssumeTrades exercised(s, account_id, p.purchases(qty));
    then = value_collateral(s, account_id, root);
    lag = price_lag_charge(s, limits, root);
  }
  auto [others, limit] = family_credit(s, account_id, *p.option);
  Int256 used = credit_used(then) + lag.credit, used_now = credit_used(now) + lag_now.credit;
  if (used > used_now &&
      ((limits.credit_limit && used > Int256(limits.credit_limit)) || (limit && used + others > limit)))
    return refuse(R::CREDIT_LIMIT_EXCEEDED_, credit_shortfall(s, limits, *p.option, "after it", used));
  if (limits.account_type == AccountType::MARGIN_ && then.spare(limits) - lag.margin < min(spare_now, 0))
    return refuse(R::INSUFFICIENT_MARGIN_,
                  cash_shortfall(s, limits, "initial margin after it", then.initial(limits) + then.fees + lag.margin,
                                 then.equity, root));
  return permit();
}

[[gnu::cold]] inline Verdict judge(State& s, const ExerciseOption& c) {
  const Listing* option = s.listing(c.instrument_id);
  if (c.reason.empty()) return refuse(R::REASON_REQUIRED_);
  if (!s.account(c.account_id)) return refuse(R::UNKNOWN_ACCOUNT_);
  if (!option) return refuse(R::UNKNOWN_SYMBOL_);
  if (option->is_retired()) return refuse(option->why_gone(), option->symbol);
  if (!option->underlying) return refuse(R::NOT_EXERCISABLE_, "it is not an option with an underlying");
  if (c.qty < 1 || c.qty > kPositionMax) return refuse(R::INVALID_FIELD_, "qty");
  const Instrument& i = option->instrument;
  if (i.option.style == ExerciseStyle::EUROPEAN_ && later(s.now_ns(), kLastDayNs) < i.expiry_ts_ns)
    return refuse(R::NOT_EXERCISABLE_, "it is European; exercise it on its last day");
  if (is_frozen(s, c.account_id)) return refuse(R::INSUFFICIENT_POSITION_, kFrozenDetail);
  if (Int256 free = unoffered(s, c.account_id, *option); free < c.qty)
    return refuse(R::INSUFFICIENT_POSITION_, qty_shortfall("the exercise", *option, c.qty, free));
  std::optional<Proceeds> p = proceeds_of(s, c);
  if (!p) return refuse(R::NOT_EXERCISABLE_, "its underlying has no price");
  if (!p->size && option->delivers_stale())
    return refuse(R::STALE_PRICE_, "its underlying's price is stale; exercise it later");
  if (abs(Int256(p->size) * Int256(c.qty)) > kPositionMax) return refuse(R::INVALID_FIELD_, "qty");
  for (const Extra& one : option->extras)
    if (p->size && i128{one.qty} * c.qty > kPositionMax) return refuse(R::INVALID_FIELD_, "qty");
  const AccountLimits* limits = limits_of(s, c.account_id);
  Verdict v = limits ? judge_funds(s, *limits, *p, c.qty) : permit();
  return v.reason ? v : permit(c.account_id);
}

// By account. Remainders go to the largest fractions. Deposited contracts have no writer.
inline std::map<uint32_t, int64_t> assignments(const State& s, uint32_t instrument_id, i128 qty) {
  std::map<uint32_t, int64_t> parts;
  i128 total = 0;
  for (AccountEntry* a : s.holders(instrument_id))
    if (const Line* line = a->find(instrument_id); line && line->qty < 0)
      total += parts[a->row.account_id] = within_position_max(-line->qty);
  i128 left = qty = std::min(qty, total);
  std::set<std::pair<i128, uint32_t>> by_fraction;
  for (auto& [account_id, part] : parts) {
    by_fraction.insert({-(qty * part % total), account_id});
    left -= part = static_cast<int64_t>(qty * part / total);
  }
  for (auto at = by_fraction.begin(); left--; ++at) ++parts[at->second];
  std::erase_if(parts, [](auto& each) { return !each.second; });
  return parts;
}

[[gnu::cold]] inline void effect(State& s, Emitter& out, const ExerciseOption& c) {
  const Proceeds p = *proceeds_of(s, c);
  note_change(s, out, c.instrument_id);
  Why why{c.operator_, c.reason};
  auto book_legs = [&](uint32_t account_id, const std::vector<Purchase>& purchases, const Int256& amount) {
    for (const Purchase& each : purchases)
      if (const Listing& l = *each.listing; l.is_pair)
        book_cash(s, out, account_id, l.base_id, product(each.qty, l.base_scale), why);
      else
        book_position(s, out, account_id, each, why);
    if (amount) book_cash(s, out, account_id, p.option->currency_id, amount, why);
  };
  auto book = [&](uint32_t account_id, int64_t qty) {
    Int256 amount = p.amount(qty);
    out.emit(OptionExercised{account_id, c.instrument_id, qty, p.payoff, static_cast<int64_t>(qty * p.size), p.strike,
                             amount});
    book_legs(account_id, p.purchases(qty), amount);
  };
  std::map<uint32_t, int64_t> assigned = assignments(s, c.instrument_id, c.qty);
  book(c.account_id, c.qty);
  std::set<uint32_t> debited;
  for (auto [account_id, part] : assigned) {
    book(account_id, -part);
    debited.insert(account_id);
  }
  for (auto [writer_id, part] : assigned) {
    if (!p.payoff) break;
    Int256 unfunded = p.amount(part);
    for (const Listing* l : delivered_by(*p.option)) {
      std::optional<Sale> sale = sale_after(s, *p.option, *l, {c.account_id, writer_id, part, unfunded});
      if (!sale) continue;
      debited.insert(c.account_id);
      unfunded -= sale->amount;
      for (auto [account_id, sign] : {std::pair(c.account_id, 1), std::pair(writer_id, -1)}) {
        std::vector<Purchase> shares;
        if (sale->qty) shares.push_back({l, sign * sale->qty, sale->price});
        book_legs(account_id, shares, sign > 0 ? -sale->amount : sale->amount);
      }
    }
  }
  if (p.size && holds_unsettled(s, kRules12)) {
    std::set<uint32_t> parties = debited;
    parties.insert(c.account_id);
    for (uint32_t account_id : parties)
      store_record(s, out, {kAnyVersion, kClearingProgress, exercise_key(account_id), "1", c.request_id, c.operator_});
  }
  s.exercised[{c.account_id, c.instrument_id}] = s.head.last_trade_id;
  cancel_unfunded(s, out, debited);
  schedule_sweep(s);
}

}  // namespace lockstep
