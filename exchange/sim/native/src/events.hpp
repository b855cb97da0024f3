// Model events from their bytes, by the plans that sim/results.py derives from the layout tables.
#pragma once

#include "results.hpp"

namespace lockstep {

constexpr size_t width_of(char code) {
  switch (code) {
    case 'B': case 'S': return 1;
    case 'H': return 2;
    case 'I': return 4;
    case 'Q': case 'q': return 8;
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
  std::string_view steps = bytes_of(item(plan, 1));
  if (steps.size() / 2 > std::size(fields.values)) return nullptr;
  fields.size = steps.size() / 2;
  for (Py_ssize_t nested = 2; !steps.empty(); steps.remove_prefix(2)) {
    PyObject* value = steps[0] == 'R' ? take_record(item(plan, nested++), data) : take_field(steps[0], data);
    if (!value) return nullptr;
    fields.values[static_cast<uint8_t>(steps[1])] = value;
  }
  return fields.pass_to(item(plan, 0));
}

// Arguments: batches, plans by kind, and the decoder for lists, extensions and very large numbers.
inline PyObject* events(PyObject*, PyObject* const* args) {
  Held list(checked(PyList_New(0)));
  for (Py_ssize_t i = 0; i < PyTuple_GET_SIZE(args[0]); ++i) {
    PyObject* raw = item(args[0], i);
    Batch batch(bytes_of(raw));
    bool is_whole = batch.each([&](const Record& r) {
      std::string_view data = batch.bytes_of(r).substr(kRecordHead);
      PyObject* plan = item(args[1], r.kind);
      Held made(plan == Py_None ? nullptr : take_record(plan, data));
      PyObject* event = made && data.empty()
                            ? made.release()
                            : PyObject_CallFunction(args[2], "On", raw, Py_ssize_t(r.begin - kRecordHead));
      if (!add(list.get(), event)) throw Raised();
      return true;
    });
    if (!is_whole) damaged();
  }
  return list.release();
}

}  // namespace lockstep
