// Drives the state machines for the time of one grant: sockets, disk and engine on one thread.
//
// `run` is that thread; any other may call the rest. One lock guards both machines. It is never held
// during a wait, a disk write or the engine's work, so `end` returns at once whatever hangs. Frames
// and reports are sent under it, so none leaves after `end`.
//
// Lock order: engine, this, the gateways, a wire.
#pragma once

#include "io/gateways.hpp"
#include "log/wal.hpp"
#include "orders/machine.hpp"

namespace lockstep::loop {

class Loop {
 public:
  using Wires = std::vector<std::shared_ptr<Wire>>;
  struct Remainder {
    uint64_t drafted_submissions, last_ts_ns;
    std::optional<OrderMachine::Draft> in_flight;
  };

  explicit Loop(uint64_t busy_poll_ns) : busy_poll_ns_(busy_poll_ns) {
    if (!everything_.add(wake_.fd(), kWake) || !only_links_.add(wake_.fd(), kWake)) throw_errno();
  }
  ~Loop() { let_go(); }

  // On a primary, before `begin`.
  void lead(std::shared_ptr<Market> market, uint64_t epoch, uint64_t last_ts_ns) {
    Lock held(lock_);
    market_ = std::move(market);
    orders_.emplace(*market_, epoch, last_ts_ns);
  }

  // `links` has a wire for each peer of the grant. If one cannot be lent, the grant ends.
  void begin(const LogMachine::Grant& grant, const Wires& links, int wal_fd, WalFramer wal) {
    Lock held(lock_);
    if (log_ || links.size() != grant.sync_ids.size() || grant.leads != orders_.has_value())
      throw std::logic_error("the grant does not fit this loop");
    log_.emplace(grant), wal_.emplace(std::move(wal));
    wal_fd_ = wal_fd, envelope_ = grant.envelope, is_replicated_ = !envelope_.empty();
    for (const auto& link : links) {
      uint64_t key = kFirstLink + links_.size();
      bool is_lent = link && link->lend();
      if (is_lent) links_.push_back(link);
      if (!is_lent || !everything_.add(link->fd(), key) || !only_links_.add(link->fd(), key))
        log().end("a link is busy");
    }
    settle();
  }

  // Serves until the grant has ended and no write is under way. Returns the entries left to write.
  std::vector<Entry> run() {
    ShortSlice prompt;
    Lock held(lock_);
    try {
      away_since_ns_ = 0;
      read_links();
      while (log().is_on()) {
        if (!write(held) && !apply(held)) {
          wait(held);
          draft(held);
        }
        settle();
      }
    } catch (...) {
      if (!held) held.lock();
      log().end("a fault");
      settle();
      throw;
    }
    return log().begin_write();
  }

  // --- for the replica and the journal ---

  void end(View why) {
    change([&] { log().end(why); });
  }
  void renew(uint64_t lease_until_ns, uint64_t echo_ns, uint64_t applied_index) {
    Lock held(lock_);
    log().renew(lease_until_ns, echo_ns, applied_index);
  }
  // Whether it writes a note, in which the disk can hang with no entry in flight.
  bool is_noting() {
    Lock held(lock_);
    return is_noting_;
  }
  void free_lap(uint64_t lap) {
    change([&] { wal_.value().free_lap(lap); });
  }

  // While the thread is held up, this call reads the links for it, so heartbeats and fencing go on.
  std::pair<LogMachine::Progress, std::vector<WalFramer::Written>> take_progress() {
    Lock held(lock_);
    if (away_since_ns_ && monotonic_ns() - away_since_ns_ > kHeldUpNs) read_links();
    return {log().take(), std::exchange(written_, {})};
  }

  // --- for the market ---

  int ring_fd() const { return news_.fd(); }

  void set_clock(int64_t unix_minus_boot_ns) {
    Lock held(lock_);
    if (std::abs(unix_minus_boot_ns - clock_offset_ns_) > 1'000'000) wake();  // a timer may be due
    clock_offset_ns_ = unix_minus_boot_ns;
  }

  void submit(View body, uint32_t count) {
    change([&] {
      if (log().is_on() && !orders_.value().submit(body, count)) log().end("large batches");
    });
  }

  // Reads and answers the gateway links from now on.
  void serve(std::shared_ptr<Gateways> gateways) {
    change([&] {
      if (!everything_.add(gateways->input_fd(), kGateways)) throw_errno();
      gateways_ = std::move(gateways);
    });
  }

  bool lend(std::shared_ptr<Session> session, std::shared_ptr<Wire> wire) {
    Lock held(lock_);
    if (!log().is_on() || !wire->lend()) return false;
    if (!everything_.add(wire->fd(), session->id) || !orders_.value().lend(session, monotonic_ns())) {
      everything_.remove(wire->fd());
      return wire->give_back(), false;
    }
    sockets_[session->id] = std::move(wire);
    wake();
    return true;
  }

  void recall(uint32_t session_id) {
    change([&] {
      if (auto* lent = orders_.value().find(session_id)) orders_->give_back(*lent);
    });
  }

  // After an empty page, the next entry makes `ring_fd` readable. Otherwise only an urgent one does.
  OrderMachine::Page take_page() {
    Lock held(lock_);
    if (orders_.value().is_ring_full()) wake();
    is_reader_idle_ = !orders_->has_news();
    news_.clear();
    return orders_->take();
  }

  // After `run`.
  Remainder remainder() {
    Lock held(lock_);
    return {orders_.value().drafted_submissions(), orders_->last_ts_ns(), orders_->in_flight()};
  }

 private:
  using Lock = std::unique_lock<std::mutex>;
  static constexpr uint64_t kWake = uint64_t{1} << 32, kGateways = kWake + 1,
                            kFirstLink = kWake + 2;  // lower keys are sessions
  static constexpr uint64_t kHeldUpNs = 5'000'000, kNoteAfterNs = 25'000'000, kLongestWaitNs = 1'000'000'000;

  LogMachine& log() { return log_.value(); }
  uint64_t unix_ns() const {
    return static_cast<uint64_t>(std::max<int64_t>(static_cast<int64_t>(boot_ns()) + clock_offset_ns_, 0));
  }
  void wake() {
    if (is_waiting_) wake_.set();
  }
  void change(auto&& work) {
    Lock held(lock_);
    work();
    settle();
    wake();
  }

  // Runs work that may block without the lock.
  void away(Lock& held, auto&& work) {
    away_since_ns_ = monotonic_ns();
    held.unlock();
    work();
    held.lock();
    away_since_ns_ = 0;
  }

  // Performs what the machines have asked for.
  void settle() {
    for (const LogMachine::Frame& frame : log().outbox) {
      Wire& link = *links_.at(frame.peer);
      link.loop_sent_bytes += frame.bytes.size();
      if (!link.send(LinkFrames::pack(frame.bytes))) log().end("a link closed");
    }
    log().outbox.clear();
    if (!log().is_on()) let_go();
    if (!orders_) return;
    release_sockets();
    if (orders_->has_news() && (orders_->is_urgent || is_reader_idle_)) news_.set();
  }

  void let_go() {
    for (const auto& link : std::exchange(links_, {})) {
      everything_.remove(link->fd()), only_links_.remove(link->fd());
      link->give_back();
    }
    if (orders_) orders_->give_back_all(), release_sockets();
  }

  void release_sockets() {
    for (uint32_t id : std::exchange(orders_->released, {})) {
      std::shared_ptr<Wire> wire = sockets_.extract(id).mapped();
      everything_.remove(wire->fd());
      wire->give_back();
    }
  }

  // These are for the replica, and do not end the grant.
  bool is_health_report(View frame) const {
    constexpr uint64_t kHealth = 16;
    return frame.starts_with(envelope_) && tag_of(frame.substr(envelope_.size())) == kHealth;
  }

  void read_link(size_t peer) {
    Wire& link = *links_[peer];
    View why = link.offer_frames([&](View frame) {
      bool is_taken = !is_health_report(frame) && log().on_frame(peer, frame);
      if (is_taken) link.loop_received_bytes += frame.size();
      return is_taken;
    });
    if (!why.empty()) log().end(why);
  }
  void read_links() {
    for (size_t peer = 0; peer < links_.size(); ++peer) read_link(peer);
    settle();
  }

  void read_session(uint32_t id, uint64_t now_ns) {
    OrderMachine::Lent* lent = orders_->find(id);
    if (!lent || lent->is_ready) return;
    if (sockets_.at(id)->read(lent->session->input))
      orders_->on_input(*lent, now_ns);
    else
      orders_->give_back(*lent);
  }

  void put(const WalFramer::Write& part) const {
    ssize_t size;
    do size = pwrite(wal_fd_, part.bytes.data(), part.bytes.size(), static_cast<off_t>(part.offset));
    while (size < 0 && errno == EINTR);
    if (size != std::ssize(part.bytes)) throw_errno(size < 0 ? errno : EIO);
  }

  // One step of the write-ahead log; false if there is none to take now.
  bool write(Lock& held) {
    const std::vector<Entry>& unwritten = log().unwritten();
    if (unwritten.empty() || !wal_->fits(unwritten)) {
      if (!wal_->needs_note()) return !unwritten.empty() && wal_->begin_lap();
      if (unwritten.empty() && monotonic_ns() < note_due_ns_) return false;
      is_noting_ = true;
      away(held, [this, note = wal_->note_durable()] { put(note); });
      is_noting_ = false;
      return true;
    }
    std::vector<Entry> entries = log().begin_write();
    auto made = wal_->frame(entries, is_replicated_ ? log().committed() : 0);
    away(held, [&] {
      put(made.first);
      while (fdatasync(wal_fd_))
        if (errno != EINTR) throw_errno();
    });
    uint64_t now_ns = monotonic_ns();
    note_due_ns_ = now_ns + kNoteAfterNs, poll_until_ns_ = now_ns + busy_poll_ns_;
    if (orders_) orders_->in_flight()->times.written = now_ns;
    keep(std::move(made.second));
    log().flushed(entries.back().index, entries.back().digest);
    if (wal_->is_key_used_up()) log().end("a new encryption salt");
    return true;
  }

  void keep(WalFramer::Written more) {
    if (!written_.empty() && written_.back().place.lap == more.place.lap) {
      std::ranges::move(more.records, std::back_inserter(written_.back().records));
      more.records = std::move(written_.back().records);
      written_.pop_back();
    }
    written_.push_back(std::move(more));
  }

  // The engine stays locked until the ring has the events, so no query is ahead of them.
  bool apply(Lock& held) {
    if (!orders_ || !orders_->in_flight() || log().committed() < orders_->in_flight()->index) return false;
    OrderMachine::Draft& entry = *orders_->in_flight();
    Lock engine(market_->engine_lock, std::defer_lock);
    EnginePort::Result result;
    away(held, [&] {
      engine.lock();
      entry.times.committed = monotonic_ns();
      result = market_->engine->apply(entry.entry);
      entry.times.matched = monotonic_ns();
    });
    timer_ns_ = market_->engine->next_timer_ns();
    auto send = [&](uint32_t id, View packets) {
      Wire& wire = *sockets_.at(id);
      if (!wire.send(packets)) wire.close("the client reads too slowly");
      return !wire.queued();
    };
    orders_->answer(result, send, monotonic_ns);
    if (gateways_) gateways_->change([&](LinkMachine& machine) { answer_gateways(machine); });
    if (links_.empty()) note_due_ns_ = 0;  // no other copy would show that this entry was acknowledged
    return true;
  }

  // Also the ring's earlier entries, if they had to wait for one that Python answered.
  void answer_gateways(LinkMachine& machine) {
    const auto& ring = orders_->ring();
    uint64_t at = machine.answered_index + 1 - ring.front().draft.index;  // it wraps if Python has that entry
    while (at < ring.size() && log().is_on() && machine.answer(ring[at].batch, nullptr)) ++at;
    orders_->is_urgent |= at != ring.size();
  }

  bool has_work() {
    if (orders_->has_work()) return true;
    return gateways_ && !orders_->is_ring_full() &&
           gateways_->look([](LinkMachine& machine) { return machine.has_work(); });
  }

  uint64_t until_timer_ns() const {
    return timer_ns_ - std::min(timer_ns_, std::max(unix_ns(), orders_->last_ts_ns()));
  }

  void wait(Lock& held) {
    bool may_draft = orders_ && !orders_->in_flight(), has_room = may_draft && !orders_->is_ring_full();
    uint64_t now_ns = monotonic_ns(), wait_ns = kLongestWaitNs;
    if (wal_->needs_note()) wait_ns = note_due_ns_ - std::min(note_due_ns_, now_ns);
    if (has_room) wait_ns = std::min(wait_ns, until_timer_ns());
    bool is_polling = now_ns < poll_until_ns_;
    if (is_polling || (may_draft && has_work())) wait_ns = 0;
    is_waiting_ = true;
    held.unlock();
    auto events = (has_room ? everything_ : only_links_).wait(static_cast<int>((wait_ns + 999'999) / 1'000'000));
    if (is_polling && events.empty()) sched_yield();
    held.lock();
    is_waiting_ = false;
    wake_.clear();
    now_ns = monotonic_ns();
    for (const epoll_event& event : events) {
      uint64_t key = event.data.u64;
      if (!log().is_on()) break;
      if (key >= kFirstLink)
        read_link(key - kFirstLink);
      else if (key == kGateways)
        gateways_->read();
      else if (key != kWake)
        read_session(static_cast<uint32_t>(key), now_ns);
    }
    settle();
  }

  void draft(Lock& held) {
    if (!orders_ || orders_->in_flight() || !log().is_on() || (!has_work() && until_timer_ns())) return;
    Lock engine(market_->engine_lock, std::try_to_lock);
    if (!engine) away(held, [&] { engine.lock(); });
    timer_ns_ = market_->engine->next_timer_ns();
    uint64_t log_ns = unix_ns(), now_ns = monotonic_ns();
    auto admit_gateways = [&](OrderMachine::Draft& next, uint64_t epoch) {
      if (gateways_)
        gateways_->change([&](LinkMachine& machine) { machine.admit(*market_, next, epoch, log_ns, now_ns); });
    };
    if (log().may_propose(boot_ns()) && orders_->draft(log().last_index() + 1, log_ns, now_ns, admit_gateways))
      log().propose(orders_->in_flight()->entry);
  }

  std::mutex lock_;
  Signal wake_, news_;
  Poller everything_, only_links_;
  std::optional<LogMachine> log_;
  std::optional<WalFramer> wal_;
  std::vector<WalFramer::Written> written_;
  std::shared_ptr<Market> market_;
  std::shared_ptr<Gateways> gateways_;
  std::optional<OrderMachine> orders_;
  Wires links_;
  std::string envelope_;
  std::unordered_map<uint32_t, std::shared_ptr<Wire>> sockets_;
  int wal_fd_ = -1;
  int64_t clock_offset_ns_ = 0;
  uint64_t timer_ns_ = 0, note_due_ns_ = 0, busy_poll_ns_ = 0, poll_until_ns_ = 0, away_since_ns_ = 1;
  bool is_waiting_ = false, is_noting_ = false, is_reader_idle_ = true, is_replicated_ = false;
};

}  // namespace lockstep::loop
