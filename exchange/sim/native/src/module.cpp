// The CPython module `_calls`. It contains no engine: entries go to the `apply` that it is given.
// Only exchange.sim calls it, with containers of the documented shapes.
#define PY_SSIZE_T_CLEAN
#include "events.hpp"
#include "rows.hpp"

#ifndef SOURCES_ID
#define SOURCES_ID ""
#endif

namespace lockstep {
namespace {

template <PyObject* (*function)(PyObject*, PyObject* const*), Py_ssize_t count>
PyMethodDef method(const char* name) {
  auto call = +[](PyObject* self, PyObject* const* args, Py_ssize_t given) -> PyObject* {
    if (given != count) return PyErr_Format(PyExc_TypeError, "expected %zd arguments", count);
    try {
      return function(self, args);
    } catch (const Raised&) {
      return nullptr;
    } catch (const std::bad_alloc&) {
      return PyErr_NoMemory();
    }
  };
  return {name, reinterpret_cast<PyCFunction>(reinterpret_cast<void (*)()>(call)), METH_FASTCALL, nullptr};
}

PyObject* read_result(PyObject* context, PyObject* const* args) { return result_of(context, args[0]); }

PyMethodDef bound[] = {method<submit, 8>("submit"), method<cancel, 2>("cancel"), method<replace, 4>("replace"),
                       method<read_result, 1>("read"), method<apply_rows, 4>("apply_rows")};

// The functions above, bound to the context of one market.
PyObject* bind_context(PyObject*, PyObject* const* args) {
  if (!PyTuple_Check(args[0]) || PyTuple_GET_SIZE(args[0]) != kContextSize)
    return PyErr_Format(PyExc_TypeError, "the context must be a tuple of %d items", kContextSize);
  Held calls(checked(PyList_New(0)));
  for (PyMethodDef& one : bound)
    if (!add(calls.get(), PyCFunction_New(&one, args[0]))) return nullptr;
  return calls.release();
}

PyMethodDef functions[] = {method<bind_context, 1>("bind"), method<events, 3>("events"),
                           method<factorize, 2>("factorize"), {}};
PyModuleDef definition = {PyModuleDef_HEAD_INIT, "_calls", "Commands and results of exchange.sim.", -1,
                          functions, nullptr, nullptr, nullptr, nullptr};

}  // namespace
}  // namespace lockstep

PyMODINIT_FUNC PyInit__calls() {
  lockstep::Held module(PyModule_Create(&lockstep::definition));
  if (!module || PyModule_AddStringConstant(module.get(), "SOURCES_ID", SOURCES_ID) < 0) return nullptr;
  return module.release();
}
