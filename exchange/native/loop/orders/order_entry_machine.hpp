// The state machine for a primary's order entry: admission, log entries, OUCH reports, and the ring. No I/O.
//
//     Python's queue, OUCH sessions ─▶ draft_entry ─▶ (log, engine) ─▶ answer ─▶ OUCH sessions, ring
//
// One entry is in flight at a time. The ring queues the answered entries for Python, which takes them a page at a time.
//
// An OUCH session is either here, for both requests and reports, or in Python. Its return has a position in the ring,
// so exactly one of the two sides reports each entry to it.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <optional>

#include "digest.hpp"
#include "orders/market_context.hpp"

namespace lockstep::loop {

// The times at which an entry passed each stage, on the monotonic clock.
struct StageTimes {
  uint64_t sequenced_ns = 0;
  uint64_t written_ns = 0;
  uint64_t committed_ns = 0;
  uint64_t matched_ns = 0;
};

// A row of the access log: the commands of one session in one entry. `ROW` in exchange/rpc/access/access_log.py reads
// this layout.
struct AccessLogRow {
  uint64_t log_index;
  uint64_t ts_ns;
  uint64_t arrival_ts_ns;
  uint32_t session_id;
  uint32_t member_id;
  uint32_t first_command_no;
  uint32_t command_count;
};

// The order entry state machine of a primary for one grant. Not thread-safe.
class OrderEntryMachine {
 public:
  // At either limit, no session is read until Python empties the ring. Python's own queue, which it bounds, goes on.
  static constexpr size_t kRingEntriesMax = 1024;
  static constexpr size_t kRingBytesMax = 4 << 20;
  // At either size Python is called, so that a query never waits long for it to fold the ring.
  static constexpr size_t kPageEntries = 256;
  static constexpr size_t kPageBytes = 512 << 10;
  // The longest command record that an OUCH session produces.
  static constexpr size_t kCommandBytesMax = 96;

  // An OUCH session that Python has lent to the loop, with its state in the present entry.
  struct LentSession {
    std::shared_ptr<OuchSession> session;
    uint64_t arrived_ns = 0;  // When its input was last read, on the monotonic clock.
    bool is_ready = false;  // It waits for its turn in `ready_sessions_`.
    bool needs_python = false;  // The batch has an event that the session cannot report.
    std::string output{};
    uint32_t output_packet_count = 0;
    size_t last_event_at = 0;  // The offset of the batch's last event that concerned the session, or 0.
  };

  // A log entry that is being assembled or is in flight, with the sources of its commands.
  struct Draft {
    uint64_t index = 0;
    uint64_t ts_ns = 0;
    uint32_t command_count = 0;
    uint32_t submission_count = 0;  // The entry starts with this many of Python's submissions.
    std::string entry{};  // It has only command records until `draft_entry` adds the head.
    StageTimes times{};
    std::vector<AccessLogRow> access_rows{};
    std::vector<uint64_t> arrived_ns{};  // One time for each access row, on the monotonic clock.
  };

  // An entry that the engine has applied, with its events, as it waits in the ring.
  struct AppliedEntry {
    Draft draft;
    std::string batch;
    Digest events_digest;
    uint32_t rules_version;
  };

  // The notice in the ring that an OUCH session has gone back to Python.
  struct ReturnedSession {
    size_t position;  // Python reports to the session from this entry of the page on.
    uint32_t session_id;
    uint32_t commands_in_flight;  // The session has this many commands in that entry.
  };

  // The content of the ring, which Python takes as a whole.
  struct RingPage {
    std::vector<AppliedEntry> entries;
    std::vector<ReturnedSession> returned_sessions;
    std::map<uint32_t, uint64_t> packets_sent;  // By session id.
    size_t batch_bytes = 0;
    bool has_rare_event = false;  // A batch has more than order flow.
  };

  // These sessions were given back, and the driver has yet to return their sockets.
  std::vector<uint32_t> released_session_ids;
  // Something in Python waits for the ring, so the driver has to signal it now.
  bool is_ring_urgent = false;

  OrderEntryMachine(MarketContext& market, uint64_t epoch, uint64_t last_ts_ns)
      : market_(market), epoch_(epoch), last_ts_ns_(last_ts_ns) {}

  std::optional<Draft>& in_flight() { return in_flight_; }
  const std::vector<AppliedEntry>& ring_entries() const { return ring_.entries; }
  uint64_t last_ts_ns() const { return last_ts_ns_; }
  uint64_t drafted_submissions() const { return drafted_submissions_; }
  bool is_ring_empty() const { return ring_.entries.empty() && ring_.returned_sessions.empty(); }
  bool is_ring_full() const { return ring_.entries.size() >= kRingEntriesMax || ring_.batch_bytes >= kRingBytesMax; }
  bool has_work() const { return queued_.submission_count > 0 || (!ready_sessions_.empty() && !is_ring_full()); }

  // Queues command records from Python. Returns false if they would leave the sessions less than half an entry.
  bool submit(View records, uint32_t count) {
    if (2 * (queued_.command_count + count) > market_.entry_commands_max) return false;
    if (2 * (queued_.entry.size() + records.size()) > market_.entry_bytes_max) return false;
    queued_.entry += records;
    queued_.command_count += count;
    ++queued_.submission_count;
    return true;
  }

  // Takes over a session, to which Python has reported all entries that it took from the ring. Returns false if
  // Python also has to report an entry that is still in the ring.
  bool lend(std::shared_ptr<OuchSession> session, uint64_t now_ns) {
    for (const AppliedEntry& applied : ring_.entries) {
      bool mentions_session = applied.batch.find(session->prefix) != View::npos;
      if (mentions_session || recalls_all_sessions(applied.batch)) return false;
    }
    auto [it, is_new] = sessions_.try_emplace(session->id, LentSession{session});
    if (!is_new) throw std::logic_error("the session is lent already");
    LentSession& lent = it->second;
    sessions_by_prefix_.emplace(session->prefix, &lent);
    on_input(lent, now_ns);
    return true;
  }

  // Returns null if the session is not lent.
  LentSession* find(uint32_t session_id) {
    auto it = sessions_.find(session_id);
    return it == sessions_.end() ? nullptr : &it->second;
  }

  // The driver calls this after it has added to a session's input. It adds no more while the session `is_ready`.
  void on_input(LentSession& lent, uint64_t now_ns) {
    lent.arrived_ns = now_ns;
    lent.is_ready = true;
    ready_sessions_.push_back(&lent);
  }

  // Returns a session to Python, which destroys `lent`.
  void give_back(LentSession& lent) {
    uint32_t session_id = lent.session->id;
    ring_.returned_sessions.push_back({.position = ring_.entries.size(),
                                       .session_id = session_id,
                                       .commands_in_flight = count_commands_in_flight(session_id)});
    released_session_ids.push_back(session_id);
    is_ring_urgent = true;
    std::erase(ready_sessions_, &lent);
    auto it = sessions_by_prefix_.equal_range(lent.session->prefix).first;
    while (it->second != &lent) ++it;
    sessions_by_prefix_.erase(it);
    sessions_.erase(session_id);
  }

  void give_back_all() {
    while (!sessions_.empty()) give_back(sessions_.begin()->second);
  }

  // Makes the next entry `in_flight`, or returns false if no command waits and no timer is due. The caller holds the
  // engine's lock. `admit_gateways(draft, epoch)` adds the commands of the gateway links.
  bool draft_entry(uint64_t index, uint64_t unix_ns, uint64_t now_ns, auto&& admit_gateways) {
    Draft& draft = in_flight_.emplace(std::exchange(queued_, {}));
    draft.index = index;
    draft.ts_ns = std::max(unix_ns, last_ts_ns_);
    draft.times.sequenced_ns = now_ns;
    if (!is_ring_full()) {
      admit_gateways(draft, epoch_);
      admit_sessions(draft, unix_ns, now_ns);
    }
    bool is_empty = draft.command_count == 0 && draft.submission_count == 0;
    if (is_empty && market_.engine->next_timer_ns() > draft.ts_ns) {
      in_flight_.reset();
      return false;
    }
    prepend_entry_head(draft);
    last_ts_ns_ = draft.ts_ns;
    drafted_submissions_ += draft.submission_count;
    return true;
  }

  // Sends the reports for the entry in flight, which is committed and applied, and moves it to the ring.
  // `send(session_id, packets)` returns false if the client reads too slowly. `clock_ns()` reads the monotonic clock.
  void answer(const EnginePort::Result& result, auto&& send, auto&& clock_ns) {
    View batch = result.batch;
    bool is_applied = ouch::little<uint16_t>(batch, kBatchStatusAt) == kStatusApplied &&
                      ouch::little<uint64_t>(batch, kBatchLogIndexAt) == in_flight_->index;
    if (!is_applied) throw std::runtime_error("the engine did not apply entry " + std::to_string(in_flight_->index));
    if (recalls_all_sessions(batch)) give_back_all();

    std::vector<LentSession*> slow_readers;
    for (LentSession* lent : write_reports(batch)) {
      if (lent->needs_python) {
        give_back(*lent);  // Its output is dropped, and Python reports the whole entry.
        continue;
      }
      ring_.packets_sent[lent->session->id] += lent->output_packet_count;
      if (lent->output_packet_count > 0) {
        bool keeps_up = send(lent->session->id, View(lent->output));
        if (!keeps_up) slow_readers.push_back(lent);
      }
      lent->output.clear();
      lent->output_packet_count = 0;
      lent->last_event_at = 0;
    }
    record_latencies(*in_flight_, clock_ns());
    move_to_ring(result);
    // These sessions have their reports, so their return comes after the entry in the ring.
    for (LentSession* lent : slow_readers) give_back(*lent);
  }

  RingPage take_page() {
    is_ring_urgent = false;
    had_last_page_rare_event_ = ring_.has_rare_event;
    is_next_entry_awaited_ |= !ring_.returned_sessions.empty();
    return std::exchange(ring_, {});
  }

 private:
  static constexpr size_t kEntryHeadBytes = 40;
  static constexpr uint16_t kEntryFormat = 1;
  static constexpr uint16_t kStatusApplied = 0;

  uint32_t count_commands_in_flight(uint32_t session_id) const {
    if (!in_flight_) return 0;
    uint32_t count = 0;
    for (const AccessLogRow& row : in_flight_->access_rows) {
      if (row.session_id == session_id) count += row.command_count;
    }
    return count;
  }

  // Sessions take turns, so a flood from one delays another's cancel by only a few entries.
  void admit_sessions(Draft& draft, uint64_t unix_ns, uint64_t now_ns) {
    using enum OuchSession::ReadStatus;
    double now_s = static_cast<double>(now_ns) / 1e9;
    for (size_t turns_left = ready_sessions_.size(); turns_left > 0; --turns_left) {
      size_t count_max = std::min({market_.session_commands_max, market_.entry_commands_max - draft.command_count,
                                   (market_.entry_bytes_max - draft.entry.size()) / kCommandBytesMax});
      if (count_max == 0 && draft.command_count > 0) return;
      LentSession& lent = *ready_sessions_.front();
      OuchSession& session = *lent.session;
      ready_sessions_.pop_front();

      // Python takes over at the member's rate limit, or if not even an empty entry has room for a command.
      OuchSession::ReadStatus status = kNeedsPython;
      uint32_t count = 0;
      if (!market_.is_over_rate(session.member_id, now_s) && count_max > 0)
        status = session.read(*market_.engine, count_max, draft.entry, count);
      if (count > 0) {
        market_.charge(session.member_id, now_s, count);
        draft.access_rows.push_back({.log_index = draft.index,
                                     .ts_ns = draft.ts_ns,
                                     .arrival_ts_ns = unix_ns - (now_ns - lent.arrived_ns),
                                     .session_id = session.id,
                                     .member_id = session.member_id,
                                     .first_command_no = draft.command_count,
                                     .command_count = count});
        draft.arrived_ns.push_back(lent.arrived_ns);
        draft.command_count += count;
      }

      lent.is_ready = status == kWaitsForNextEntry;
      if (lent.is_ready) ready_sessions_.push_back(&lent);
      if (status == kNeedsPython) give_back(lent);
    }
  }

  // exchange/model/wire/codec.py defines the head of an entry.
  void prepend_entry_head(Draft& draft) const {
    auto body_size = static_cast<uint32_t>(draft.entry.size());
    std::string head;
    head.reserve(kEntryHeadBytes);
    append(head, /*crc*/ uint32_t{0}, kEntryFormat, /*reserved*/ uint16_t{0}, draft.index, epoch_, draft.ts_ns,
           draft.command_count, body_size);
    draft.entry.insert(0, head);
    store_crc(draft.entry, 0);
  }

  // `kind_flags` has a flag for each kind of event.
  static bool is_flagged(const std::string& kind_flags, View batch, size_t event_at) {
    return kind_flags.at(static_cast<uint8_t>(batch[event_at + kEventKindAt]));
  }

  bool recalls_all_sessions(View batch) const {
    bool has_recalling_event = false;
    ouch::each_event(batch, [&](size_t event_at, View) {
      has_recalling_event |= is_flagged(market_.tables.recalling_kinds, batch, event_at);
    });
    return has_recalling_event;
  }

  bool has_rare_event(View batch) const {
    bool is_order_flow = true;
    ouch::each_event(
        batch, [&](size_t event_at, View) { is_order_flow &= is_flagged(market_.order_flow_kinds, batch, event_at); });
    return !is_order_flow;
  }

  // Fills the `output` of each session that the batch concerns, and returns those sessions.
  std::vector<LentSession*> write_reports(View batch) {
    std::vector<LentSession*> concerned;
    ouch::each_event(batch, [&](size_t event_at, View content) {
      if (!is_flagged(market_.tables.reported_kinds, batch, event_at)) return;
      ouch::each_prefix(content, [&](View prefix) {
        auto [first, last] = sessions_by_prefix_.equal_range(prefix);
        // A login that is not lent may be connected to Python, and wait for this report.
        is_ring_urgent |= first == last;
        for (auto it = first; it != last; ++it) {
          LentSession& lent = *it->second;
          if (lent.last_event_at == 0) concerned.push_back(&lent);
          write_report(lent, batch, event_at, content);
        }
      });
    });
    return concerned;
  }

  void write_report(LentSession& lent, View batch, size_t event_at, View content) {
    // An event can have the same prefix in several ids, and is reported only once.
    if (lent.last_event_at == event_at) return;
    lent.last_event_at = event_at;
    if (lent.needs_python) return;
    bool is_reported =
        lent.session->report(market_.tables, batch, event_at, content, lent.output, lent.output_packet_count);
    lent.needs_python = !is_reported;
  }

  // Python measures its own submissions, so only the commands with an access row count here.
  void record_latencies(const Draft& draft, uint64_t answered_ns) {
    LatencyHistograms& latencies = market_.latencies;
    const StageTimes& times = draft.times;
    uint64_t command_count = 0;
    for (size_t i = 0; i < draft.access_rows.size(); ++i) {
      const AccessLogRow& row = draft.access_rows[i];
      uint64_t queued_ns = times.sequenced_ns - draft.arrived_ns[i];
      latencies.add(LatencyHistograms::kQueue, queued_ns, row.command_count);
      latencies.add(row.member_id, queued_ns, row.command_count);
      latencies.add(LatencyHistograms::kTotal, answered_ns - draft.arrived_ns[i], row.command_count);
      command_count += row.command_count;
    }
    if (command_count == 0) return;
    latencies.add(LatencyHistograms::kLog, times.written_ns - times.sequenced_ns, command_count);
    latencies.add(LatencyHistograms::kReplicate, times.committed_ns - times.written_ns, command_count);
    latencies.add(LatencyHistograms::kMatch, times.matched_ns - times.committed_ns, command_count);
    latencies.add(LatencyHistograms::kReply, answered_ns - times.matched_ns, command_count);
  }

  void move_to_ring(const EnginePort::Result& result) {
    // A session that has gone back to Python may wait there for this entry.
    bool follows_return = !ring_.returned_sessions.empty();
    if (!follows_return) follows_return = std::exchange(is_next_entry_awaited_, false);
    bool has_submissions = in_flight_->submission_count > 0;
    ring_.batch_bytes += result.batch.size();
    ring_.entries.push_back({.draft = std::move(*in_flight_),
                             .batch = std::string(result.batch),
                             .events_digest = Digest(result.events_digest),
                             .rules_version = result.rules_version});
    in_flight_.reset();
    ring_.has_rare_event |= has_rare_event(result.batch);
    // After a page with a rare event, Python comes back soon by itself.
    bool has_news = ring_.has_rare_event && !had_last_page_rare_event_;
    bool is_page_full = ring_.entries.size() >= kPageEntries || ring_.batch_bytes >= kPageBytes;
    is_ring_urgent |= follows_return || has_submissions || has_news || is_page_full;
  }

  MarketContext& market_;
  uint64_t epoch_;
  uint64_t last_ts_ns_;
  uint64_t drafted_submissions_ = 0;
  Draft queued_;  // Python's submissions, which become the start of the next entry.
  std::optional<Draft> in_flight_;
  std::unordered_map<uint32_t, LentSession> sessions_;  // By session id.
  std::unordered_multimap<View, LentSession*> sessions_by_prefix_;
  std::deque<LentSession*> ready_sessions_;
  RingPage ring_;
  bool had_last_page_rare_event_ = false;
  bool is_next_entry_awaited_ = false;  // Python has taken a returned session, which may have commands in that entry.
};

}  // namespace lockstep::loop
