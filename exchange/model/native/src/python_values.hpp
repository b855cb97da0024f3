// References, bytes and lists of the CPython API.
#pragma once

#include <Python.h>

#include <new>
#include <string_view>

namespace lockstep {

class Held {
 public:
  explicit Held(PyObject* object) : object_(object) {}
  Held(const Held&) = delete;
  Held& operator=(const Held&) = delete;
  ~Held() { Py_XDECREF(object_); }
  PyObject* get() const { return object_; }
  PyObject* release() {
    PyObject* object = object_;
    object_ = nullptr;
    return object;
  }
  explicit operator bool() const { return object_ != nullptr; }

 private:
  PyObject* object_;
};

inline bool bytes(PyObject* object, std::string_view& to) {
  char* data = nullptr;
  Py_ssize_t size = 0;
  if (PyBytes_AsStringAndSize(object, &data, &size) < 0) return false;
  to = {data, static_cast<size_t>(size)};
  return true;
}

// Runs `work`, which fills a list and gives whether the batch is one; None where it is not.
template <class Work>
PyObject* listed(Work&& work) {
  Held list(PyList_New(0));
  if (!list) return nullptr;
  bool fine = false;
  try {
    fine = work(list.get());
  } catch (const std::bad_alloc&) {
    return PyErr_NoMemory();
  }
  if (PyErr_Occurred()) return nullptr;
  if (!fine) Py_RETURN_NONE;
  return list.release();
}

inline bool add(PyObject* list, PyObject* row) {
  Held held(row);
  return row && PyList_Append(list, row) == 0;
}

}  // namespace lockstep
