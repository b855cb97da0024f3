// The Python bindings of the scans, which summarise and index event batches without making Python events.
//
// Every function gives None for bytes that are not a well-framed batch; the caller then reads them
// by other means and says what is wrong.
#include "topics.hpp"

#include <array>
#include <cstdio>
#include <memory>

#include "columns.hpp"
#include "event_filter.hpp"
#include "excerpts.hpp"
#include "index_rows.hpp"
#include "levels.hpp"
#include "order_marks.hpp"
#include "overview.hpp"
#include "packing.hpp"
#include "queue_bindings.hpp"

namespace lockstep::scan {
namespace {

using py::none, py::Ref;

constexpr size_t kLongBytes = 64 << 10;  // from here on, other threads run while a batch is read

Ref select(std::string_view raw, std::string_view wanted) {
  if (wanted.size() != 256) py::raise(PyExc_ValueError, "the wanted kinds are 256 bytes, one a kind");
  Ref list = py::list();
  bool fine = Batch(raw).each([&](const Record& r) {
    if (wanted[static_cast<size_t>(r.kind)]) py::append(list, py::tuple(r.seq, r.command_no, r.kind, r.begin, r.end));
    return true;
  });
  return fine ? std::move(list) : none();
}

Ref filtered(py::Views batches, std::string_view wanted) {
  if (wanted.size() != 256) py::raise(PyExc_ValueError, "the wanted kinds are 256 bytes, one a kind");
  Ref list = py::list();
  std::string one;
  for (std::string_view raw : batches) {
    if (!filter_events(raw, wanted, one)) return none();
    py::append(list, py::bytes(one));
  }
  return list;
}

Ref order_marks(std::string_view raw) {
  OrderMarks marks;
  if (!marks.scan(Batch(raw))) return none();
  return py::list(marks.pages, [](const auto& page) {
    return py::tuple(page.first, py::packed(page.second.slots), py::packed(page.second.offsets));
  });
}

// Appends (owner_id, first_seq, last_seq, count, bytes) for each `most` events of an owner.
void add_excerpts(PyObject* list, const Excerpts::Owner& owner, size_t most) {
  for (std::span left(owner.found); !left.empty();) {
    auto part = left.first(std::min(most, left.size()));
    left = left.subspan(part.size());
    Ref raw = py::blank_bytes(Excerpts::bytes_of(part));
    Excerpts::write(part, {py::writable(raw)});
    py::append(list, py::tuple(owner.id, part.front().seq, part.back().seq, part.size(), raw));
  }
}

// `by` is `By` of excerpt.py.
Ref excerpts(std::string_view raw, PyObject* stretch, int by, PyObject* wanted, uint64_t from_seq, uint32_t most) {
  unsigned long long begin = 0, seq = 0;
  uint32_t count = 0;
  py::read_tuple(stretch, "KKI", &begin, &seq, &count);
  size_t at = begin;
  auto is_wanted = [&](uint32_t id) { return py::unless_raised(PySequence_Contains(wanted, py::make(id))) == 1; };
  Batch batch(raw);
  Excerpts found;
  bool fine = batch.some(at, seq, count, [&](const Record& r) {
    if (r.seq < from_seq) return true;
    auto take = [&](uint32_t id) { found.add(id, {r.seq, batch.bytes_of(r)}, is_wanted); };
    if (by == 2) return each_member<true>(batch, r, take);
    return by ? each_tape(batch, r, take) : each_member(batch, r, take);
  });
  if (!fine) return none();
  Ref rows = py::list();
  for (const auto& owner : found.owners()) add_excerpts(rows, owner, std::max(most, 1u));
  return py::tuple(at, rows);
}

Ref note_levels(LevelTables& tables, std::string_view raw) {
  Batch batch(raw);
  return py::make(batch.each([&](const Record& r) {
    if (r.kind != EventKind::LEVEL_CHANGED_) return true;
    LevelChanged e;
    if (!batch.read(r, e)) return false;
    tables.of(e.instrument_id).put(e, batch.ts_ns(), r.seq);
    return true;
  }));
}

template <LevelTable LevelTables::*which>
Ref take_levels(LevelTables& tables) {
  Ref list = py::list();
  (tables.*which).take([&](const ConflatedLevel& level) {
    const LevelChanged& e = level.newest;
    py::append(list, py::tuple(level.ts_ns, level.seq, e.instrument_id, e.side, e.price, e.qty, e.order_count,
                               level.repeated));
  });
  return list;
}

Ref count_levels(LevelTables& tables) { return py::make(tables.others.size()); }

Ref follow_levels(LevelTables& tables, uint32_t instrument_id, bool is_followed) {
  if (is_followed)
    tables.followed_ids.insert(instrument_id);
  else
    tables.followed_ids.erase(instrument_id);
  return none();
}

PyMethodDef level_methods[] = {
    py::def<note_levels>("note", "Note the levels of a batch; False if it is none."),
    py::def<follow_levels>("follow", "Whether an instrument is followed from now on."),
    py::def<take_levels<&LevelTables::followed>>("take_followed", "Their levels, by seq."),
    py::def<take_levels<&LevelTables::others>>("take", "The others, by seq; forgets them."),
    py::def<count_levels>("count", "How many of the others have changed."),
    {},
};

// A whole number of any size, by way of its hexadecimal digits where 64 bits do not hold it.
Ref number(const Int256& value) {
  auto low = static_cast<int64_t>(value.w[0]);
  uint64_t rest = low < 0 ? ~0ull : 0;
  if (value.w[1] == rest && value.w[2] == rest && value.w[3] == rest) return py::make(low);
  bool negative = static_cast<int64_t>(value.w[3]) < 0;
  std::array<uint64_t, 4> size;
  uint64_t carry = negative ? 1 : 0;
  for (size_t i = 0; i < 4; ++i) {
    size[i] = (negative ? ~value.w[i] : value.w[i]) + carry;
    carry = carry && !size[i];
  }
  char digits[80];
  std::snprintf(digits, sizeof digits, "%s%016llx%016llx%016llx%016llx", negative ? "-" : "",
                static_cast<unsigned long long>(size[3]), static_cast<unsigned long long>(size[2]),
                static_cast<unsigned long long>(size[1]), static_cast<unsigned long long>(size[0]));
  return Ref(PyLong_FromString(digits, nullptr, 16));
}

Ref rows_of(const Bookings::Money& money) {
  return py::list(money, [](const auto& one) {
    const auto& [whose, amount] = one;
    return py::tuple(whose.first, py::text(whose.second), number(amount));
  });
}

Ref rows_of(const Bookings& bookings) {
  Ref moved = py::list(bookings.moved(), [](const auto& one) {
    const auto& [whose, what] = one;
    return py::tuple(whose.first, whose.second, number(Int256(what.qty)), number(what.notional));
  });
  return py::tuple(bookings.first(), bookings.count(), py::packed(bookings.fingerprints()), moved,
                   rows_of(bookings.paid()), rows_of(bookings.varied()));
}

bool look_over(std::string_view raw, Overview& found) {
  py::Unlocked unlocked(raw.size() >= kLongBytes);
  Batch batch(raw);
  return batch.each([&](const Record& r) { return found.take(batch, r); });
}

Ref kinds(std::string_view raw) {
  std::array<uint8_t, 32> found{};
  auto mark = [&](const Record& r) {
    found[static_cast<size_t>(r.kind / 8)] |= static_cast<uint8_t>(1u << (r.kind % 8));
    return true;
  };
  return Batch(raw).each(mark) ? py::packed(found) : none();
}

Ref overview(std::string_view raw) {
  Overview found;
  if (!look_over(raw, found)) return none();
  std::array<uint8_t, 32> kinds{};
  for (size_t kind = 0; kind < found.kinds.size(); ++kind)
    if (found.kinds[kind]) kinds[kind / 8] |= static_cast<uint8_t>(1u << (kind % 8));
  Ref rejected = py::list(found.rejected, [](const auto& one) { return py::tuple(one.first, one.second); });
  Ref counts = py::tuple(found.accepted, found.trades, found.traded_qty, found.canceled, found.filled, rejected);
  Ref trades = py::list(found.first_trades,
                        [](const FirstTrade& one) { return py::tuple(one.seq, one.instrument_id, one.trade_id); });
  return py::tuple(py::packed(kinds), counts, py::tuple(py::list(found.members), trades, py::list(found.accounts)),
                   found.is_bookable ? rows_of(found.bookings) : none());
}

packing::ByteSpan stretch(std::string_view data) {
  return {reinterpret_cast<const uint8_t*>(data.data()), data.size()};
}

Ref pack(std::string_view raw) {
  std::unique_ptr<uint8_t[]> packed(new uint8_t[packing::room_for(raw.size())]);
  size_t size = 0;
  {
    py::Unlocked unlocked(raw.size() >= kLongBytes);
    size = packing::pack(stretch(raw), packed.get());
  }
  return size ? py::packed(std::span(packed.get(), size)) : none();
}

Ref unpack(std::string_view stored) {
  packing::BatchUnpacker unpacking(stretch(stored));
  if (!unpacking.size()) return none();
  Ref raw = py::blank_bytes(unpacking.size());
  return unpacking.run(py::writable(raw)) ? std::move(raw) : none();
}

Ref index_rows(py::Views batches, uint32_t group_bytes) {
  IndexRows rows(group_bytes);
  bool fine = true;
  {
    py::Unlocked unlocked(py::total_size(batches) >= kLongBytes);
    for (std::string_view raw : batches) fine = fine && rows.add(raw);
    if (fine) rows.finish();
  }
  if (!fine) return none();
  return py::list(rows.stored, [](const IndexRows::IndexRecord& one) {
    return py::tuple(one.batch, py::bytes(one.key), py::bytes(one.value));
  });
}

Ref columns(py::Views batches, std::string_view steps, std::string_view widths) {
  ColumnScan found;
  if (!found.plan(steps, widths)) return none();
  for (std::string_view raw : batches)
    if (!found.scan(raw)) return none();
  return py::list(found.columns,
                  [](const Column& one) { return py::tuple(py::bytes(one.data()), py::packed(one.offsets)); });
}

PyMethodDef functions[] = {
    py::def<columns>("columns", "Fields of events as (data, string offsets) per column."),
    py::def<index_rows>("index_rows", "The event index's records for a run of batches."),
    py::def<order_marks>("order_marks", "Where orders begin and end, by page of ids."),
    py::def<select>("select", "Where records of the wanted kinds stand."),
    py::def<filtered>("filtered", "Each batch with only the events of the wanted kinds."),
    py::def<excerpts>("excerpts", "Records of a stretch by whose they are, and its end."),
    py::def<kinds>("kinds", "The kinds of event in a batch, one bit a kind."),
    py::def<overview>("overview", "What the feeds ask of every batch, at once."),
    py::def<pack>("pack", "The batch as it is stored, in fewer bytes."),
    py::def<unpack>("unpack", "The batch of what `pack` made."),
    {},
};

}  // namespace
}  // namespace lockstep::scan

void lockstep::bind_scan(PyObject* module) {
  py::add_functions(module, scan::functions);
  py::add_functions(module, scan::queues::functions);
  py::add_class<scan::LevelTables>(module, "exchange.native.scan.Levels", scan::level_methods);
  py::add_class<scan::OrderQueues>(module, "exchange.native.scan.Queues", scan::queues::methods);
}
