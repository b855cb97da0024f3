// Wrappers of the CPython API that manage reference counts. A failed call throws Raised, and leaves Python's error set.
#pragma once

#define PY_SSIZE_T_CLEAN
#include <Python.h>
#include <structmember.h>
#include <unistd.h>

#include <concepts>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace lockstep::py {

// The C++ exception that signals that a Python exception is set.
struct Raised {};

[[noreturn]] inline void raise(PyObject* type, const char* message) {
  PyErr_SetString(type, message);
  throw Raised();
}
inline void check(int status) {
  if (status < 0) throw Raised();
}
inline PyObject* checked(PyObject* object) { return object ? object : throw Raised(); }

// An owning reference to a Python object. It can be moved but not copied.
class Ref {
 public:
  Ref() = default;
  explicit Ref(PyObject* owned) : object_(checked(owned)) {}
  // For a result that may be null without being a failure.
  static Ref or_null(PyObject* owned) { return owned ? Ref(owned) : Ref(); }
  Ref(Ref&& other) noexcept : object_(other.release()) {}
  Ref& operator=(Ref&& other) noexcept {
    std::swap(object_, other.object_);
    return *this;
  }
  ~Ref() { Py_XDECREF(object_); }
  operator PyObject*() const { return object_; }
  PyObject* get() const { return object_; }
  PyObject* release() { return std::exchange(object_, nullptr); }

 private:
  PyObject* object_ = nullptr;
};

inline Ref make(PyObject* borrowed) { return Ref(Py_NewRef(borrowed)); }
inline Ref none() { return make(Py_None); }
inline Ref make(bool value) { return make(value ? Py_True : Py_False); }
inline Ref make(double value) { return Ref(PyFloat_FromDouble(value)); }
inline Ref make(std::signed_integral auto value) { return Ref(PyLong_FromLongLong(value)); }
inline Ref make(std::unsigned_integral auto value) { return Ref(PyLong_FromUnsignedLongLong(value)); }
inline Ref bytes(std::string_view data) { return Ref(PyBytes_FromStringAndSize(data.data(), std::ssize(data))); }
// The memory of a vector or array, as bytes.
Ref packed(const auto& rows) {
  return bytes({reinterpret_cast<const char*>(rows.data()), rows.size() * sizeof rows[0]});
}
// Bytes for the caller to fill, through `writable`, before anybody else sees them.
inline Ref blank_bytes(size_t size) { return Ref(PyBytes_FromStringAndSize(nullptr, Py_ssize_t(size))); }
inline uint8_t* writable(PyObject* blank) { return reinterpret_cast<uint8_t*>(PyBytes_AS_STRING(blank)); }
inline Ref text(std::string_view data) {
  return Ref(PyUnicode_FromStringAndSize(data.empty() ? "" : data.data(), std::ssize(data)));
}
inline Ref attribute(PyObject* object, const char* name) { return Ref(PyObject_GetAttrString(object, name)); }

template <class T>
T unless_raised(T value) {
  if (value == static_cast<T>(-1) && PyErr_Occurred()) throw Raised();
  return value;
}
inline int64_t integer(PyObject* object) { return unless_raised(PyLong_AsLongLong(object)); }
inline double real(PyObject* object) { return unless_raised(PyFloat_AsDouble(object)); }
inline bool is_true(PyObject* object) { return unless_raised(PyObject_IsTrue(object)); }
inline std::string_view view(PyObject* object) {
  if (!PyBytes_Check(object))
    checked(PyErr_Format(PyExc_TypeError, "expected bytes, %s found", Py_TYPE(object)->tp_name));
  return {PyBytes_AS_STRING(object), static_cast<size_t>(PyBytes_GET_SIZE(object))};
}
// Reads the items of a tuple by a format of PyArg_ParseTuple.
void read_tuple(PyObject* tuple, const char* format, auto*... to) {
  if (!PyArg_ParseTuple(tuple, format, to...)) throw Raised();
}

// A view of the UTF-8 text of a Python str. It is valid as long as that str lives.
struct Utf8 : std::string_view {
  explicit Utf8(PyObject* object) {
    Py_ssize_t length = 0;
    const char* start = PyUnicode_AsUTF8AndSize(object, &length);
    if (!start) throw Raised();
    std::string_view::operator=({start, static_cast<size_t>(length)});
  }
};

// A view of the contents of bytes, a bytearray or a memoryview, which holds the buffer until it is destroyed.
class Buffer {
 public:
  explicit Buffer(PyObject* object) { check(PyObject_GetBuffer(object, &view_, PyBUF_SIMPLE)); }
  Buffer(const Buffer&) = delete;
  Buffer& operator=(const Buffer&) = delete;
  ~Buffer() { PyBuffer_Release(&view_); }
  std::string_view bytes() const { return {static_cast<const char*>(view_.buf), static_cast<size_t>(view_.len)}; }

 private:
  Py_buffer view_;
};

template <class... Values>
Ref call(PyObject* function, const Values&... values) {
  const Ref held[] = {make(values)...};
  PyObject* arguments[sizeof...(values)];
  for (size_t at = 0; at < sizeof...(values); ++at) arguments[at] = held[at];
  return Ref(PyObject_Vectorcall(function, arguments, sizeof...(values), nullptr));
}
template <class... Values>
Ref tuple(const Values&... values) {
  Ref made(PyTuple_New(sizeof...(values)));
  PyObject** place = &PyTuple_GET_ITEM(made.get(), 0);
  ((*place++ = make(values).release()), ...);
  return made;
}

inline Ref list() { return Ref(PyList_New(0)); }
inline Py_ssize_t size(PyObject* list) { return unless_raised(PyList_Size(list)); }
inline void append(PyObject* list, PyObject* value) { check(PyList_Append(list, value)); }
// A list of `convert(one)` for each one.
Ref list(const auto& all, auto&& convert) {
  Ref made = list();
  for (const auto& one : all) append(made, convert(one));
  return made;
}
Ref list(const auto& numbers) {
  return list(numbers, [](auto one) { return make(one); });
}
// Borrowed.
inline PyObject* item(PyObject* list, Py_ssize_t at) { return checked(PyList_GetItem(list, at)); }
// Borrowed; null if the key is absent.
inline PyObject* find(PyObject* dict, PyObject* key) {
  PyObject* found = PyDict_GetItemWithError(dict, key);
  return found || !PyErr_Occurred() ? found : throw Raised();
}

// The contents of a tuple of bytes, which keeps them alive.
using Views = std::vector<std::string_view>;
inline Views views(PyObject* tuple) {
  Views found;
  for (Py_ssize_t at = 0, count = unless_raised(PyTuple_Size(tuple)); at < count; ++at)
    found.push_back(view(PyTuple_GET_ITEM(tuple, at)));
  return found;
}
inline size_t total_size(const Views& all) {
  size_t total = 0;
  for (std::string_view one : all) total += one.size();
  return total;
}

// An accessor for one field of a Python class with slots, which needs no attribute lookup.
class Slot {
 public:
  Slot(PyObject* type, const char* name) : type_(type) {
    Ref found = attribute(type, name);
    PyObject* descriptor = found;
    if (!Py_IS_TYPE(descriptor, &PyMemberDescr_Type)) raise(PyExc_TypeError, "not a slot");
    const PyMemberDef* member = reinterpret_cast<PyMemberDescrObject*>(descriptor)->d_member;
    if (member->type != T_OBJECT_EX) raise(PyExc_TypeError, "not a slot for an object");
    offset_ = member->offset;
  }
  // Borrowed.
  PyObject* operator()(PyObject* object) const { return place(object); }
  void set(PyObject* object, const auto& value) const {
    PyObject*& field = place(object);
    Ref former(std::exchange(field, make(value).release()));
  }

 private:
  PyObject*& place(PyObject* object) const {
    if (reinterpret_cast<PyObject*>(Py_TYPE(object)) != type_)
      raise(PyExc_TypeError, "an object of another class was expected");
    auto*& field = *reinterpret_cast<PyObject**>(reinterpret_cast<char*>(object) + offset_);
    if (!field) raise(PyExc_AttributeError, "a field is not set");
    return field;
  }

  PyObject* type_;
  Py_ssize_t offset_;
};

// A scope guard that releases the GIL during long work. For short work, the wait to get it back would cost more than
// the work.
class Unlocked {
 public:
  explicit Unlocked(bool is_long) : saved_(is_long ? PyEval_SaveThread() : nullptr) {}
  Unlocked(const Unlocked&) = delete;
  Unlocked& operator=(const Unlocked&) = delete;
  ~Unlocked() {
    try {
      if (saved_) PyEval_RestoreThread(saved_);
    } catch (...) {  // Python is exiting, and ends this daemon thread; unwinding would need the GIL
      for (;;) pause();
    }
  }

 private:
  PyThreadState* saved_;
};

}  // namespace lockstep::py
