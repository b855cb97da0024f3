// The operators' commands: one course for all, judge, acknowledge, carry out (R10.1).
//
// A rule judges first (nothing changes) and takes effect only after AdminAccepted is out. The
// request is remembered after its effect: a close that ends the day must be known in the next.
// What would come of a command is asked in the same way, without its effect.
#pragma once

#include "declarations.hpp"
#include "fences/refusals.hpp"

namespace lockstep {

struct Verdict {
  Reason reason = 0;
  std::string detail;
  uint32_t target_id = 0;
};
inline Verdict refuse(Reason reason, std::string detail = "") { return {reason, detail, 0}; }
inline Verdict permit(uint32_t target_id = 0) { return {0, "", target_id}; }

// The orders that a command cancels or expires; an overload for each that does. Asked only about a
// command that `judge` permits, by its effect too.
template <class Command>
std::vector<Order*> ended_by(State&, const Command&) {
  return {};
}
// How many they are; an overload where that is known without looking at each, while orders wait.
template <class Command>
uint64_t ended_count(State& s, const Command& c) {
  return ended_by(s, c).size();
}

// Frequent commands. They invalidate what they change in `Stakes`; any other clears the whole cache.
template <class Command>
inline constexpr bool is_routine =
    is_one_of<Command, SessionOpened, AdjustCash, AdjustPosition, SetIndex, CreateMember, CreateAccount,
              SetAccountLimits, DeleteRecord, Transfer, SetWithdrawalHold, SetQuoteProtection, MoveFunds, SetMarks,
              SetObligations, ExerciseOption, SetRunawayLimits, SetLeverage, MoveMargin, SetPositionMode>;

// Deduplication and acknowledgement of a request. Not a template, so that it is compiled once.
class AdminRequest {
 public:
  [[gnu::noinline]] AdminRequest(State& s, uint32_t owner, std::string_view request_id, u128 fingerprint)
      : s_(s), key_(owner, request_id), fingerprint_(fingerprint) {
    auto known = s.remembered_requests.find(key_);
    is_new = known == s.remembered_requests.end();
    if (is_new) return;
    const RememberedRequest& before = known->second;
    is_retry = before.fingerprint == fingerprint;
    verdict = is_retry ? Verdict{before.reason, before.detail, before.target_id} : refuse(R::DUPLICATE_REQUEST_ID_);
  }
  [[gnu::noinline]] ~AdminRequest() = default;

  Verdict verdict;  // of a new request, once it is judged
  bool is_new, is_retry = false;

  [[gnu::noinline]] void decide(Verdict&& judged) { verdict = std::move(judged); }
  // Refuses the request if it waits for an event.
  [[gnu::noinline]] bool awaits(const std::string& event) {
    if (!event.empty()) verdict = refuse(R::AWAITS_CLEARING_, fence::detail(event));
    return !event.empty();
  }
  bool takes_effect() const { return is_new && !verdict.reason; }
  [[gnu::noinline]] void answer(Emitter& out, uint8_t kind, std::string_view operator_) const {
    if (verdict.reason)
      out.emit(
          AdminRejected{kind, is_retry, static_cast<uint16_t>(verdict.reason), key_.second, operator_, verdict.detail});
    else
      out.emit(AdminAccepted{kind, is_retry, verdict.target_id, key_.second, operator_});
  }
  [[gnu::noinline]] void remember() const {
    if (verdict.reason == R::TRADE_RETIRED_) return;  // the node recalls the trade and asks again
    s_.remembered_requests.try_emplace(
        key_, RememberedRequest{fingerprint_, verdict.target_id, static_cast<uint16_t>(verdict.reason), s_.now_ns(),
                                verdict.detail});
  }

 private:
  State& s_;
  Key key_;
  u128 fingerprint_;
};

// Rare commands are compiled for size, which shortens the build. That extends to what only they
// call, so a function of theirs that loops over all orders or accounts is marked `gnu::hot`.
template <class Command>
requires(!is_routine<Command>)
    [[gnu::cold, gnu::noinline]] void judge_request(State& s, const Command& c, AdminRequest& request) {
  if (request.is_new && !request.awaits(fence::awaited_by_command(s, c))) request.decide(judge(s, c));
}
template <class Command>
requires is_routine<Command>
[[gnu::noinline]] void judge_request(State& s, const Command& c, AdminRequest& request) {
  if (request.is_new && !request.awaits(fence::awaited_by_command(s, c))) request.decide(judge(s, c));
}

template <class Command>
requires(!is_routine<Command>) [[gnu::cold, gnu::noinline]] void take_effect(State& s, Emitter& out, const Command& c) {
  s.stakes.forget();
  effect(s, out, c);
  s.stakes.forget();
}
template <class Command>
requires is_routine<Command>
void take_effect(State& s, Emitter& out, const Command& c) { effect(s, out, c); }

template <class Command>
[[gnu::noinline]] void carry_out(State& s, Emitter& out, const Command& c, const Origin& origin, uint32_t owner,
                                 std::string_view operator_) {
  if (c.request_id.empty()) {
    out.emit(AdminRejected{origin.kind, 0, R::INVALID_REQUEST_ID_, c.request_id, operator_, ""});
    return;
  }
  AdminRequest request(s, owner, c.request_id, origin.fingerprint);
  judge_request(s, c, request);
  request.answer(out, origin.kind, operator_);
  if (request.takes_effect()) take_effect(s, out, c);
  // It books a fact, such as a fill elsewhere, so its sender repeats it.
  if constexpr (requires { c.allow_overdraft; })
    if (c.allow_overdraft && request.verdict.reason == R::AWAITS_CLEARING_) return;
  request.remember();
}

// What would come of an operator's command now; changes nothing.
template <class Command>
[[gnu::cold]] void foresee(State& s, Out& rows, const Command& c, u128 fingerprint) {
  AdminRequest request(s, 0, c.request_id, fingerprint);
  judge_request(s, c, request);
  uint64_t ended = request.takes_effect() ? ended_count(s, c) : 0;
  put_row(rows, ForesightRow{static_cast<uint16_t>(request.verdict.reason), ended, request.verdict.detail});
}

}  // namespace lockstep
