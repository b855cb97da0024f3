// How an order leaves the market without trading: canceled or expired.
#pragma once

#include "declarations.hpp"

namespace lockstep {

[[gnu::hot]] inline void cancel(State& s, Emitter& out, Order* o, int reason, std::string_view request) {
  int64_t open_qty = s.leave(o, OrdStatus::CANCELED_);
  if (o->is_bare()) return out.emit(Canceled{static_cast<uint8_t>(reason), open_qty, o->bare_state(), request});
  out.emit(Canceled{static_cast<uint8_t>(reason), open_qty, o->state(), request});
}
// Many orders that leave one after the other: the levels that they empty go together, at the end.
class Exodus {
 public:
  Exodus(State& s, const std::vector<Order*>& orders) {
    if (orders.size() < kMany) return;
    for (Order* o : orders) {
      Book& book = s.at(o).book;
      if (!std::exchange(book.keeps_empty, true)) books_.push_back(&book);
    }
  }
  Exodus(const Exodus&) = delete;
  Exodus& operator=(const Exodus&) = delete;
  ~Exodus() {
    for (Book* book : books_) book->sweep();
  }

 private:
  static constexpr size_t kMany = 64;
  std::vector<Book*> books_;
};

inline void cancel_all(State& s, Emitter& out, const std::vector<Order*>& orders, int reason) {
  Exodus exodus(s, orders);
  for (Order* o : orders) cancel(s, out, o, reason);
}
inline void expire(State& s, Emitter& out, Order* o, int reason) {
  int64_t open_qty = s.leave(o, OrdStatus::EXPIRED_);
  out.emit(Expired{static_cast<uint8_t>(reason), open_qty, o->state()});
}

}  // namespace lockstep
