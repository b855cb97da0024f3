// R17: a new history, after a restore or a DR promotion. exchange/model/store/histories.py has the figures.
#pragma once

#include "control/instrument_changes.hpp"
#include "control/record_store.hpp"
#include "retirement/retire.hpp"

namespace lockstep {

inline uint64_t next_base(uint64_t last, uint64_t now_ns) {
  constexpr uint64_t kSinceNs = 1'767'225'600'000'000'000, kStepNs = 4'000, kMax = uint64_t{15} << 44;
  uint64_t by_time = earlier(now_ns, kSinceNs) / kStepNs;
  return last + 1 < by_time && by_time <= kMax ? by_time : last + (uint64_t{1} << 32);
}

inline std::string json_of(const Fork& f) {
  const std::pair<const char*, uint64_t> fields[] = {{"fork_seq", f.fork_seq},
                                                     {"fork_index", f.fork_index},
                                                     {"fork_ts_ns", f.fork_ts_ns},
                                                     {"first_seq", f.first_seq},
                                                     {"last_order_id", f.last_order_id},
                                                     {"last_trade_id", f.last_trade_id},
                                                     {"first_id", f.first_id},
                                                     {"halted", f.halted},
                                                     {"given_up", f.given_up}};
  std::string text;
  for (auto [name, value] : fields)
    text.append(text.empty() ? "{\"" : ",\"").append(name).append("\":").append(std::to_string(value));
  return text + "}";
}

// Lets the counters jump, before any other event of the entry.
[[gnu::cold, gnu::noinline]] inline void start_history(State& s, Emitter& out, const StartHistory& c,
                                                       uint64_t before_ns) {
  auto& h = s.head;
  uint64_t last_id = std::max(h.last_order_id, h.last_trade_id), shard = last_id >> kIdBits << kIdBits;
  Fork fork{h.next_event_seq - 1,
            h.applied_index,
            before_ns,
            next_base(h.next_event_seq, s.now_ns()),
            h.last_order_id,
            h.last_trade_id,
            shard + next_base(last_id - shard, s.now_ns()),
            c.halted != 0,
            c.given_up};
  h.next_event_seq = fork.first_seq;
  out.emit(HistoryStarted{fork});
  note_change(s, out, kAllInstruments);
  while (s.trades.size()) retire_trades(s, out, std::min<size_t>(s.trades.size(), kTradesPerEvent));
  h.last_order_id = h.last_trade_id = fork.first_id - 1;
  s.trades.begin(fork.first_id);
  std::string key = std::to_string(fork.first_seq), value = json_of(fork);
  key.insert(0, 20 - key.size(), '0');
  store_record(s, out, PutRecord{kAnyVersion, "history", key, value, "", ""});
}

}  // namespace lockstep
