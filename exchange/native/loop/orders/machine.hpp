// A primary's order entry, without I/O: admission, entries, reports, and the ring for Python.
//
//     queue, sessions ─▶ draft ─▶ (log, engine) ─▶ answer ─▶ sessions, ring
//
// One entry is in flight at a time. A session is either here with both directions, or in Python. Its
// return has a place in the ring, so each entry is reported to it by exactly one of the two.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <optional>

#include "orders/meters.hpp"
#include "orders/session.hpp"

namespace lockstep::loop {

// What outlasts a grant.
struct Market {
  EnginePort* engine = nullptr;
  std::mutex engine_lock;  // Python's queries take it too
  Meters meters;
  Histograms latencies;
  OuchTables tables;
  size_t entry_commands = 0, entry_bytes = 0, session_commands = 0;
  double command_s = 0, burst_s = 0;  // of a member's rate; 0 = any
};

// Monotonic nanoseconds.
struct StageTimes {
  uint64_t sequenced = 0, written = 0, committed = 0, matched = 0;
};

// Commands of one session in one entry: a row of the access log.
struct Origin {
  uint64_t log_index, ts_ns, arrival_ts_ns;
  uint32_t session_id, member_id, first_command_no, count;
};

class OrderMachine {
 public:
  // At either limit no session is read, while the queue, which Python bounds, goes on.
  static constexpr size_t kRingEntries = 1024, kRingBytes = 4 << 20;
  static constexpr size_t kCommandBytes = 96;  // the longest record that a session makes

  struct Lent {
    std::shared_ptr<Session> session;
    uint64_t arrived_ns = 0;
    bool is_ready = false, is_unusual = false;
    std::string output{};
    uint32_t output_count = 0;
    size_t event_at = 0;  // the last event that was written to `output`
  };
  struct Draft {
    uint64_t index = 0, ts_ns = 0;
    uint32_t count = 0, submissions = 0;  // those of the queue come first
    std::string entry{};
    StageTimes times{};
    std::vector<Origin> origins{};
    std::vector<uint64_t> arrived_ns{};
  };
  struct Applied {
    Draft draft;
    std::string batch;
    Digest events_digest;
    uint32_t rules_version;
  };
  struct Returned {
    size_t place;  // before this entry of the page
    uint32_t session_id, in_flight;  // its commands in that entry
  };
  struct Page {
    std::vector<Applied> entries;
    std::vector<Returned> returned;
    std::map<uint32_t, uint64_t> packets;  // sent to each session
    size_t bytes = 0;
  };

  std::vector<uint32_t> released;  // sessions whose sockets the driver has yet to let go
  bool is_urgent = false;  // somebody in Python waits for the ring

  OrderMachine(Market& market, uint64_t epoch, uint64_t last_ts_ns)
      : market_(market), epoch_(epoch), last_ts_ns_(last_ts_ns) {}

  std::optional<Draft>& in_flight() { return in_flight_; }
  const std::vector<Applied>& ring() const { return ring_.entries; }
  uint64_t last_ts_ns() const { return last_ts_ns_; }
  uint64_t drafted_submissions() const { return drafted_submissions_; }
  bool has_news() const { return !ring_.entries.empty() || !ring_.returned.empty(); }
  bool is_ring_full() const { return ring_.entries.size() >= kRingEntries || ring_.bytes >= kRingBytes; }
  bool has_work() const { return queue_.submissions || (!ready_.empty() && !is_ring_full()); }

  // Queues Python's commands; false if they would leave the sessions less than half an entry.
  bool submit(View body, uint32_t count) {
    if (2 * (queue_.count + count) > market_.entry_commands ||
        2 * (queue_.entry.size() + body.size()) > market_.entry_bytes)
      return false;
    queue_.entry += body, queue_.count += count, ++queue_.submissions;
    return true;
  }

  // Python has reported all entries that it took. False if it has to report one in the ring too.
  bool lend(std::shared_ptr<Session> session, uint64_t now_ns) {
    for (const Applied& one : ring_.entries)
      if (one.batch.find(session->prefix) != View::npos || recalls_all(one.batch)) return false;
    auto [at, is_new] = lent_.try_emplace(session->id, Lent{session});
    if (!is_new) throw std::logic_error("the session is lent already");
    by_prefix_.emplace(session->prefix, &at->second);
    on_input(at->second, now_ns);
    return true;
  }

  Lent* find(uint32_t session_id) {
    auto found = lent_.find(session_id);
    return found == lent_.end() ? nullptr : &found->second;
  }

  // The driver has added to the input of a session. It adds no more while that `is_ready`.
  void on_input(Lent& lent, uint64_t now_ns) {
    lent.arrived_ns = now_ns, lent.is_ready = true;
    ready_.push_back(&lent);
  }

  void give_back(Lent& lent) {
    uint32_t id = lent.session->id, in_flight = 0;
    if (in_flight_)
      for (const Origin& origin : in_flight_->origins) in_flight += origin.session_id == id ? origin.count : 0;
    ring_.returned.push_back({ring_.entries.size(), id, in_flight});
    released.push_back(id);
    is_urgent = true;
    std::erase(ready_, &lent);
    auto at = by_prefix_.equal_range(lent.session->prefix).first;
    while (at->second != &lent) ++at;
    by_prefix_.erase(at);
    lent_.erase(id);
  }
  void give_back_all() {
    while (!lent_.empty()) give_back(lent_.begin()->second);
  }

  // Makes `in_flight` if anything waits or a timer is due. Needs the engine.
  bool draft(uint64_t index, uint64_t unix_ns, uint64_t now_ns, auto&& admit_gateways) {
    Draft& next = in_flight_.emplace(std::exchange(queue_, {}));
    next.index = index, next.ts_ns = std::max(unix_ns, last_ts_ns_), next.times.sequenced = now_ns;
    if (!is_ring_full()) admit_gateways(next, epoch_), admit(next, unix_ns, now_ns);
    if (!next.count && !next.submissions && market_.engine->next_timer_ns() > next.ts_ns)
      return in_flight_.reset(), false;
    std::string head;
    append(head, uint32_t{}, uint16_t{1}, uint16_t{}, index, epoch_, next.ts_ns, next.count,
           static_cast<uint32_t>(next.entry.size()));
    sign(next.entry.insert(0, head), 0);
    last_ts_ns_ = next.ts_ns, drafted_submissions_ += next.submissions;
    return true;
  }

  // The entry in flight is committed and applied. `send(id, packets)` is false for a slow reader.
  void answer(const EnginePort::Result& result, auto&& send, auto&& now_ns) {
    View batch = result.batch;
    if (ouch::little<uint16_t>(batch, 2) != kApplied || ouch::little<uint64_t>(batch, 8) != in_flight_->index)
      throw std::runtime_error("the engine did not apply entry " + std::to_string(in_flight_->index));
    if (recalls_all(batch)) give_back_all();
    std::vector<Lent*> slow;
    for (Lent* lent : report(batch)) {
      if (lent->is_unusual) {
        give_back(*lent);
        continue;
      }
      ring_.packets[lent->session->id] += lent->output_count;
      if (lent->output_count && !send(lent->session->id, View(lent->output))) slow.push_back(lent);
      lent->output.clear(), lent->output_count = 0, lent->event_at = 0;
    }
    measure(*in_flight_, now_ns());
    bool follows_return = !ring_.returned.empty() || std::exchange(is_awaited_, false);
    ring_.bytes += batch.size();
    ring_.entries.push_back(
        {std::move(*in_flight_), std::string(batch), Digest(result.events_digest), result.rules_version});
    in_flight_.reset();
    is_urgent |= follows_return || ring_.entries.back().draft.submissions || is_ring_full();
    for (Lent* lent : slow) give_back(*lent);
  }

  Page take() {
    is_urgent = false;
    is_awaited_ |= !ring_.returned.empty();
    return std::exchange(ring_, {});
  }

 private:
  static constexpr uint16_t kApplied = 0;

  // Sessions take turns, so a flood delays nobody else's cancel by more than a few entries.
  void admit(Draft& next, uint64_t unix_ns, uint64_t now_ns) {
    double now_s = static_cast<double>(now_ns) / 1e9;
    for (size_t turns = ready_.size(); turns--;) {
      size_t room = std::min({market_.session_commands, market_.entry_commands - next.count,
                              (market_.entry_bytes - next.entry.size()) / kCommandBytes});
      if (!room && next.count) return;
      Lent& lent = *ready_.front();
      Session& session = *lent.session;
      ready_.pop_front();
      uint32_t count = 0;
      bool is_over_rate = market_.command_s && market_.meters.charge(session.member_id, now_s, 0) >= market_.burst_s;
      auto stop =
          is_over_rate || !room ? Session::Stop::kUnusual : session.read(*market_.engine, room, next.entry, count);
      if (count) {
        market_.meters.charge(session.member_id, now_s, count * market_.command_s);
        uint64_t arrival_ns = unix_ns - (now_ns - lent.arrived_ns);
        next.origins.push_back({next.index, next.ts_ns, arrival_ns, session.id, session.member_id, next.count, count});
        next.arrived_ns.push_back(lent.arrived_ns);
        next.count += count;
      }
      lent.is_ready = stop == Session::Stop::kNextEntry;
      if (lent.is_ready) ready_.push_back(&lent);
      if (stop == Session::Stop::kUnusual) give_back(lent);
    }
  }

  bool recalls_all(View batch) const {
    bool is_found = false;
    ouch::each_event(batch, [&](size_t at, View) { is_found |= is_among(market_.tables.recalling_kinds, batch, at); });
    return is_found;
  }
  static bool is_among(const std::string& kinds, View batch, size_t at) {
    return kinds.at(static_cast<uint8_t>(batch[at + 2]));
  }

  // Writes each session's `output`, and returns those that the batch concerns.
  std::vector<Lent*> report(View batch) {
    std::vector<Lent*> concerned;
    ouch::each_event(batch, [&](size_t at, View content) {
      if (!is_among(market_.tables.reported_kinds, batch, at)) return;
      ouch::each_prefix(content, [&](View prefix) {
        auto [one, end] = by_prefix_.equal_range(prefix);
        is_urgent |= one == end;  // Python may have that login
        for (; one != end; ++one) {
          Lent& lent = *one->second;
          if (!lent.event_at) concerned.push_back(&lent);
          if (std::exchange(lent.event_at, at) != at && !lent.is_unusual)
            lent.is_unusual = !lent.session->report(market_.tables, batch, at, content, lent.output, lent.output_count);
        }
      });
    });
    return concerned;
  }

  void measure(const Draft& done, uint64_t answered_ns) {
    Histograms& to = market_.latencies;
    const StageTimes& times = done.times;
    uint64_t count = 0;
    for (size_t at = 0; at < done.origins.size(); ++at) {
      const Origin& origin = done.origins[at];
      for (int64_t key : {int64_t{Histograms::kQueue}, int64_t{origin.member_id}})
        to.add(key, times.sequenced - done.arrived_ns[at], origin.count);
      to.add(Histograms::kTotal, answered_ns - done.arrived_ns[at], origin.count);
      count += origin.count;
    }
    if (!count) return;
    to.add(Histograms::kLog, times.written - times.sequenced, count);
    to.add(Histograms::kReplicate, times.committed - times.written, count);
    to.add(Histograms::kMatch, times.matched - times.committed, count);
    to.add(Histograms::kReply, answered_ns - times.matched, count);
  }

  Market& market_;
  uint64_t epoch_, last_ts_ns_, drafted_submissions_ = 0;
  Draft queue_;
  std::optional<Draft> in_flight_;
  std::unordered_map<uint32_t, Lent> lent_;
  std::unordered_multimap<View, Lent*> by_prefix_;
  std::deque<Lent*> ready_;
  Page ring_;
  bool is_awaited_ = false;  // a returned session may have commands in the next entry
};

}  // namespace lockstep::loop
