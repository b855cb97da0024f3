// Applies commands from the checked columns of sim/columns.py, and returns their outcomes and trades as columns.
#pragma once

#include <memory>
#include <utility>

#include "orders.hpp"

namespace lockstep::sim {

// A view of a one-dimensional Python memoryview with its stride. It is null for None.
struct StridedView {
  char* data = nullptr;
  Py_ssize_t stride = 0;

  StridedView() = default;
  explicit StridedView(PyObject* view) {
    if (view == Py_None) return;
    data = static_cast<char*>(PyMemoryView_GET_BUFFER(view)->buf);
    stride = PyMemoryView_GET_BUFFER(view)->strides[0];
  }
  char* at(Py_ssize_t row) const { return data + row * stride; }
  void set(Py_ssize_t row, auto value) const { std::memcpy(at(row), &value, sizeof value); }
};

// A client order id: a number, none (-1), or one of `texts`.
inline std::string_view id_of(int64_t id, PyObject* texts, char (&digits)[20]) {
  if (id >= 0) return {digits, std::to_chars(digits, std::end(digits), id).ptr};
  std::string_view text;
  if (id < -1 && !read_id(checked(PyList_GetItem(texts, -2 - id)), text)) throw Raised();
  return text;
}

// Arguments: views (values and codes of each column, then the two outputs), texts, start, stop.
// Applies those rows as one entry and returns its trades as rows of 64-bit integers.
inline PyObject* apply_rows(PyObject* context, PyObject* const* args) {
  enum { action, member, account, instrument, scaled, side, tif, flags, stp, qty, price, order, name, orig, count };
  StridedView views[2 * count + 2];
  for (size_t i = 0; i < std::size(views); ++i) views[i] = StridedView(item(args[0], Py_ssize_t(i)));
  Py_ssize_t start = PyLong_AsSsize_t(args[2]), stop = PyLong_AsSsize_t(args[3]);
  size_t size = Entry::kHead + size_t(stop - start) * Entry::kCommandMax;
  std::unique_ptr<uint8_t[]> memory(new uint8_t[size]);
  Entry entry(context, memory.get(), size);
  for (Py_ssize_t row = start; row < stop; ++row) {
    auto get = [&](int column) {
      const StridedView &values = views[2 * column], &codes = views[2 * column + 1];
      return load<int64_t>(values.at(codes.data ? load<int32_t>(codes.at(row)) : row));
    };
    char digits[2][20];
    auto member_id = uint32_t(get(member));
    std::string_view id = id_of(get(name), args[1], digits[0]);
    if (get(action) == CommandKind::NEW_ORDER_) {
      entry.add(NewOrder{member_id, uint32_t(get(account)), uint32_t(get(instrument)), uint8_t(get(side)), 0,
                         uint8_t(get(tif)), uint8_t(get(stp)), uint16_t(get(flags) | get(scaled)), get(qty), get(price),
                         0, id});
      continue;
    }
    std::string_view orig_id = id_of(get(orig), args[1], digits[1]);
    if (get(action) == CommandKind::CANCEL_ORDER_)
      entry.add(CancelOrder{member_id, uint64_t(get(order)), id, orig_id});
    else
      entry.add(ReplaceOrder{member_id, uint64_t(get(order)), get(qty), get(price), id, orig_id}, get(scaled));
  }
  std::vector<uint64_t> trades;
  scan(
      Ref(entry.apply()),
      [&](uint32_t command_no, Outcome outcome) {
        views[2 * count].set(start + command_no, outcome.order_id);
        views[2 * count + 1].set(start + command_no, outcome.reason);
      },
      [&](const Trade& t, uint64_t ts_ns) {
        trades.insert(trades.end(), {t.trade_id, ts_ns, t.instrument_id, uint64_t(t.price), uint64_t(t.qty),
                                     t.aggressor, t.buy.member_id, t.sell.member_id, t.buy.order_id, t.sell.order_id});
      });
  return py::packed(trades).release();
}

template <class Hash, class Equal>
PyObject* assign_codes(Py_ssize_t size, StridedView codes, Hash&& hash_of, Equal&& equal) {
  // A bucket of the hash table that gives each distinct value of a column its code.
  struct Slot {
    uint64_t hash = 0;
    int32_t row = -1, code = 0;
  };
  int bits = 10;
  std::vector<Slot> slots(size_t{1} << bits);
  Ref firsts = py::list();
  auto find = [&](uint64_t hash, int32_t row) -> Slot& {
    for (size_t at = hash >> (64 - bits);; at = (at + 1) & (slots.size() - 1))
      if (Slot& s = slots[at]; s.row < 0 || (s.hash == hash && equal(s.row, row))) return s;
  };
  for (int32_t row = 0, count = 0; row < size; ++row) {
    uint64_t hash = hash_of(row);
    hash = (hash ^ hash >> 32) * 0x9E3779B97F4A7C15ull;  // one to one
    Slot& slot = find(hash, row);
    codes.set(row, slot.row < 0 ? count : slot.code);
    if (slot.row >= 0) continue;
    slot = {hash, row, count++};
    py::append(firsts, py::make(row));
    if (size_t(count) * 4 < slots.size()) continue;
    for (const Slot& old : std::exchange(slots, std::vector<Slot>(size_t{1} << ++bits)))
      if (old.row >= 0) find(old.hash, old.row) = old;
  }
  return firsts.release();
}

// Arguments: a column and its 32-bit codes, as memoryviews. Gives equal values equal codes and
// returns the first row of each code. Objects other than strings are equal only to themselves.
inline PyObject* factorize(PyObject*, PyObject* const* args) {
  const Py_buffer& view = *PyMemoryView_GET_BUFFER(args[0]);
  StridedView column(args[0]), codes(args[1]);
  Py_ssize_t size = view.shape[0];
  auto width = size_t(view.itemsize);
  if (size > INT32_MAX) return PyErr_Format(PyExc_ValueError, "table: at most 2**31 - 1 rows fit");
  if (view.format == std::string_view("O")) {
    auto at = [&](int32_t row) { return load<PyObject*>(column.at(row)); };
    auto is_text = [&](int32_t row) { return PyUnicode_CheckExact(at(row)); };
    auto hash_of = [&](int32_t row) {
      if (!is_text(row)) return uint64_t(at(row));
      Py_hash_t cached = reinterpret_cast<PyASCIIObject*>(at(row))->hash;
      return uint64_t(cached != -1 ? cached : PyObject_Hash(at(row)));
    };
    return assign_codes(size, codes, hash_of, [&](int32_t a, int32_t b) {
      return at(a) == at(b) || (is_text(a) && is_text(b) && !PyUnicode_Compare(at(a), at(b)));
    });
  }
  auto hash_of = [&](int32_t row) {
    uint64_t hash = 0;
    const char* value = column.at(row);
    if (width < 8) {
      for (size_t i = 0; i < width; ++i) hash = hash << 8 | uint8_t(value[i]);
      return hash;
    }
    for (size_t i = 0; i + 8 < width; i += 8) hash = (hash ^ load<uint64_t>(value + i)) * 0xC2B2AE3D27D4EB4Full;
    return hash ^ load<uint64_t>(value + width - 8);
  };
  return assign_codes(size, codes, hash_of, [&](int32_t a, int32_t b) {
    return width <= 8 || !std::memcmp(column.at(a), column.at(b), width);
  });
}

}  // namespace lockstep::sim
