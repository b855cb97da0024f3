// What the bindings of `_loop` share.
#pragma once

#include "log/convert.hpp"

#include "io/tls.hpp"

namespace lockstep::loop {

using py::Ref;
using py::Utf8;

// The state of a Python object, which its method `open` makes.
template <class T>
struct Handle {
  static inline PyObject* type = nullptr;
  std::shared_ptr<T> held;
  Ref owner;  // of memory that `held` points to

  T* operator->() const { return held ? held.get() : throw std::logic_error("it is not open"); }

  static std::shared_ptr<T> of(PyObject* object) {
    if (!Py_IS_TYPE(object, reinterpret_cast<PyTypeObject*>(type)) || !py::Instance<Handle>::of(object)->held)
      py::raise(PyExc_TypeError, "an open object of another class was expected");
    return py::Instance<Handle>::of(object)->held;
  }
  static void add(PyObject* module, const char* name, PyMethodDef* methods) {
    py::add_class<Handle>(module, name, methods);
    type = py::attribute(module, std::strrchr(name, '.') + 1).release();
  }
};

// Runs `work`, without the GIL if it `is_long`. Errors of the system and of TLS become OSError.
auto perform(bool is_long, auto&& work) {
  try {
    py::Unlocked unlocked(is_long);
    return work();
  } catch (const std::system_error& error) {
    errno = error.code().value();
    PyErr_SetFromErrno(PyExc_OSError);
    throw py::Raised();
  } catch (const TlsError& error) {
    py::raise(PyExc_OSError, error.what());
  }
}

void bind_gateways(PyObject* module);

}  // namespace lockstep::loop
