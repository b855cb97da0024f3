// Helpers shared by the Python bindings of `_loop`: object handles and the translation of errors.
#pragma once

// Python.h must come before the standard headers.
#include "log/python_conversions.hpp"

#include "io/tls.hpp"

namespace lockstep::loop {

using py::Ref;
using py::Utf8;

// The state of a Python object that wraps a C++ `T`. It is empty until Python calls the object's `open`.
template <class T>
struct Handle {
  static inline PyObject* python_type = nullptr;

  std::shared_ptr<T> target;
  Ref owner;  // Keeps alive the Python object whose memory `target` points to.

  T* operator->() const {
    if (!target) throw std::logic_error("it is not open");
    return target.get();
  }

  // Returns the C++ object behind a Python argument. Raises TypeError if that is not open or has another class.
  static std::shared_ptr<T> unwrap(PyObject* object) {
    bool has_right_class = Py_IS_TYPE(object, reinterpret_cast<PyTypeObject*>(python_type));
    if (!has_right_class || !py::Instance<Handle>::of(object)->target)
      py::raise(PyExc_TypeError, "an open object of another class was expected");
    return py::Instance<Handle>::of(object)->target;
  }

  static void add_class(PyObject* module, const char* dotted_name, PyMethodDef* methods) {
    py::add_class<Handle>(module, dotted_name, methods);
    const char* class_name = std::strrchr(dotted_name, '.') + 1;
    python_type = py::attribute(module, class_name).release();
  }
};

// Whether a call lets other Python threads run. For short work, retaking the GIL would cost more than the work.
enum class Gil { kKeep, kRelease };

// Runs `work`, and raises its system and TLS errors as OSError.
auto call_native(Gil gil, auto&& work) {
  try {
    py::Unlocked unlocked(gil == Gil::kRelease);
    return work();
  } catch (const std::system_error& error) {
    errno = error.code().value();
    PyErr_SetFromErrno(PyExc_OSError);
    throw py::Raised();
  } catch (const TlsError& error) {
    py::raise(PyExc_OSError, error.what());
  }
}

// Defined in gateway_link/bindings.cpp.
void bind_gateway_links(PyObject* module);
// Defined in events/bindings.cpp.
void bind_event_links(PyObject* module);

}  // namespace lockstep::loop
