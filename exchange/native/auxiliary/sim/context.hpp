// Access to the Python objects of one simulated market (sim/log.py), and a writer of log entries for its engine.
#pragma once

#include "python/objects.hpp"

#include <charconv>

#include "crc32c.hpp"
#include "event_batch.hpp"

namespace lockstep::sim {

// The positions in the tuple that holds a market's Python objects.
enum ContextItem {
  kApply,
  kPosition,
  kRecorded,
  kDirectory,
  kMembers,
  kMemberNames,
  kBySymbol,
  kById,
  kSides,
  kTifs,
  kFlags,
  kSideNames,
  kReasons,
  kResult,
  kTrade,
  kFeeOf,
  kContextSize
};
enum ListingItem { kInstrumentId, kSymbol, kUnits };
enum UnitsItem { kPrice, kQty, kShownPrice, kShownQty, kOrderFlags, kQtyDecimals };

using py::checked, py::Raised, py::Ref;

inline PyObject* item(PyObject* tuple, Py_ssize_t at) { return PyTuple_GET_ITEM(tuple, at); }
inline uint32_t id_at(PyObject* tuple, Py_ssize_t at) { return static_cast<uint32_t>(PyLong_AsLong(item(tuple, at))); }
inline PyObject* integer(uint64_t value) { return checked(PyLong_FromUnsignedLongLong(value)); }
// `dict[key]` as a new reference, or null; only a miss takes the slow way through `__missing__`.
inline PyObject* look_up(PyObject* dict, PyObject* key) {
  if (PyObject* found = PyDict_GetItemWithError(dict, key)) return Py_NewRef(found);
  return PyErr_Occurred() ? nullptr : PyObject_GetItem(dict, key);
}
inline PyObject* by_number(PyObject* dict, uint64_t key) { return checked(look_up(dict, py::make(key))); }

// The positional arguments for a call of Python, which this owns.
template <size_t N>
struct Arguments {
  PyObject* values[N] = {};
  size_t size = 0;

  ~Arguments() {
    for (size_t i = 0; i < size; ++i) Py_XDECREF(values[i]);
  }
  void add(PyObject* value) { values[size++] = checked(value); }
  PyObject* pass_to(PyObject* callable) { return checked(PyObject_Vectorcall(callable, values, size, nullptr)); }
};

// A builder of the next log entry. Its memory needs `kHead` bytes, and `kCommandMax` for each command.
class Entry {
 public:
  static constexpr size_t kHead = 40, kCommandMax = 192, kIdMax = 36;

  Entry(PyObject* context, uint8_t* memory, size_t size)
      : context_(context),
        position_(static_cast<uint64_t*>(PyMemoryView_GET_BUFFER(item(context, kPosition))->buf)),
        out_(memory, size) {
    out_.skip(kHead);
    id_[0] = '#';
    id_end_ = std::to_chars(id_ + 1, id_ + 17, position_[0] + 1, 16).ptr;
    *id_end_ = '.';
  }

  void add(NewOrder c) {
    c.ord_type = c.price ? OrdType::LIMIT_ : OrdType::MARKET_;
    write(CommandKind::NEW_ORDER_, named(c));
  }
  void add(CancelOrder c) { write(CommandKind::CANCEL_ORDER_, named(c)); }
  void add(ReplaceOrder c, bool is_scaled) {
    if (!is_scaled) return write(CommandKind::REPLACE_ORDER_, named(c));
    write(CommandKind::REPLACE_ORDER_WITH_TERMS_, ReplaceOrderWithTerms{named(c), {.price_scaled = 1}});
  }

  std::string_view sealed() {
    Pen head{out_.data() + 4};
    head.u32(1);  // format
    head.u64(position_[0] + 1);
    head.u64(1);  // epoch
    head.u64(position_[1]);
    head.u32(count_);
    head.u32(static_cast<uint32_t>(out_.size() - kHead));
    Pen{out_.data()}.u32(crc32c::value(out_.data() + 4, out_.size() - 4));
    return {reinterpret_cast<char*>(out_.data()), out_.size()};
  }
  void count_as_applied(std::string_view batch) {
    if (batch.size() < kBatchHead || batch[2])
      py::raise(PyExc_RuntimeError, "the engine was changed outside its Market");
    ++position_[0];
  }
  // The event batch, as a new reference.
  PyObject* apply() {
    Arguments<1> entry;
    entry.add(py::bytes(sealed()).release());
    Ref batch(entry.pass_to(item(context_, kApply)));
    count_as_applied(py::view(batch));
    PyObject* recorded = item(context_, kRecorded);
    if (recorded != Py_None) py::append(recorded, batch);
    return batch.release();
  }

 private:
  // As `EngineDriver.next_id`.
  template <class Command>
  Command& named(Command& c) {
    if (c.cl_ord_id.empty())
      c.cl_ord_id = {id_, count_ ? std::to_chars(id_end_ + 1, id_ + kIdMax, count_, 16).ptr : id_end_};
    return c;
  }
  template <class Command>
  void write(uint8_t kind, const Command& c) {
    put_record(out_, kind, 0, c);
    ++count_;
  }

  PyObject* context_;
  uint64_t* position_;  // last log index, time
  Out out_;
  uint32_t count_ = 0;
  char id_[kIdMax], *id_end_;
};

}  // namespace lockstep::sim
