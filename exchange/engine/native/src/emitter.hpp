// The events of one entry, encoded in emission order.
//
// A chapter emits its events as they happen; phase changes are held back, and `finish` closes each
// command with LevelChanged, BboChanged and then PhaseChanged (R11.1).
#pragma once

#include "state.hpp"

namespace lockstep {

constexpr bool is_call(int phase) {
  return phase == Phase::OPENING_AUCTION_ || phase == Phase::CLOSING_AUCTION_ || phase == Phase::VOLATILITY_AUCTION_;
}

class Emitter {
 public:
  uint32_t command_no = 0;
  uint32_t count = 0;

  Emitter(State& state, Out& out) : state_(state), out_(out) { out_.room(kFrequentMax); }

  template <class Event>
  [[gnu::always_inline]] void emit(const Event& event) {
    if constexpr (is_frequent(kind_of(static_cast<const Event*>(nullptr))))
      write(event);
    else
      write_apart(event);
  }
  void emit_last(const PhaseChanged& e) {
    held_.push_back({false, e, {}, std::string(e.operator_), std::string(e.reason)});
  }
  void emit_last(const EmergencyClosed& e) {
    held_.push_back({true, {}, e, std::string(e.operator_), std::string(e.reason)});
  }
  std::set<uint32_t> moved_instruments() const {
    std::set<uint32_t> ids;
    for (auto& h : held_)
      if (!h.is_emergency) ids.insert(h.phase.instrument_id);
    return ids;
  }
  bool holds_any() const { return !held_.empty(); }

  [[gnu::always_inline]] void finish() {
    auto& dirty = state_.dirty;
    if (dirty.is_single()) [[likely]] {
      Listing& l = state_.at(dirty.front());
      dirty.clear();
      if (levels_of(l)) emit(bbo_of(l));
    } else if (!dirty.empty()) {
      finish_books();
    }
    if (!held_.empty()) [[unlikely]]
      let_go();
  }
  // Reports a change of queue position that no other event implies.
  [[gnu::cold]] void requeued(const Order* o, bool is_parked = false) {
    if (o->price && state_.rules_version >= kRules9) emit(Requeued{o->instrument_id, o->order_id, is_parked});
  }
  // Reports that an order has just joined the queue of one that was announced with it. The other's
  // trigger or trade came after both announcements, and implies the opposite.
  [[gnu::cold]] void entered_with(const Order* o, const std::vector<Order*>& others) {
    if (state_.rules_version < kRules11 || !o->is_resting) return;
    for (const Order* one : others)
      if (one != o && one->is_resting && one->instrument_id == o->instrument_id && one->side == o->side &&
          one->price == o->price)
        return requeued(o, o->is_parked);
  }

 private:
  // So much room is always left. Made after each write, when no event has to be saved around the call.
  static constexpr size_t kFrequentMax = 2048;

  static constexpr bool is_frequent(int kind) {
    using namespace EventKind;
    return kind == ACCEPTED_ || kind == TRADE_ || kind == CANCELED_ || kind == REPLACED_ || kind == LEVEL_CHANGED_ ||
           kind == BBO_CHANGED_;
  }
  template <class Event>
  [[gnu::always_inline]] void write(const Event& event) {
    put_record(out_, kind_of(static_cast<const Event*>(nullptr)), command_no, event);
    ++count;
    out_.room(kFrequentMax);
  }
  template <class Event>
  [[gnu::noinline]] void write_apart(const Event& event) {
    out_.room(Out::kRecordMax);
    write(event);
  }
  [[gnu::noinline]] void finish_books() {
    auto& dirty = state_.dirty;
    std::sort(dirty.begin(), dirty.end());
    bbos_.clear();
    for (uint32_t id : dirty) {
      Listing& l = *state_.listing(id);
      if (levels_of(l)) bbos_.push_back(bbo_of(l));
    }
    for (auto& bbo : bbos_) emit(bbo);
    dirty.clear();
  }
  [[gnu::cold, gnu::noinline]] void let_go() {
    for (auto& h : held_) {
      if (h.is_emergency) {
        h.emergency.operator_ = h.operator_;
        h.emergency.reason = h.reason;
        emit(h.emergency);
      } else {
        h.phase.operator_ = h.operator_;
        h.phase.reason = h.reason;
        emit(h.phase);
      }
    }
    held_.clear();
  }
  static BboChanged bbo_of(const Listing& l) {
    const Bbo& b = l.book.shown();
    return {l.id(), b.bid, b.bid_qty, b.ask, b.ask_qty};
  }
  // Emits what a book's levels display now; says whether its BBO is another.
  [[gnu::always_inline]] bool levels_of(Listing& l) {
    bool moved = l.book.changes([this](const LevelChanged& c) __attribute__((always_inline)) { emit(c); });
    l.book.is_dirty = false;
    if (moved) {
      if (l.is_mark_kept | l.is_corridor_kept) state_.stakes.mark_may_move(l);
      state_.note_quotes(l, l.book.shown().bid, l.book.shown().ask);
    }
    if (l.phase == Phase::CONTINUOUS_) [[likely]] {
      if (Book::is_crossed(l.book.shown()) || l.book.has_market_orders())
        broken("book_not_crossed instrument_id=", l.id());
    } else if (is_call(l.phase)) {
      state_.calls_touched.insert(l.id());
    }
    return moved;
  }

  struct Held {
    bool is_emergency;
    PhaseChanged phase;
    EmergencyClosed emergency;
    std::string operator_, reason;
  };
  State& state_;
  Out& out_;
  std::vector<Held> held_;
  std::vector<BboChanged> bbos_;
};

}  // namespace lockstep
