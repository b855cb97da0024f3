// The fast path for one simulated order, cancel or replace from Python arguments. Anything unusual returns None before
// the engine is touched. sim/market.py then takes the general path, which also words the errors.
#pragma once

#include "results.hpp"

namespace lockstep::sim {

inline PyObject* by_name(PyObject* dict, PyObject* name) {
  return PyUnicode_Check(name) ? PyDict_GetItemWithError(dict, name) : nullptr;
}
template <class T>
bool convert(PyObject* memo, PyObject* value, T& to) {
  Ref found = Ref::or_null(PyBool_Check(value) ? nullptr : look_up(memo, value));
  if (found) to = static_cast<T>(PyLong_AsLongLong(found.get()));
  return bool(found);
}
// Words are nearly always the same few literals, and mean the same in every market.
template <ContextItem memo, class T>
bool convert_word(PyObject* context, PyObject* value, T& to) {
  static PyObject* words[4];
  static T numbers[4];
  static unsigned next;
  for (size_t i = 0; i < std::size(words); ++i)
    if (words[i] == value) {
      to = numbers[i];
      return true;
    }
  if (!convert(item(context, memo), value, to)) return false;
  size_t at = next++ % std::size(words);
  numbers[at] = to;
  Py_XSETREF(words[at], Py_NewRef(value));
  return true;
}
template <class T>
bool read_positive(PyObject* value, T& to) {
  int overflow;
  long long number = PyLong_CheckExact(value) ? PyLong_AsLongLongAndOverflow(value, &overflow) : 0;
  to = static_cast<T>(number);
  return number > 0;
}
inline bool read_amounts(PyObject* units, PyObject* qty, PyObject* price, auto& c) {
  return (qty == Py_None || (!id_at(units, kQtyDecimals) && read_positive(qty, c.order_qty)) ||
          convert(item(units, kQty), qty, c.order_qty)) &&
         (price == Py_None || convert(item(units, kPrice), price, c.price));
}
inline bool read_id(PyObject* value, std::string_view& to) {
  Py_ssize_t size = 0;
  const char* text = PyUnicode_AsUTF8AndSize(value, &size);
  if (text) to = {text, static_cast<size_t>(size)};
  return text && to.size() <= Entry::kIdMax && is_printable(text, to.size());
}
inline bool read_target(PyObject* context, PyObject* const* args, auto& c) {
  PyObject* ids = by_name(item(context, kMembers), args[0]);
  if (ids) c.member_id = id_at(ids, 0);
  return ids && read_positive(args[1], c.order_id);
}
inline PyObject* decline() {
  if (PyErr_Occurred() && !PyErr_ExceptionMatches(PyExc_ValueError) && !PyErr_ExceptionMatches(PyExc_TypeError))
    return nullptr;
  PyErr_Clear();
  Py_RETURN_NONE;
}
inline PyObject* apply_one(PyObject* context, const auto&... command) {
  uint8_t memory[Entry::kHead + Entry::kCommandMax];
  Entry entry(context, memory, sizeof memory);
  entry.add(command...);
  return result_of(context, Ref(entry.apply()));
}

// Arguments: member, symbol, side, qty, price, tif, flags, cl_ord_id.
inline PyObject* submit(PyObject* context, PyObject* const* args) {
  PyObject* ids = by_name(item(context, kMembers), args[0]);
  Ref listing = Ref::or_null(Py_XNewRef(ids ? by_name(item(context, kBySymbol), args[1]) : nullptr));
  if (!listing) return decline();
  PyObject* units = item(listing.get(), kUnits);
  NewOrder c{id_at(ids, 0), id_at(ids, 1), id_at(listing.get(), kInstrumentId)};
  bool is_plain = convert_word<kSides>(context, args[2], c.side) && read_amounts(units, args[3], args[4], c) &&
                  c.order_qty && convert_word<kTifs>(context, args[5], c.time_in_force) &&
                  (args[6] == Py_None || convert_word<kFlags>(context, args[6], c.flags)) &&
                  (args[7] == Py_None || read_id(args[7], c.cl_ord_id));
  if (!is_plain) return decline();
  c.flags |= static_cast<uint16_t>(id_at(units, kOrderFlags));
  return apply_one(context, c);
}

// Arguments: member, order id.
inline PyObject* cancel(PyObject* context, PyObject* const* args) {
  CancelOrder c;
  return read_target(context, args, c) ? apply_one(context, c) : decline();
}

// Arguments: member, order id, qty, price. All instruments must have the same units.
inline PyObject* replace(PyObject* context, PyObject* const* args) {
  ReplaceOrder c;
  Ref any = Ref::or_null(Py_XNewRef(PyDict_GetItemWithError(item(context, kById), py::make(0))));
  if (!any || !read_target(context, args, c)) return decline();
  PyObject* units = item(any.get(), kUnits);
  if (!read_amounts(units, args[2], args[3], c)) return decline();
  return apply_one(context, c, id_at(units, kOrderFlags) != 0);
}

}  // namespace lockstep::sim
