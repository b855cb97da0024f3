// Finds the members, accounts or instrument that an event concerns: the twins of `members_of` in event_scan.py and of
// the tape in excerpt.py.
//
// Each function calls `take` once with every id, and returns false for a malformed event.
#pragma once

#include "event_batch.hpp"

namespace lockstep::scan {

template <bool by_account, class Event, class Take>
bool members_in(const Batch& batch, const Record& r, Take& take) {
  auto owner = [](const auto& of) { return by_account ? of.account_id : of.member_id; };
  Event e;
  if (!batch.read(r, e)) return false;
  if constexpr (requires { e.buy; }) {
    take(owner(e.buy));
    if (owner(e.sell) != owner(e.buy)) take(owner(e.sell));
  } else if constexpr (requires { e.order; }) {
    take(owner(e.order));
  } else {
    take(owner(e));
  }
  return true;
}

// Or with `by_account`, the accounts.
template <bool by_account = false, class Take>
[[gnu::always_inline]] inline bool each_member(const Batch& batch, const Record& r, Take&& take) {
  switch (r.kind) {
    case EventKind::ACCEPTED_: return members_in<by_account, Accepted>(batch, r, take);
    case EventKind::REJECTED_: return members_in<by_account, Rejected>(batch, r, take);
    case EventKind::CANCELED_: return members_in<by_account, Canceled>(batch, r, take);
    case EventKind::EXPIRED_: return members_in<by_account, Expired>(batch, r, take);
    case EventKind::REPLACED_: return members_in<by_account, Replaced>(batch, r, take);
    case EventKind::RESTATED_: return members_in<by_account, Restated>(batch, r, take);
    case EventKind::TRIGGERED_: return members_in<by_account, Triggered>(batch, r, take);
    case EventKind::TERMS_CHANGED_: return members_in<by_account, TermsChanged>(batch, r, take);
    case EventKind::REPEATED_: return members_in<by_account, Repeated>(batch, r, take);
    case EventKind::TRADE_: return members_in<by_account, Trade>(batch, r, take);
    case EventKind::TRADE_BUSTED_: return members_in<by_account, TradeBusted>(batch, r, take);
    case EventKind::TRADE_CORRECTED_: return members_in<by_account, TradeCorrected>(batch, r, take);
    case EventKind::CANCEL_REJECTED_: return members_in<by_account, CancelRejected>(batch, r, take);
    case EventKind::MASS_CANCELED_: return members_in<by_account, MassCanceled>(batch, r, take);
    default: return true;
  }
}

template <class Event, class Take>
bool tape_in(const Batch& batch, const Record& r, Take& take) {
  Event e;
  if (!batch.read(r, e)) return false;
  take(e.instrument_id);
  return true;
}

template <class Take>
bool each_tape(const Batch& batch, const Record& r, Take&& take) {
  switch (r.kind) {
    case EventKind::TRADE_: return tape_in<Trade>(batch, r, take);
    case EventKind::TRADE_BUSTED_: return tape_in<TradeBusted>(batch, r, take);
    case EventKind::TRADE_CORRECTED_: return tape_in<TradeCorrected>(batch, r, take);
    default: return true;
  }
}

}  // namespace lockstep::scan
