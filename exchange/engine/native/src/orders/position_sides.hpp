// R18.13: the position side of a new order must fit its account's position mode.
#pragma once

#include "state.hpp"

namespace lockstep {

// Whether an order sells the long or buys the short.
inline bool closes_side(const NewOrder& o, const OrderTerms& t) {
  return t.position_side == position_side_of(o.side, OrderFlag::REDUCE_ONLY_);
}

// Whether an order is refused for it. The rejection's detail says why.
inline bool has_wrong_side(State& s, const NewOrder& o, const OrderTerms& t) {
  const char* problem = nullptr;
  if (!s.is_hedged(o.account_id, o.instrument_id)) {
    if (t.position_side) problem = "only the perpetuals of an account in hedge mode take a position side";
  } else if (!is_PositionSide(t.position_side)) {
    problem = "the account is in hedge mode; give the position side LONG or SHORT";
  } else if (o.flags & OrderFlag::REDUCE_ONLY_ && !closes_side(o, t)) {
    problem = "a reduce-only order sells the LONG or buys the SHORT";
  }
  if (problem) [[unlikely]]
    s.perpetuals.refusal = problem;
  return problem;
}

}  // namespace lockstep
