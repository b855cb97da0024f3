// Decodes event records into the model's Python events, by the plans that sim/results.py derives from the layout
// tables.
#pragma once

#include "results.hpp"

namespace lockstep::sim {

constexpr size_t width_of(char code) {
  switch (code) {
    case 'B':
    case 'S': return 1;
    case 'H': return 2;
    case 'I': return 4;
    case 'Q':
    case 'q': return 8;
    case 'W': return 16;
    case 'V': return 32;
  }
  return SIZE_MAX;
}

// Takes a field off the front of `data`; null for a type that is left to Python.
inline PyObject* take_field(char code, std::string_view& data) {
  size_t width = width_of(code);
  if (code == 'S' && !data.empty()) width += static_cast<uint8_t>(data[0]);
  if (width > data.size() || (code == 'S' && width > kExtensionMark)) return nullptr;
  const char* at = data.data();
  data.remove_prefix(width);
  if (code == 'S') return checked(PyUnicode_FromStringAndSize(at + 1, Py_ssize_t(width - 1)));
  if (code == 'q') return checked(PyLong_FromLongLong(load<int64_t>(at)));
  Int256 value;
  std::memcpy(value.w, at, width);
  return value.w[1] | value.w[2] | value.w[3] ? nullptr : integer(value.w[0]);
}

inline PyObject* take_record(PyObject* plan, std::string_view& data) {
  Arguments<32> fields;
  std::string_view steps = py::view(item(plan, 1));
  if (steps.size() / 2 > std::size(fields.values)) return nullptr;
  fields.size = steps.size() / 2;
  for (Py_ssize_t nested = 2; !steps.empty(); steps.remove_prefix(2)) {
    PyObject* value = steps[0] == 'R' ? take_record(item(plan, nested++), data) : take_field(steps[0], data);
    if (!value) return nullptr;
    fields.values[static_cast<uint8_t>(steps[1])] = value;
  }
  return fields.pass_to(item(plan, 0));
}

// `plans` is by kind; `decoder` takes lists, extensions and very large numbers.
inline Ref events(PyObject* batches, PyObject* plans, PyObject* decoder) {
  Ref list = py::list();
  for (Py_ssize_t i = 0; i < PyTuple_GET_SIZE(batches); ++i) {
    PyObject* raw = item(batches, i);
    Batch batch(py::view(raw));
    bool is_whole = batch.each([&](const Record& r) {
      std::string_view data = batch.bytes_of(r).substr(kRecordHead);
      PyObject* plan = item(plans, r.kind);
      Ref made = Ref::or_null(plan == Py_None ? nullptr : take_record(plan, data));
      PyObject* event = made && data.empty()
                            ? made.release()
                            : PyObject_CallFunction(decoder, "On", raw, Py_ssize_t(r.begin - kRecordHead));
      py::append(list, Ref(event));
      return true;
    });
    if (!is_whole) damaged();
  }
  return list;
}

}  // namespace lockstep::sim
