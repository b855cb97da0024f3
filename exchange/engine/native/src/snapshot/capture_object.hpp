// The CPython types `Capture`, a snapshot that a child process is writing, and `SnapshotBytes`, what
// came of it: read in place, never copied into Python's memory.
#pragma once

#include "python/binding.hpp"
#include "snapshot/capture.hpp"

namespace lockstep {

struct CaptureObject {
  PyObject_HEAD Capture* capture;
};

struct BytesObject {
  PyObject_HEAD MappedFile* file;
};

inline PyObject* capture_error = nullptr;
inline PyTypeObject* capture_type = nullptr;
inline PyTypeObject* bytes_type = nullptr;

inline int bytes_view(PyObject* object, Py_buffer* view, int flags) {
  MappedFile* file = reinterpret_cast<BytesObject*>(object)->file;
  return PyBuffer_FillInfo(view, object, const_cast<uint8_t*>(file->data()), static_cast<Py_ssize_t>(file->size()), 1,
                           flags);
}

// Without the GIL: what is behind a `Part` takes its time to go.
template <class Object, auto Part>
void destroy(PyObject* object) {
  auto* part = reinterpret_cast<Object*>(object)->*Part;
  {
    py::Unlocked unlocked(true);
    delete part;
  }
  PyTypeObject* type = Py_TYPE(object);
  type->tp_free(object);
  Py_DECREF(type);
}

inline Capture& capture_of(PyObject* object) { return *reinterpret_cast<CaptureObject*>(object)->capture; }

// Without the GIL: a fork takes milliseconds, in the size of the process.
inline PyObject* begin_capture(State& state) {
  auto* self = reinterpret_cast<CaptureObject*>(capture_type->tp_alloc(capture_type, 0));
  if (!self) return nullptr;
  std::string refused;
  try {
    py::Unlocked unlocked(true);
    self->capture = new Capture(state);
  } catch (const std::exception& e) {
    refused = e.what();
  }
  if (self->capture) return reinterpret_cast<PyObject*>(self);
  PyErr_SetString(capture_error, refused.c_str());
  Py_DECREF(self);
  return nullptr;
}

inline PyObject* capture_wait(PyObject* object, PyObject*) {
  auto* found = reinterpret_cast<BytesObject*>(bytes_type->tp_alloc(bytes_type, 0));
  if (!found) return nullptr;
  std::string lost;
  try {
    py::Unlocked unlocked(true);
    found->file = capture_of(object).wait().release();
  } catch (const std::exception& e) {
    lost = e.what();
  }
  PyObject* view = nullptr;
  if (found->file)
    view = PyMemoryView_FromObject(reinterpret_cast<PyObject*>(found));
  else
    PyErr_SetString(capture_error, lost.c_str());
  Py_DECREF(found);
  return view;
}

inline PyObject* capture_abandon(PyObject* object, PyObject*) {
  capture_of(object).abandon();
  Py_RETURN_NONE;
}

inline PyObject* capture_child(PyObject* object, void*) { return PyLong_FromLong(capture_of(object).child()); }

inline void add_capture_types(PyObject* module) {
  static PyMethodDef methods[] = {
      {"wait", capture_wait, METH_NOARGS, "A view of its bytes; once."},
      {"abandon", capture_abandon, METH_NOARGS, "End the child process."},
      {nullptr, nullptr, 0, nullptr},
  };
  static PyGetSetDef fields[] = {
      {"pid", capture_child, nullptr, "Process id of the child.", nullptr},
      {nullptr, nullptr, nullptr, nullptr, nullptr},
  };
  static PyType_Slot slots[] = {
      {Py_tp_dealloc, reinterpret_cast<void*>(&destroy<CaptureObject, &CaptureObject::capture>)},
      {Py_tp_methods, methods},
      {Py_tp_getset, fields},
      {Py_tp_doc, const_cast<char*>("A snapshot that a child process is writing.")},
      {0, nullptr},
  };
  static PyType_Spec spec = {"exchange.engine.native._core.Capture", sizeof(CaptureObject), 0,
                             Py_TPFLAGS_DEFAULT | Py_TPFLAGS_DISALLOW_INSTANTIATION, slots};
  static PyType_Slot bytes_slots[] = {
      {Py_tp_dealloc, reinterpret_cast<void*>(&destroy<BytesObject, &BytesObject::file>)},
      {Py_bf_getbuffer, reinterpret_cast<void*>(bytes_view)},
      {Py_tp_doc, const_cast<char*>("The bytes of a snapshot, read in place.")},
      {0, nullptr},
  };
  static PyType_Spec bytes_spec = {"exchange.engine.native._core.SnapshotBytes", sizeof(BytesObject), 0,
                                   Py_TPFLAGS_DEFAULT | Py_TPFLAGS_DISALLOW_INSTANTIATION, bytes_slots};
  capture_type = reinterpret_cast<PyTypeObject*>(py::checked(PyType_FromSpec(&spec)));
  bytes_type = reinterpret_cast<PyTypeObject*>(py::checked(PyType_FromSpec(&bytes_spec)));
  capture_error = py::add_error(module, "exchange.engine.native._core.CaptureError");
  py::check(PyModule_AddType(module, capture_type));
}

}  // namespace lockstep
