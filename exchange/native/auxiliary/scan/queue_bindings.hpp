// The Python side of order_queues.hpp and itch.hpp. Rows cross as packed bytes.
#pragma once

#include "python/binding.hpp"

#include "itch.hpp"

namespace lockstep::scan::queues {

using py::none, py::packed, py::Ref;

template <class Row>
void each_row(std::string_view data, auto&& visit) {
  for (Row row; data.size() >= sizeof row; data.remove_prefix(sizeof row)) {
    std::memcpy(&row, data.data(), sizeof row);
    visit(row);
  }
}

inline Ref apply(OrderQueues& self, std::string_view raw) { return self.apply(raw) ? packed(self.changes) : none(); }

// Returns how many of the batches were sound, and their changes if those are wanted.
inline Ref apply_all(OrderQueues& self, py::Views batches, int with_changes) {
  std::vector<BookChange> changes;
  size_t count = 0;
  for (; count < batches.size() && self.apply(batches[count]); ++count)
    if (with_changes) changes.insert(changes.end(), self.changes.begin(), self.changes.end());
  return py::tuple(count, packed(changes));
}

inline Ref displayed(OrderQueues& self, int64_t instrument_id, int64_t ts_ns) {
  return packed(self.displayed(instrument_id, ts_ns));
}

inline Ref position(OrderQueues& self, uint64_t order_id) {
  for (const auto& [instrument_id, book] : self.books) {
    const QueuedOrder* found = book.orders.find(static_cast<int64_t>(order_id));
    if (!found || !found->reference) continue;
    const QueuedOrder& own = *found;
    int64_t place = 1, ahead = 0;
    book.orders.each([&](const QueuedOrder& o) {
      if (o.reference && o.reference < own.reference && o.side == own.side && o.price == own.price) {
        ++place;
        if (__builtin_add_overflow(ahead, o.shown, &ahead)) ahead = INT64_MAX;
      }
    });
    return packed(std::vector{instrument_id, own.account_id, own.reference, own.price, own.shown, place, ahead});
  }
  return none();
}

inline size_t count_orders(const OrderQueues& self) {
  size_t count = 0;
  for (const auto& [instrument_id, book] : self.books) count += book.orders.size();
  return count;
}

inline Ref order_count(OrderQueues& self) { return py::make(count_orders(self)); }

inline Ref begin_copy(OrderQueues& self) {
  self.begin_copy();
  return py::make(self.last_reference);
}

inline Ref copy_some(OrderQueues& self, size_t count) {
  std::optional<std::vector<QueuedOrder>> orders = self.copy_some(count);
  return orders ? packed(*orders) : none();
}

inline Ref save(OrderQueues& self) {
  Ref all = py::blank_bytes(count_orders(self) * sizeof(QueuedOrder));
  uint8_t* at = py::writable(all);
  for (const auto& [instrument_id, book] : self.books)
    book.orders.each([&](const QueuedOrder& o) {
      std::memcpy(at, &o, sizeof o);
      at += sizeof o;
    });
  return py::tuple(self.last_reference, all);
}

inline Ref restore(OrderQueues& self, int64_t last_reference, std::string_view rows) {
  self.last_reference = last_reference;
  each_row<QueuedOrder>(rows, [&](QueuedOrder o) {
    o.reference = std::max<int64_t>(o.reference, 0);
    self.books[o.instrument_id].orders[o.order_id] = o;
  });
  return none();
}

inline Ref itch(std::string_view changes, std::string_view symbols, int options) {
  ItchEncoder encoder(symbols, options);
  encoder.out.reserve(changes.size() / 2);
  each_row<BookChange>(changes, [&](const BookChange& c) { encoder.put(c); });
  return py::tuple(py::bytes(encoder.out), py::list(encoder.unfit));
}

inline Ref split_blocks(std::string_view blocks, size_t most) {
  Ref list = py::list();
  auto* data = reinterpret_cast<const uint8_t*>(blocks.data());
  for (size_t at = 0; at < blocks.size();) {
    size_t begin = at, count = 0;
    for (; at + 2 <= blocks.size(); ++count) {
      size_t end = at + 2 + size_t(data[at] << 8 | data[at + 1]);
      if (end > blocks.size() || end - begin > most) break;
      at = end;
    }
    if (!count) return none();
    py::append(list, py::tuple(count, py::bytes(blocks.substr(begin, at - begin))));
  }
  return list;
}

inline PyMethodDef methods[] = {
    py::def<apply>("apply", "Fold a batch and return its book changes."),
    py::def<apply_all>("apply_all", "Fold batches up to the first damaged one."),
    py::def<displayed>("displayed", "One book as additions in priority order."),
    py::def<position>("position", "Where a displayed order stands."),
    py::def<save>("save", "The last reference and all orders."),
    py::def<order_count>("order_count", "How many orders the books have."),
    py::def<begin_copy>("begin_copy", "Start a copy of the orders; gives the last reference."),
    py::def<copy_some>("copy_some", "More orders of the copy, or None."),
    py::def<restore>("restore", "Take what `save` returned."),
    {},
};
inline PyMethodDef functions[] = {
    py::def<itch>("itch", "Book changes as ITCH, and the unfit instruments."),
    py::def<split_blocks>("split_blocks", "Message blocks as (count, payload) of packets."),
    {},
};

}  // namespace lockstep::scan::queues
