// R3.8: a quote replaces the previous one, and market-maker protection pulls them all.
#pragma once

#include "control/admin.hpp"
#include "orders/validation.hpp"

namespace lockstep {

// Ends the account's quote on this side, and the opposite one if the new price crosses it. This
// precedes validation; the caller publishes the events after the acknowledgement.
inline std::vector<Canceled> withdraw_replaced_quotes(State& s, const NewOrder& quote, const Origin& origin) {
  std::vector<Canceled> events;
  if (origin.known || refuse_sender(s, quote, origin.session_id)) return events;
  for (int side : {Side::BUY_, Side::SELL_}) {
    auto found = s.quotes.open.find({quote.account_id, quote.instrument_id, side});
    Order* old = found == s.quotes.open.end() ? nullptr : found->second;
    if (!old || (side != quote.side && !is_in_reach(side, old->price, quote.price))) continue;
    int64_t qty = s.leave(old, OrdStatus::CANCELED_);
    events.push_back({CancelReason::QUOTE_REPLACED_, qty, old->state(), ""});
  }
  return events;
}

// Freezes the accounts whose protection tripped, and cancels their quotes.
[[gnu::noinline]] inline void pull_tripped_quotes(State& s, Emitter& out) {
  for (uint32_t account_id : s.quotes.tripped) {
    const QuoteProtection protection = s.quotes.guards[account_id].protection;
    uint64_t until_ns = later(s.now_ns(), protection.freeze_ns ? protection.freeze_ns : kTimerMax);
    s.quotes.guards[account_id] = {protection, 0, until_ns};
    out.emit(QuoteProtectionChanged{until_ns, protection});
    for (Order* o : s.select(0, account_id, 0, 0))
      if (o->flags & OrderFlag::QUOTE_) cancel(s, out, o, CancelReason::QUOTE_PROTECTION_);
  }
  s.quotes.tripped.clear();
}

inline Verdict judge(State& s, const SetQuoteProtection& c) {
  const QuoteProtection& given = c.protection;
  if (!s.account(given.account_id)) return refuse(R::UNKNOWN_ACCOUNT_);
  if (!given.window_ns && (given.max_trades || given.max_qty || given.max_net_qty))
    return refuse(R::INVALID_FIELD_, "window_ns");
  return permit(given.account_id);
}

inline void effect(State& s, Emitter& out, const SetQuoteProtection& c) {
  s.quotes.guards[c.protection.account_id] = {c.protection};
  out.emit(QuoteProtectionChanged{0, c.protection});
}

}  // namespace lockstep
