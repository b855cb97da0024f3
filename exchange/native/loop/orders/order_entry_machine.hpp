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
  // At either size Python is called, so that a query never waits long for it to fold the ring.
  static constexpr size_t kPageEntries = 256;
  static constexpr size_t kPageBytes = 512 << 10;
  // The longest command record that an OUCH session produces.
  static constexpr size_t kCommandBytesMax = 96;

  // An OUCH session that Python has lent to the loop, with its state in the present entry.
  struct LentSession {
    std::shared_ptr<OuchSession> session;
    uint64_t arrived_ns = 0;  // When its input was last read, on the monotonic clock.
    bool has_input = false;  // It is in `ready_sessions_` or `held_sessions_`.
    bool is_held = false;
    bool needs_python = false;  // The batch has an event that the session cannot report.
    std::string output{};
    uint32_t output_packet_count = 0;
    size_t last_event_at = 0;  // The offset of the batch's last event that concerned the session, or 0.
  };

  // A log entry that is being assembled or is in flight, with the sources of its commands.
  struct Draft {
    uint64_t index = 0;
    uint64_t ts_ns = 0;
    size_t bytes_max = 0;  // Of its command records.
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
      : market_(market),
        epoch_(epoch),
        last_ts_ns_(last_ts_ns),
        ring_entries_max_(market.ring_entries_max),
        ring_bytes_max_(market.ring_bytes_max) {}

  std::optional<Draft>& in_flight() { return in_flight_; }
  const std::vector<AppliedEntry>& ring_entries() const { return ring_.entries; }
  uint64_t last_ts_ns() const { return last_ts_ns_; }
  uint64_t drafted_submissions() const { return drafted_submissions_; }
  bool is_ring_empty() const { return ring_.entries.empty() && ring_.returned_sessions.empty(); }
  // While it is, no socket is read. Python's own queue goes on.
  bool is_ring_full() const {
    return ring_.entries.size() >= ring_entries_max_ || ring_.batch_bytes >= ring_bytes_max_;
  }
  bool has_work() const { return !submissions_.empty() || (!ready_sessions_.empty() && !is_ring_full()); }
  bool holds_orders_back() const { return holds_orders_back_; }
  // When `release_held_sessions` has something to do, on the monotonic clock.
  uint64_t release_due_ns() const { return release_due_ns_; }

  // Queues command records from Python, which bounds this queue. They go into one entry together.
  void submit(View records, uint32_t count) {
    submissions_.push_back({.records = std::string(records), .command_count = count});
  }

  // Whether Python's next submission is too large for any entry of at most `bytes_max`.
  bool is_submission_too_large(size_t bytes_max) const {
    return !submissions_.empty() && kEntryHeadBytes + submissions_.front().records.size() > bytes_max;
  }

  // While this is set, sessions are read only as far as their next order or Replace.
  void hold_orders_back(bool holds) {
    if (holds_orders_back_ && !holds) release_due_ns_ = 0;
    holds_orders_back_ = holds;
  }

  // Gives all held sessions another turn, if one of them may go on.
  void release_held_sessions(uint64_t now_ns) {
    if (now_ns < release_due_ns_) return;
    release_due_ns_ = kNever;
    for (LentSession* lent : std::exchange(held_sessions_, {})) {
      lent->is_held = false;
      ready_sessions_.push_back(lent);
    }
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

  // The driver calls this after it has added to a session's input. It adds no more while the session `has_input`.
  void on_input(LentSession& lent, uint64_t now_ns) {
    lent.arrived_ns = now_ns;
    lent.has_input = true;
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
    std::erase(held_sessions_, &lent);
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
  bool draft_entry(uint64_t index, size_t bytes_max, uint64_t unix_ns, uint64_t now_ns, auto&& admit_gateways) {
    Draft& draft = in_flight_.emplace(Draft{.index = index});
    draft.bytes_max = std::min(market_.entry_bytes_max, bytes_max - kEntryHeadBytes);
    draft.ts_ns = std::max(unix_ns, last_ts_ns_);
    draft.times.sequenced_ns = now_ns;
    admit_commands(draft, unix_ns, now_ns, admit_gateways);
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
  // `send(session_id, packets)` returns the size of the session's send queue. `clock_ns()` reads the monotonic clock.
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
        size_t unsent_bytes = send(lent->session->id, View(lent->output));
        if (unsent_bytes > market_.unsent_bytes_max) slow_readers.push_back(lent);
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
    ring_entries_max_ = next_ring_limit(market_.ring_entries_max, ring_.entries.size());
    ring_bytes_max_ = next_ring_limit(market_.ring_bytes_max, ring_.batch_bytes);
    return std::exchange(ring_, {});
  }

 private:
  // Command records from Python that belong into one entry.
  struct Submission {
    std::string records;
    uint32_t command_count;
  };

  static constexpr uint64_t kNever = UINT64_MAX;
  static constexpr size_t kEntryHeadBytes = 40;
  static constexpr uint16_t kEntryFormat = 1;
  static constexpr uint16_t kStatusApplied = 0;

  // The ring's capacity is for a pause of Python. Under a lasting overload it would only let queries and kill switches
  // wait for ever longer pages. So after a long page, each further one has to be shorter, down to a 32nd of the
  // capacity.
  static size_t next_ring_limit(size_t capacity, size_t last_page) {
    size_t long_page = std::max<size_t>(capacity / 32, 1);
    if (last_page < long_page) return capacity;
    return std::clamp(last_page / 4 * 3, long_page, capacity);
  }

  uint32_t count_commands_in_flight(uint32_t session_id) const {
    if (!in_flight_) return 0;
    uint32_t count = 0;
    for (const AccessLogRow& row : in_flight_->access_rows) {
      if (row.session_id == session_id) count += row.command_count;
    }
    return count;
  }

  void take_submission(Draft& draft) {
    const Submission& submission = submissions_.front();
    draft.entry += submission.records;
    draft.command_count += submission.command_count;
    ++draft.submission_count;
    submissions_.pop_front();
  }

  // Whether the next submission would leave the sockets less than half of the entry.
  bool is_next_submission_large(const Draft& draft) const {
    const Submission& next = submissions_.front();
    if (2 * (draft.command_count + next.command_count) > market_.entry_commands_max) return true;
    return 2 * (draft.entry.size() + next.records.size()) > draft.bytes_max;
  }

  // Python's queue comes first, with up to half of the entry. A larger submission gets an entry of its own, but not
  // twice in a row while the sockets have commands.
  void admit_commands(Draft& draft, uint64_t unix_ns, uint64_t now_ns, auto&& admit_gateways) {
    while (!submissions_.empty() && !is_next_submission_large(draft)) take_submission(draft);
    bool is_large_one_next = draft.submission_count == 0 && !submissions_.empty();
    bool is_sockets_turn = !is_large_one_next || was_last_entry_large_;
    if (is_sockets_turn && !is_ring_full()) {
      admit_gateways(draft, epoch_);
      admit_sessions(draft, unix_ns, now_ns);
    }
    was_last_entry_large_ = is_large_one_next && draft.command_count == 0;
    if (was_last_entry_large_) take_submission(draft);
  }

  // Sessions take turns, so a flood from one delays another's cancel by only a few entries.
  void admit_sessions(Draft& draft, uint64_t unix_ns, uint64_t now_ns) {
    for (size_t turns_left = ready_sessions_.size(); turns_left > 0; --turns_left) {
      size_t count_max = std::min({market_.session_commands_max, market_.entry_commands_max - draft.command_count,
                                   (draft.bytes_max - draft.entry.size()) / kCommandBytesMax});
      if (count_max == 0 && draft.command_count > 0) return;
      LentSession& lent = *ready_sessions_.front();
      ready_sessions_.pop_front();
      // Python takes over if not even an empty entry has room for a command.
      if (count_max == 0)
        give_back(lent);
      else
        take_turn(lent, draft, count_max, unix_ns, now_ns);
    }
  }

  // As in `MemberRates`, cancels have a second burst of room beyond the member's rate.
  void take_turn(LentSession& lent, Draft& draft, size_t count_max, uint64_t unix_ns, uint64_t now_ns) {
    using enum OuchSession::ReadStatus;
    OuchSession& session = *lent.session;
    double now_s = static_cast<double>(now_ns) / 1e9;
    double excess_s = market_.rate_excess_s(session.member_id, now_s);
    if (excess_s >= market_.burst_s) {
      throttle(lent, now_s + excess_s - market_.burst_s);
      return;
    }

    uint32_t count = 0;
    bool is_over_rate = excess_s >= 0;
    auto status = session.read(*market_.engine, count_max, draft.entry, count, is_over_rate || holds_orders_back_);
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

    if (status == kConsumed)
      lent.has_input = false;
    else if (status == kWaitsForNextEntry)
      ready_sessions_.push_back(&lent);
    else if (status == kNeedsPython)
      give_back(lent);
    else if (is_over_rate)
      throttle(lent, now_s + excess_s);
    else
      hold(lent);
  }

  void hold(LentSession& lent) {
    lent.is_held = true;
    held_sessions_.push_back(&lent);
  }

  void throttle(LentSession& lent, double until_s) {
    market_.meters.note_throttled(lent.session->member_id);
    release_due_ns_ = std::min(release_due_ns_, static_cast<uint64_t>(until_s * 1e9) + 1);
    hold(lent);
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
  std::deque<Submission> submissions_;
  bool was_last_entry_large_ = false;
  std::optional<Draft> in_flight_;
  std::unordered_map<uint32_t, LentSession> sessions_;  // By session id.
  std::unordered_multimap<View, LentSession*> sessions_by_prefix_;
  std::deque<LentSession*> ready_sessions_;
  std::vector<LentSession*> held_sessions_;  // Their next request has to wait, and their sockets are not read.
  uint64_t release_due_ns_ = kNever;
  bool holds_orders_back_ = false;
  RingPage ring_;
  size_t ring_entries_max_;
  size_t ring_bytes_max_;
  bool had_last_page_rare_event_ = false;
  bool is_next_entry_awaited_ = false;  // Python has taken a returned session, which may have commands in that entry.
};

}  // namespace lockstep::loop
