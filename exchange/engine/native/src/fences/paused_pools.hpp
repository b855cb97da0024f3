// R20.9: the accounts whose margin pools wait for a default's hand-over of perpetuals.
#pragma once

#include "fences/due_times.hpp"

namespace lockstep::fence {

// Visits the letter and the id of each word in the default's record.
template <class Visit>
void each_named(const State& s, Visit&& visit) {
  auto record = s.records.find(kClearingDue, kDefaultDue);
  if (!record) return;
  for (std::string_view rest = record->value; !rest.empty();) {
    size_t end = std::min(rest.find(' '), rest.size());
    uint64_t number = end ? number_in(rest.substr(1, end - 1)) : 0;
    if (number && number <= UINT32_MAX) visit(rest[0], static_cast<uint32_t>(number));
    rest.remove_prefix(std::min(end + 1, rest.size()));
  }
}

// Those that the default's record names, and that existed when it was written.
[[gnu::cold, gnu::noinline]] inline std::set<uint32_t> paused_accounts(const State& s) {
  std::set<uint32_t> found;
  auto fenced = s.fences.accounts.find(kDefaultFence);
  if (fenced == s.fences.accounts.end()) return found;
  each_named(s, [&](char letter, uint32_t id) {
    if (letter == 'p' && fenced->second.contains(id)) found.insert(id);
  });
  return found;
}

inline bool is_paused(const State& s, uint32_t account_id) {
  return s.fences.of_account.contains(account_id) && paused_accounts(s).contains(account_id);
}

inline bool has_paused_position(State& s, uint32_t instrument_id) {
  if (!s.fences.accounts.contains(kDefaultFence)) return false;
  for (uint32_t account_id : paused_accounts(s))
    if (s.closed_by(account_id, instrument_id, Side::BUY_) || s.closed_by(account_id, instrument_id, Side::SELL_))
      return true;
  return false;
}

}  // namespace lockstep::fence
