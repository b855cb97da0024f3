// The native loop itself: one thread that does the socket I/O, disk writes and engine calls for the state machines.
//
// Lock order: the engine, the loop, the gateway links or event links, a wire.
#pragma once

#include "events/event_links.hpp"
#include "io/gateway_links.hpp"
#include "io/session_sockets.hpp"
#include "io/stall_meter.hpp"
#include "log/wal_framer.hpp"
#include "orders/order_entry_machine.hpp"

namespace lockstep::loop {

// The event loop of one grant. It drives the replication machine and, on a primary, the order entry machine.
//
// One thread calls `run`, and any other may call the rest. One lock guards both machines. It is never held during a
// wait, a disk write or the engine's work, so `end` returns at once whatever hangs. Frames and reports are sent under
// the lock, so none leaves after `end`.
class Loop {
 public:
  using Wires = std::vector<std::shared_ptr<Wire>>;

  // What the replica and the journal have yet to adopt.
  struct Progress {
    ReplicationMachine::Progress replication;
    std::vector<WalFramer::Frame> written;
  };

  // The state of order entry at the end of a grant, from which Python's sequencer continues.
  struct Remainder {
    uint64_t drafted_submissions;
    uint64_t last_ts_ns;
    std::optional<OrderEntryMachine::Draft> in_flight;
  };

  // After each flush, the loop polls for `busy_poll_ns` before it sleeps.
  explicit Loop(uint64_t busy_poll_ns) : busy_poll_ns_(busy_poll_ns) {
    for (Poller* poller : {&all_inputs_, &link_inputs_}) {
      if (!poller->add(wakeup_signal_.fd(), kWakeupKey)) throw_errno();
      if (!poller->add(session_sockets_.writable_fd(), kWritableKey)) throw_errno();
    }
  }

  ~Loop() {
    return_links();
    return_sessions();
  }

  // Has `run` add its stalls to these histograms, by `StallMeter::Cause`. Call this before `begin`.
  void record_stalls(std::shared_ptr<LatencyHistograms> stalls) {
    Lock lock(mutex_);
    stalls_ = std::move(stalls);
  }

  // Sets up order entry. A primary calls this before `begin`.
  void lead(std::shared_ptr<MarketContext> market, uint64_t epoch, uint64_t last_ts_ns) {
    Lock lock(mutex_);
    market_ = std::move(market);
    orders_.emplace(*market_, epoch, last_ts_ns);
  }

  // Starts the grant. `links` has a wire for each of its peers. If one cannot be borrowed, the grant ends at once.
  void begin(const ReplicationMachine::Grant& grant, const Wires& links, int wal_fd, WalFramer wal) {
    Lock lock(mutex_);
    if (replication_ || links.size() != grant.sync_ids.size() || grant.is_primary != orders_.has_value())
      throw std::logic_error("the grant does not fit this loop");
    replication_.emplace(grant);
    wal_.emplace(std::move(wal));
    wal_fd_ = wal_fd;
    envelope_ = grant.envelope;
    is_clustered_ = !envelope_.empty();
    for (const std::shared_ptr<Wire>& link : links) {
      if (!try_borrow_link(link)) replication().end("a link is busy");
    }
    flush_outputs();
  }

  // Serves until the grant has ended and no write is under way. Returns the entries that remain to be written.
  std::vector<LogEntry> run() {
    ShortTimeSlice short_slice;
    Lock lock(mutex_);
    try {
      meter_.emplace(stalls_);
      blocked_since_ns_ = kNotBlocked;
      read_links();
      while (replication().is_active()) {
        bool has_advanced = advance_wal(lock);
        if (!has_advanced) has_advanced = apply_committed_entry(lock);
        if (!has_advanced) {
          wait_and_read(lock);
          propose_next_entry(lock);
        }
        flush_outputs();
      }
    } catch (...) {
      if (!lock.owns_lock()) lock.lock();
      replication().end("a fault");
      flush_outputs();
      throw;
    }
    meter_->begin_step(StallMeter::kIdle);
    meter_.reset();
    return replication().begin_write();
  }

  // --- Calls from the replica and the journal ---

  void end(View reason) {
    update([&] { replication().end(reason); });
  }

  void renew(uint64_t lease_until_ns, uint64_t echo_ns, uint64_t applied_index) {
    Lock lock(mutex_);
    replication().renew(lease_until_ns, echo_ns, applied_index);
  }

  // The replica asks because the disk can hang in this write while no entry is in flight.
  bool is_writing_durable_mark() {
    Lock lock(mutex_);
    return is_writing_durable_mark_;
  }

  void free_lap(uint64_t lap) {
    update([&] { wal_.value().free_lap(lap); });
  }

  void extend_wal(size_t stripes) {
    update([&] { wal_.value().extend(stripes); });
  }

  // While the loop's thread is blocked, this call reads the links in its place, so heartbeats and fencing go on.
  Progress take_progress() {
    Lock lock(mutex_);
    bool is_stalled = blocked_since_ns_ != kNotBlocked && monotonic_ns() - blocked_since_ns_ > kStalledAfterNs;
    if (is_stalled) read_links();
    return {.replication = replication().take_progress(), .written = std::exchange(written_, {})};
  }

  // --- Calls from the market ---

  // Readable when Python should call `take_page`.
  int ring_fd() const { return ring_signal_.fd(); }

  void set_clock(int64_t unix_minus_boot_ns) {
    Lock lock(mutex_);
    // After a step of the clock, one of the engine's timers may be due.
    if (std::abs(unix_minus_boot_ns - unix_minus_boot_ns_) > kClockStepNs) wake();
    unix_minus_boot_ns_ = unix_minus_boot_ns;
  }

  // Queues `count` command records from Python.
  void submit(View records, uint32_t count) {
    update([&] {
      if (replication().is_active()) orders_.value().submit(records, count);
    });
  }

  // While `holds` is set, OUCH sessions can only cancel, and Python decides on the gateways' commands.
  void hold_orders_back(bool holds) {
    Lock lock(mutex_);
    if (holds == orders_.value().holds_orders_back()) return;
    orders_->hold_orders_back(holds);
    wake();
  }

  // Reads and answers the gateway links from now on.
  void serve(std::shared_ptr<GatewayLinks> gateways) {
    update([&] {
      if (!all_inputs_.add(gateways->input_fd(), kGatewaysKey)) throw_errno();
      gateways_ = std::move(gateways);
    });
  }

  // Publishes each entry's events from now on, as soon as it is applied.
  void publish_to(std::shared_ptr<EventLinks> event_links) {
    Lock lock(mutex_);
    event_links_ = std::move(event_links);
  }

  // Wakes the loop for gateway frames that did not come from a socket.
  void look_again() {
    Lock lock(mutex_);
    wake();
  }

  // Lends an OUCH session and its socket to the loop. Returns false if Python has to keep them.
  bool lend(std::shared_ptr<OuchSession> session, std::shared_ptr<Wire> wire) {
    Lock lock(mutex_);
    if (!replication().is_active()) return false;
    if (!session_sockets_.add(session->id, std::move(wire))) return false;
    if (!orders_.value().lend(session, monotonic_ns())) {
      session_sockets_.remove(session->id);
      return false;
    }
    wake();
    return true;
  }

  // Returns an OUCH session to Python, if it is lent.
  void recall(uint32_t session_id) {
    update([&] {
      OrderEntryMachine::LentSession* lent = orders_.value().find(session_id);
      if (lent) orders_->give_back(*lent);
    });
  }

  // Empties the ring. After an empty page, the next entry makes `ring_fd` readable. After any other page Python comes
  // back on a timer, so only an urgent entry does.
  OrderEntryMachine::RingPage take_page() {
    Lock lock(mutex_);
    if (orders_.value().is_ring_full()) wake();
    was_last_page_empty_ = orders_->is_ring_empty();
    ring_signal_.clear();
    return orders_->take_page();
  }

  // Call this after `run` has returned.
  Remainder remainder() {
    Lock lock(mutex_);
    return {.drafted_submissions = orders_.value().drafted_submissions(),
            .last_ts_ns = orders_->last_ts_ns(),
            .in_flight = orders_->in_flight()};
  }

 private:
  using Lock = std::unique_lock<std::mutex>;

  // The keys in the pollers. An OUCH session's key is its id, which is below all of these.
  static constexpr uint64_t kWakeupKey = uint64_t{1} << 32;
  static constexpr uint64_t kGatewaysKey = kWakeupKey + 1;
  static constexpr uint64_t kWritableKey = kWakeupKey + 2;
  static constexpr uint64_t kFirstLinkKey = kWakeupKey + 3;

  static constexpr uint64_t kNsPerMs = 1'000'000;
  static constexpr uint64_t kStalledAfterNs = 5 * kNsPerMs;
  static constexpr uint64_t kDurableMarkDelayNs = 25 * kNsPerMs;
  static constexpr uint64_t kLongestWaitNs = 1000 * kNsPerMs;
  static constexpr int64_t kClockStepNs = kNsPerMs;

  // Special values of `blocked_since_ns_`. Until `run` starts, the thread counts as blocked since long ago.
  static constexpr uint64_t kNotBlocked = 0;
  static constexpr uint64_t kNotStarted = 1;

  // Throws before `begin`.
  ReplicationMachine& replication() { return replication_.value(); }

  uint64_t unix_ns() const {
    int64_t now_ns = static_cast<int64_t>(boot_ns()) + unix_minus_boot_ns_;
    return static_cast<uint64_t>(std::max<int64_t>(now_ns, 0));
  }

  void wake() {
    if (is_waiting_) wakeup_signal_.set();
  }

  // Changes the machines from another thread, performs their output, and wakes the loop's thread.
  void update(auto&& work) {
    Lock lock(mutex_);
    work();
    flush_outputs();
    wake();
  }

  // Runs work that may block. If that throws, the lock stays released.
  void run_unlocked(Lock& lock, StallMeter::Cause cause, auto&& work) {
    blocked_since_ns_ = monotonic_ns();
    lock.unlock();
    meter_->begin_step(cause);
    work();
    relock(lock);
    blocked_since_ns_ = kNotBlocked;
  }

  // Under the lock, the loop's thread reads, decodes, encodes and sends.
  void relock(Lock& lock) {
    if (!lock.try_lock()) {
      meter_->begin_step(StallMeter::kLock);
      lock.lock();
    }
    meter_->begin_step(StallMeter::kSockets);
  }

  // Does what the machines have asked for: sends their frames, returns sockets to Python, and signals the ring.
  void flush_outputs() {
    for (const ReplicationMachine::OutgoingFrame& frame : replication().outbox) {
      Wire& link = *links_.at(frame.peer);
      link.loop_sent_bytes += frame.bytes.size();
      bool is_accepted = link.send(LinkFrames::pack(frame.bytes));
      if (!is_accepted) replication().end("a link closed");
    }
    replication().outbox.clear();
    if (!replication().is_active()) {
      return_links();
      return_sessions();
    }
    if (!orders_) return;
    return_released_wires();
    if (!orders_->is_ring_empty() && (orders_->is_ring_urgent || was_last_page_empty_)) ring_signal_.set();
  }

  // --- Borrowing and returning sockets ---

  // `link` is null if its connection is gone.
  bool try_borrow_link(const std::shared_ptr<Wire>& link) {
    if (!link || !link->try_lend()) return false;
    uint64_t key = kFirstLinkKey + links_.size();
    links_.push_back(link);
    if (!all_inputs_.add(link->fd(), key)) return false;
    return link_inputs_.add(link->fd(), key);
  }

  void return_links() {
    for (const std::shared_ptr<Wire>& link : std::exchange(links_, {})) {
      all_inputs_.remove(link->fd());
      link_inputs_.remove(link->fd());
      link->give_back();
    }
  }

  void return_sessions() {
    if (!orders_) return;
    orders_->give_back_all();
    return_released_wires();
  }

  // Returns the sockets of the sessions that the order entry machine has given back.
  void return_released_wires() {
    for (uint32_t session_id : std::exchange(orders_->released_session_ids, {})) session_sockets_.remove(session_id);
  }

  // --- Reading sockets ---

  // Health reports go to the replica without ending the grant.
  bool is_health_report(View frame) const {
    return frame.starts_with(envelope_) && tag_of(frame.substr(envelope_.size())) == kHealth;
  }

  void read_link(size_t peer) {
    Wire& link = *links_[peer];
    View stop_reason = link.offer_frames([&](View frame) {
      if (is_health_report(frame)) return false;
      bool is_taken = replication().on_frame(peer, frame);
      if (is_taken) link.loop_received_bytes += frame.size();
      return is_taken;
    });
    if (!stop_reason.empty()) replication().end(stop_reason);
  }

  void read_links() {
    for (size_t peer = 0; peer < links_.size(); ++peer) read_link(peer);
    flush_outputs();
  }

  void read_session(uint32_t session_id, uint64_t now_ns) {
    OrderEntryMachine::LentSession* lent = orders_->find(session_id);
    if (!lent) return;
    if (lent->is_held) session_sockets_.pause(session_id);
    if (lent->has_input) return;
    bool is_open = session_sockets_.read(session_id, lent->session->input);
    if (is_open)
      orders_->on_input(*lent, now_ns);
    else
      orders_->give_back(*lent);
  }

  bool has_waiting_commands() {
    if (orders_->has_work()) return true;
    if (!gateways_ || orders_->is_ring_full()) return false;
    return gateways_->with_machine([](GatewayLinkMachine& machine) { return machine.has_work(); });
  }

  // Returns 0 if the engine's next timer is due.
  uint64_t ns_until_timer() const {
    uint64_t log_time_ns = std::max(unix_ns(), orders_->last_ts_ns());
    return next_timer_ns_ - std::min(next_timer_ns_, log_time_ns);
  }

  // Why the loop has nothing to do.
  StallMeter::Cause cause_of_wait() {
    if (!replication().unwritten().empty()) return StallMeter::kCheckpoint;
    if (!orders_) return StallMeter::kIdle;
    if (orders_->in_flight()) return StallMeter::kFollower;
    return orders_->is_ring_full() ? StallMeter::kRing : StallMeter::kIdle;
  }

  // Sleeps until there is input or something falls due, and reads that input.
  void wait_and_read(Lock& lock) {
    bool may_draft = orders_ && !orders_->in_flight();
    // Clients' sockets are watched only while their commands could go into an entry.
    bool takes_orders = may_draft && !orders_->is_ring_full();
    uint64_t now_ns = monotonic_ns();
    uint64_t wait_ns = kLongestWaitNs;
    if (wal_->needs_durable_mark()) wait_ns = durable_mark_due_ns_ - std::min(durable_mark_due_ns_, now_ns);
    if (takes_orders) {
      orders_->release_held_sessions(now_ns);
      session_sockets_.resume_if([&](uint32_t session_id) { return !orders_->find(session_id)->has_input; });
      wait_ns = std::min({wait_ns, ns_until_timer(), orders_->release_due_ns() - now_ns});
    }
    bool is_busy_polling = now_ns < busy_poll_until_ns_;
    if (is_busy_polling || (may_draft && has_waiting_commands())) wait_ns = 0;
    int wait_ms = static_cast<int>((wait_ns + kNsPerMs - 1) / kNsPerMs);
    Poller& poller = takes_orders ? all_inputs_ : link_inputs_;

    is_waiting_ = true;
    meter_->begin_step(cause_of_wait());
    lock.unlock();
    std::span<const epoll_event> events = poller.wait(wait_ms);
    if (is_busy_polling && events.empty()) sched_yield();
    relock(lock);
    is_waiting_ = false;
    wakeup_signal_.clear();

    read_inputs(events);
    flush_outputs();
  }

  void read_inputs(std::span<const epoll_event> events) {
    uint64_t now_ns = monotonic_ns();
    for (const epoll_event& event : events) {
      if (!replication().is_active()) break;
      uint64_t key = event.data.u64;
      if (key >= kFirstLinkKey)
        read_link(key - kFirstLinkKey);
      else if (key == kGatewaysKey)
        gateways_->read_for_loop();
      else if (key == kWritableKey)
        session_sockets_.flush_writable();
      else if (key != kWakeupKey)
        read_session(static_cast<uint32_t>(key), now_ns);
    }
  }

  // --- Drafting an entry ---

  // Drafts and proposes an entry if none is in flight, and commands wait or a timer is due.
  void propose_next_entry(Lock& lock) {
    if (!orders_ || orders_->in_flight() || !replication().is_active()) return;
    if (!has_waiting_commands() && ns_until_timer() > 0) return;
    // The engine comes first in the lock order, so the loop's lock has to be released to wait for it.
    Lock engine_lock(market_->engine_mutex, std::try_to_lock);
    if (!engine_lock.owns_lock()) run_unlocked(lock, StallMeter::kQuery, [&] { engine_lock.lock(); });
    next_timer_ns_ = market_->engine->next_timer_ns();
    uint64_t unix_now_ns = unix_ns();
    uint64_t now_ns = monotonic_ns();
    size_t bytes_max = wal_->frame_bytes_max();
    if (orders_->is_submission_too_large(bytes_max)) replication().end("large batches");
    if (!replication().may_propose(boot_ns())) return;

    auto admit_gateways = [&](OrderEntryMachine::Draft& draft, uint64_t epoch) {
      if (!gateways_) return;
      gateways_->update([&](GatewayLinkMachine& machine) {
        if (orders_->holds_orders_back())
          machine.pass_all();
        else
          machine.admit(*market_, draft, epoch, unix_now_ns, now_ns);
      });
    };
    bool is_drafted =
        orders_->draft_entry(replication().last_index() + 1, bytes_max, unix_now_ns, now_ns, admit_gateways);
    if (is_drafted) replication().propose(orders_->in_flight()->entry);
  }

  // --- The write-ahead log ---

  // Writes a frame or a durable mark, or begins a lap. Returns false if none of these can be done now.
  bool advance_wal(Lock& lock) {
    std::span<const LogEntry> entries = replication().next_flush(wal_->frame_bytes_max());
    bool has_entries = !entries.empty();
    if (has_entries && entries[0].bytes.size() > wal_->frame_bytes_max()) {
      replication().end("large batches");
      return true;
    }
    if (has_entries && wal_->fits(entries)) {
      write_entries(lock, entries.size());
      return true;
    }
    if (wal_->needs_durable_mark()) {
      // A full lap gets its mark at once. Otherwise the mark waits, since a next frame would have the same effect.
      if (!has_entries && monotonic_ns() < durable_mark_due_ns_) return false;
      write_durable_mark(lock);
      return true;
    }
    if (!has_entries) return false;
    return wal_->try_begin_lap();
  }

  void write_entries(Lock& lock, size_t count) {
    std::vector<LogEntry> entries = replication().begin_write(count);
    // A follower may know of committed entries that a later flush writes.
    uint64_t committed = is_clustered_ ? std::min(replication().committed(), entries.back().index) : 0;
    WalFramer::Frame frame = wal_->next_frame(entries, committed);
    run_unlocked(lock, StallMeter::kDisk, [&] {
      write_to_wal(frame.write);
      sync_wal();
    });
    uint64_t now_ns = monotonic_ns();
    durable_mark_due_ns_ = now_ns + kDurableMarkDelayNs;
    busy_poll_until_ns_ = now_ns + busy_poll_ns_;
    if (orders_) orders_->in_flight()->times.written_ns = now_ns;
    written_.push_back(std::move(frame));
    replication().flushed(entries.back().index, entries.back().digest);
    if (wal_->is_key_used_up()) replication().end("a new encryption salt");
  }

  void write_durable_mark(Lock& lock) {
    is_writing_durable_mark_ = true;
    WalFramer::FileWrite mark = wal_->mark_durable();
    run_unlocked(lock, StallMeter::kDisk, [&] { write_to_wal(mark); });
    is_writing_durable_mark_ = false;
  }

  // A full disk can cause a short write without an error, which counts as a failure too.
  void write_to_wal(const WalFramer::FileWrite& write) const {
    write.for_each_part([&](size_t offset, View part) {
      ssize_t size;
      do {
        size = pwrite(wal_fd_, part.data(), part.size(), static_cast<off_t>(offset));
      } while (size < 0 && errno == EINTR);
      if (size != std::ssize(part)) throw_errno(size < 0 ? errno : EIO);
    });
  }

  void sync_wal() const {
    while (fdatasync(wal_fd_) != 0) {
      if (errno != EINTR) throw_errno();
    }
  }

  // --- Applying and answering an entry ---

  // Applies the entry in flight and sends its reports. Returns false if there is none, or it is not committed yet.
  // The engine stays locked until the ring has the events, so that no query is ahead of them.
  bool apply_committed_entry(Lock& lock) {
    if (!orders_ || !orders_->in_flight()) return false;
    OrderEntryMachine::Draft& draft = *orders_->in_flight();
    if (replication().committed() < draft.index) return false;

    Lock engine_lock(market_->engine_mutex, std::defer_lock);
    EnginePort::Result result;
    run_unlocked(lock, StallMeter::kQuery, [&] {
      engine_lock.lock();
      meter_->begin_step(StallMeter::kEngine);
      draft.times.committed_ns = monotonic_ns();
      result = market_->engine->apply(draft.entry);
      draft.times.matched_ns = monotonic_ns();
    });
    next_timer_ns_ = market_->engine->next_timer_ns();

    auto send_packets = [&](uint32_t session_id, View packets) { return session_sockets_.send(session_id, packets); };
    orders_->answer(result, send_packets, monotonic_ns);
    if (gateways_) gateways_->update([&](GatewayLinkMachine& machine) { answer_gateways(machine); });
    if (event_links_) publish_events();
    // Without a follower, no other copy would show that this entry was acknowledged. So the mark is due at once.
    if (links_.empty()) durable_mark_due_ns_ = 0;
    return true;
  }

  // Answers the newest entry of the ring, after any earlier ones that had to wait for an entry that Python answered.
  void answer_gateways(GatewayLinkMachine& machine) {
    const std::vector<OrderEntryMachine::AppliedEntry>& ring = orders_->ring_entries();
    // If Python has already taken the next entry to answer, this wraps around to a position beyond the ring.
    uint64_t position = machine.answered_index + 1 - ring.front().draft.index;
    while (position < ring.size() && replication().is_active()) {
      bool is_answered = machine.answer(ring[position].batch, /*left_to_python=*/nullptr);
      if (!is_answered) break;
      ++position;
    }
    orders_->is_ring_urgent |= position != ring.size();
  }

  // Publishes the ring's entries, unless Python has yet to publish earlier ones. It then has to do these too.
  void publish_events() {
    auto batch_of = [](const OrderEntryMachine::AppliedEntry& applied) { return View(applied.batch); };
    bool is_published = event_links_->publish(orders_->ring_entries() | std::views::transform(batch_of));
    orders_->is_ring_urgent |= !is_published;
  }

  std::mutex mutex_;
  EventFd wakeup_signal_;  // Interrupts the wait of the loop's thread.
  EventFd ring_signal_;
  Poller all_inputs_;
  Poller link_inputs_;  // Has no input of clients.
  SessionSockets session_sockets_{all_inputs_};

  std::optional<ReplicationMachine> replication_;
  std::optional<WalFramer> wal_;
  std::vector<WalFramer::Frame> written_;  // The journal has yet to adopt these.
  std::shared_ptr<MarketContext> market_;
  std::shared_ptr<GatewayLinks> gateways_;
  std::shared_ptr<EventLinks> event_links_;
  std::optional<OrderEntryMachine> orders_;  // Only a primary has one.
  Wires links_;  // The replication links, in the order of the grant's peers.
  std::string envelope_;
  int wal_fd_ = -1;
  std::shared_ptr<LatencyHistograms> stalls_;
  std::optional<StallMeter> meter_;  // Only the loop's thread uses it, also without the lock.

  int64_t unix_minus_boot_ns_ = 0;
  uint64_t next_timer_ns_ = 0;  // In log time. It starts as due, so that the first pass asks the engine.
  uint64_t durable_mark_due_ns_ = 0;
  uint64_t busy_poll_ns_ = 0;
  uint64_t busy_poll_until_ns_ = 0;
  uint64_t blocked_since_ns_ = kNotStarted;

  bool is_waiting_ = false;
  bool is_writing_durable_mark_ = false;
  bool was_last_page_empty_ = true;
  bool is_clustered_ = false;
};

}  // namespace lockstep::loop
