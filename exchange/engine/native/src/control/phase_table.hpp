// R2: what each phase permits and which phase can follow it.
#pragma once

#include <array>

#include "declarations.hpp"

namespace lockstep {

enum class Replacing { none, only_to_reduce, any };

struct Permission {
  bool takes_new, immediate, post_only, at_the_opening;
  Replacing replacing;
};

constexpr Permission permission_in(int phase) {
  switch (phase) {
    case Phase::PRE_OPEN_: return {true, false, true, true, Replacing::any};
    case Phase::OPENING_AUCTION_: return {true, false, false, true, Replacing::any};
    case Phase::CONTINUOUS_: return {true, true, true, false, Replacing::any};
    case Phase::CLOSING_AUCTION_:
    case Phase::VOLATILITY_AUCTION_: return {true, false, false, false, Replacing::any};
    case Phase::HALTED_: return {false, false, false, false, Replacing::only_to_reduce};
  }
  return {false, false, false, false, Replacing::none};
}
inline constexpr auto kPermissions = [] {
  std::array<Permission, Phase::HALTED_ + 1> all{};
  for (int phase = 0; phase <= Phase::HALTED_; ++phase) all[phase] = permission_in(phase);
  return all;
}();

constexpr bool can_follow(int from, int to) {
  using namespace Phase;
  switch (from) {
    case CLOSED_: return to == PRE_OPEN_ || to == OPENING_AUCTION_ || to == CONTINUOUS_;
    case PRE_OPEN_:
      return to == OPENING_AUCTION_ || to == CONTINUOUS_ || to == VOLATILITY_AUCTION_ || to == HALTED_ || to == CLOSED_;
    case OPENING_AUCTION_:
      return to == CONTINUOUS_ || to == VOLATILITY_AUCTION_ || to == HALTED_ || to == CLOSED_ ||
             to == CLOSING_AUCTION_ || to == POST_CLOSE_;
    case CONTINUOUS_:
      return to == CLOSING_AUCTION_ || to == POST_CLOSE_ || to == VOLATILITY_AUCTION_ || to == HALTED_ || to == CLOSED_;
    case CLOSING_AUCTION_: return to == POST_CLOSE_ || to == VOLATILITY_AUCTION_ || to == HALTED_ || to == CLOSED_;
    case POST_CLOSE_: return to == CLOSED_;
    case VOLATILITY_AUCTION_:
      return to == CONTINUOUS_ || to == CLOSING_AUCTION_ || to == POST_CLOSE_ || to == HALTED_ || to == CLOSED_;
    case HALTED_:
      return to == OPENING_AUCTION_ || to == CLOSING_AUCTION_ || to == VOLATILITY_AUCTION_ || to == PRE_OPEN_ ||
             to == CONTINUOUS_ || to == POST_CLOSE_ || to == CLOSED_;
  }
  return false;
}

// Phases from which a halt is possible.
constexpr bool is_open_phase(int phase) {
  return is_call(phase) || phase == Phase::PRE_OPEN_ || phase == Phase::CONTINUOUS_;
}
// The phase that a timed call ends in, any other phase itself.
constexpr int after_call(int phase) {
  if (phase == Phase::CLOSING_AUCTION_) return Phase::POST_CLOSE_;
  return is_call(phase) ? static_cast<int>(Phase::CONTINUOUS_) : phase;
}

[[gnu::always_inline]] inline Reason refuse_new_in(int phase, int tif, int flags) {
  Permission p = kPermissions[phase];
  if (!p.takes_new) return phase == Phase::HALTED_ ? R::INSTRUMENT_HALTED_ : R::EXCHANGE_CLOSED_;
  if ((tif == TimeInForce::IOC_ || tif == TimeInForce::FOK_) && !p.immediate) return R::TIME_IN_FORCE_NOT_IN_PHASE_;
  if ((flags & kPostOnly) && !p.post_only) return R::POST_ONLY_NOT_IN_AUCTION_;
  if (tif == TimeInForce::AT_THE_OPENING_ && !p.at_the_opening) return R::AUCTION_MISSED_;
  return 0;
}
inline Reason refuse_replace_in(int phase, bool only_reduces) {
  Replacing r = kPermissions[phase].replacing;
  if (r == Replacing::none) return R::EXCHANGE_CLOSED_;
  if (r == Replacing::only_to_reduce && !only_reduces) return R::INSTRUMENT_HALTED_;
  return 0;
}

}  // namespace lockstep
