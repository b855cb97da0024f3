// Order rate limits per member and per session (R8.5), as integer token buckets on log time.
#pragma once

#include "declarations.hpp"

namespace lockstep {

inline constexpr uint64_t kToken = 1'000'000'000;

// A bucket's tokens times 1e9 at `now_ns`. A bucket that does not exist yet is full.
inline i128 bucket_level(const TokenBucket& b, uint64_t rate, uint64_t burst, uint64_t now_ns) {
  i128 full = static_cast<i128>(burst ? burst : rate) * kToken;
  if (!b.exists) return full;
  i128 level = static_cast<i128>(b.level) + static_cast<i128>(now_ns - b.ts_ns) * rate;
  return level < full ? level : full;
}

// The level for `count` orders. An order list that is larger than the bucket needs it full (R3.10).
[[gnu::always_inline]] inline uint64_t level_needed(uint64_t count, uint64_t rate, uint64_t burst) {
  return count == 1 ? kToken : std::min(count, burst ? burst : rate) * kToken;
}

// Whether the sender's bucket, or the session's (0 = none), lacks tokens for `count` orders.
[[gnu::always_inline]] inline bool is_rate_exceeded(State& s, uint32_t member_id, uint32_t account_id,
                                                    uint32_t session_id, uint64_t count = 1) {
  MemberEntry* m = s.member(member_id);
  if (!m || !m->has_limits) return false;
  const MemberLimits& l = m->limits;
  if (l.order_rate && bucket_level(*s.account(account_id)->rate_bucket, l.order_rate, l.order_burst, s.now_ns()) <
                          level_needed(count, l.order_rate, l.order_burst))
    return true;
  if (!l.session_rate || !session_id) return false;
  SessionEntry* session = s.session(session_id);
  TokenBucket none;
  return bucket_level(session ? session->bucket : none, l.session_rate, l.session_burst, s.now_ns()) <
         level_needed(count, l.session_rate, l.session_burst);
}

// Takes a token from the sender's and the session's bucket. The order was accepted, so its member exists.
[[gnu::always_inline]] inline void take_token(State& s, uint32_t member_id, uint32_t account_id, uint32_t session_id) {
  MemberEntry* m = s.members[member_id - 1].get();
  if (!m->has_limits) return;
  const MemberLimits& l = m->limits;
  auto take = [&](TokenBucket& b, uint64_t rate, uint64_t burst) {
    i128 level = bucket_level(b, rate, burst, s.now_ns());
    b = {true, level > kToken ? static_cast<uint64_t>(level - kToken) : 0, s.now_ns()};
  };
  if (l.order_rate) take(*s.account(account_id)->rate_bucket, l.order_rate, l.order_burst);
  if (l.session_rate && session_id)
    if (SessionEntry* session = s.session(session_id)) take(session->bucket, l.session_rate, l.session_burst);
}

}  // namespace lockstep
