// R12.2: when each instrument last changed, which a conditional transfer is checked against.
#pragma once

#include "control/admin.hpp"

namespace lockstep {

inline constexpr uint32_t kAllInstruments = 0;

// Records that an instrument has changed with the event emitted last.
[[gnu::noinline]] inline void note_change(State& s, const Emitter& out, uint32_t instrument_id) {
  if (s.rules_version >= kRules12) s.changed_seqs[instrument_id] = s.head.next_event_seq + out.count - 1;
}

[[gnu::cold]] inline Verdict judge_unchanged(const State& s, uint32_t instrument_id, uint64_t since_seq) {
  const Listing* l = s.listing(instrument_id);
  if (!l) return refuse(R::UNKNOWN_SYMBOL_, "if_unchanged");
  if (l->is_moved()) return refuse(R::SYMBOL_MOVED_, l->symbol);
  std::string since = std::to_string(since_seq);
  if (since_seq >= s.head.next_event_seq)
    return refuse(R::INVALID_FIELD_,
                  "since_seq must be at most " + std::to_string(s.head.next_event_seq - 1) + ", not " + since);
  uint64_t changed = 0;
  for (uint32_t key : {kAllInstruments, instrument_id})
    if (auto found = s.changed_seqs.find(key); found != s.changed_seqs.end())
      changed = std::max(changed, found->second);
  if (changed <= since_seq) return permit();
  return refuse(R::INSTRUMENT_CHANGED_, l->symbol + " at event " + std::to_string(changed) + ", since_seq " + since);
}

}  // namespace lockstep
