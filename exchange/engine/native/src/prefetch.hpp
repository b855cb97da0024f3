// Memory asked for before it is needed: what the commands a little ahead will look up.
//
// Reads only, and decides nothing: a command that is not yet checked may name anything.
#pragma once

#include "state.hpp"

namespace lockstep {

class Lookahead {
 public:
  Lookahead(const State& s, const uint8_t* begin, const uint8_t* end)
      : s_(s),
        at_(begin),
        end_(end),
        are_lines_cached_(s.accounts.size() * s.listings.size() < 1'024),
        are_books_cached_(s.open_count < 8'192 && s.accounts.size() * s.listings.size() < 256) {
    for (unsigned i = 0; i < kRing; ++i) hint(i + kStep).earlier = &hint(i);
    for (unsigned i = 0; i < kFirst; ++i) look(hint(i));
    for (unsigned i = 0; i < kFirst - kStep; ++i) reach_for_order(hints_[i]);
  }
  Lookahead(const Lookahead&) = delete;

  // The key of the client order id in a record of `length` bytes, 0 = not known. Asks for its bucket.
  [[gnu::always_inline]] static uint64_t reach_for_id(const State& s, const uint8_t* record, size_t length) {
    size_t name_at = record[2] < sizeof kNameAt ? kNameAt[record[2]] : 0;
    if (!name_at || length <= name_at || record[name_at] == kExtensionMark || length < name_at + 1 + record[name_at])
      return 0;
    auto* name = reinterpret_cast<const char*>(record + name_at + 1);
    NameKey id(load<uint32_t>(record + kHead), {name, record[name_at]});
    s.ids.prefetch(id.key);
    if (s.has_former_keys()) [[unlikely]]
      reach_for_former_id(s, id.member_id, id.text);
    return id.key;
  }
  // Moves on to the next command, number `no`; the key of its name, 0 = not known.
  [[gnu::always_inline]] uint64_t next(uint32_t no) {
    Hint* h = &hint(no + kFirst);
    look(*h);
    if (are_books_cached_) return hint(no).key;
    reach_for_order(*(h = h->earlier));
    reach_around(*(h = h->earlier));
    reach_for_met(*(h = h->earlier));
    reach_around_met(*h->earlier);
    return hint(no).key;
  }

 private:
  // A command passes five stages, from kFirst commands ahead and kStep apart. They fetch its name and
  // where its order is; its order; what that refers to. Of a new order: its instrument; the best
  // prices; its level; whom it meets there; what that refers to.
  static constexpr unsigned kFirst = 9, kStep = 2, kRing = 16;
  static constexpr size_t kHead = 8;
  // Where a command of a kind has its name; 0 = it is not looked at. Terms stand behind it.
  static constexpr uint8_t kNameAt[] = {0, kHead + 42, kHead + 12, kHead + 28, 0, kHead + 42, kHead + 28};

  struct Found {
    uint64_t key = 0;
    uint64_t order_id = 0;
    // Of a new order, `order` is at last the one that it trades with, or stands behind.
    const Order* order = nullptr;
    const Line* valued = nullptr;
    const Listing* listing = nullptr;  // this and the rest: of a new order
    const Level* level = nullptr;
    int64_t price = 0;
    uint32_t account_id = 0;
    bool buys = false, trades = false;
  };
  struct Hint : Found {
    Hint* earlier;  // of the command that is one stage further
  };
  Hint& hint(unsigned no) { return hints_[no % kRing]; }

  [[gnu::noinline]] static void reach_for_former_id(const State& s, uint32_t member_id, std::string_view name) {
    s.ids.prefetch(NameKey(member_id, name).former_key());
  }
  static void lines(const void* at, unsigned count) {
    for (unsigned i = 0; i < count; ++i) prefetch(static_cast<const char*>(at) + 64 * i);
  }
  [[gnu::always_inline]] void look(Found& h) {
    h = {};
    if (at_ >= end_) return;
    const uint8_t* record = at_;
    auto length = load<uint16_t>(record);
    at_ += length;
    h.key = reach_for_id(s_, record, length);
    if (are_books_cached_ || !h.key) return;
    if (kNameAt[record[2]] != kNameAt[CommandKind::NEW_ORDER_]) {
      h.order_id = load<uint64_t>(record + kHead + 4);
      s_.orders.prefetch(h.order_id);
      return;
    }
    h.account_id = load<uint32_t>(record + kHead + 4);
    h.buys = record[kHead + 12] == Side::BUY_;
    h.price = std::max<int64_t>(load<int64_t>(record + kHead + 26), 0);
    auto instrument_id = load<uint32_t>(record + kHead + 8);
    h.listing = s_.listing(instrument_id);
    if (!h.listing) return;
    lines(h.listing, kListingLines);
    reach_for_account(h.account_id, instrument_id);
  }
  [[gnu::always_inline]] void reach_for_order(Hint& h) {
    if (h.order_id) {
      h.order = s_.orders.find(h.order_id);
      if (h.order) prefetch_whole(h.order);
    } else if (const Listing* l = h.listing) {
      for (const BookSide* side : {&l->book.bids, &l->book.asks})
        if (!side->rungs.empty()) lines(&side->rungs.back(), 1);
    }
  }
  [[gnu::always_inline]] void reach_around(Hint& h) {
    if (const Order* o = h.order) {
      lines(o->name, 2);
      o->level.prefetch(0);
      for (const Ref<Order>* near : {&o->prev, &o->next, &o->prev_open, &o->next_open}) near->prefetch(1);
      reach_for_account(o->account_id, o->instrument_id);
      lines(&s_.at(o), kListingLines);
    } else if (const Listing* l = h.listing) {
      h.valued = reach_for_line(h.account_id, l->id(), h.buys);
      const BookSide& own = h.buys ? l->book.bids : l->book.asks;
      const BookSide& far = h.buys ? l->book.asks : l->book.bids;
      h.trades = far.is_reached(h.price);
      h.level = h.trades ? far.rungs.back().level : own.find(h.price);
      if (h.level) lines(h.level, 1);
    }
  }
  [[gnu::always_inline]] void reach_for_met(Hint& h) const {
    if (const Order* o = h.order) h.valued = reach_for_line(o->account_id, o->instrument_id, o->is_buy());
    if (!h.level) return;
    h.order = h.trades ? h.level->queue.head : h.level->queue.tail;
    if (h.order) prefetch_whole(h.order);
  }
  [[gnu::always_inline]] void reach_around_met(const Hint& h) const {
    if (h.valued && h.valued->stake) prefetch_whole(h.valued->stake);
    if (!h.trades || !h.order) return;
    lines(h.order->name, 2);
    reach_for_line(h.order->account_id, h.order->instrument_id, h.order->is_buy());
  }
  [[gnu::always_inline]] void reach_for_account(uint32_t account_id, uint32_t instrument_id) const {
    if (are_lines_cached_) return;
    if (const AccountEntry* a = s_.account(account_id)) a->prefetch(instrument_id);
  }
  // What an account has reserved on a side: the first cache line of two is that of buying.
  // One with limits is valued, which reads all of the line: it is returned unless headroom spares that.
  [[gnu::always_inline]] const Line* reach_for_line(uint32_t account_id, uint32_t instrument_id, bool buys) const {
    if (are_lines_cached_) return nullptr;
    const AccountEntry* a = s_.account(account_id);
    const Line* line = a ? a->find(instrument_id) : nullptr;
    if (!line) return nullptr;
    if (a->has_limits) {
      prefetch_whole(line);
      return a->headroom.era ? nullptr : line;
    }
    lines(reinterpret_cast<const char*>(line) + (buys ? 0 : 64), 1);
    return nullptr;
  }
  static constexpr unsigned kListingLines = 10;

  const State& s_;
  const uint8_t *at_, *end_;
  bool are_lines_cached_, are_books_cached_;  // so few that fetching them costs more than it saves
  Hint hints_[kRing];
};

}  // namespace lockstep
