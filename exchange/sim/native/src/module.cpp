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

using Function = PyObject* (*)(PyObject*, PyObject* const*);

template <Function function, Py_ssize_t count>
PyObject* guarded(PyObject* self, PyObject* const* args, Py_ssize_t given) {
  if (given != count) return PyErr_Format(PyExc_TypeError, "expected %zd arguments", count);
  try {
    return function(self, args);
  } catch (const Raised&) {
    return nullptr;
  } catch (const std::bad_alloc&) {
    return PyErr_NoMemory();
  }
}
PyCFunction untyped(auto* call) { return reinterpret_cast<PyCFunction>(reinterpret_cast<void (*)()>(call)); }

template <Function function, Py_ssize_t count>
PyMethodDef method(const char* name) {
  return {name, untyped(&guarded<function, count>), METH_FASTCALL, nullptr};
}

// A method of Market that tries `function` without a Python frame, then the Python method.
template <Function function, Py_ssize_t count>
struct Shortcut {
  static inline PyObject *general, *context_name, *doc;
  static inline PyMethodDef definition;

  static PyObject* call(PyObject* self, PyObject* const* args, Py_ssize_t given, PyObject* keywords) {
    PyObject* defaults = PyFunction_GET_DEFAULTS(general);
    Py_ssize_t required = count - (defaults ? PyTuple_GET_SIZE(defaults) : 0);
    if (!keywords && required <= given && given <= count) {
      Held context(PyObject_GetAttr(self, context_name));
      if (!context) return nullptr;
      if (context.get() != Py_None) {
        PyObject* all[count];
        for (Py_ssize_t i = 0; i < count; ++i) all[i] = i < given ? args[i] : item(defaults, i - required);
        Held result(guarded<function, count>(context.get(), all, count));
        if (result.get() != Py_None) return result.release();
      }
    }
    Held bound(PyMethod_New(general, self));
    return bound ? PyObject_Vectorcall(bound.get(), args, size_t(given), keywords) : nullptr;
  }
  // Arguments: the class, its Python method, and the docstring with the signature.
  static PyObject* make(PyObject*, PyObject* const* args) {
    general = Py_NewRef(args[1]);
    doc = Py_NewRef(args[2]);
    context_name = checked(PyUnicode_InternFromString("_context"));
    definition = {PyEval_GetFuncName(general), untyped(&call), METH_FASTCALL | METH_KEYWORDS, PyUnicode_AsUTF8(doc)};
    return PyDescr_NewMethod(reinterpret_cast<PyTypeObject*>(args[0]), &definition);
  }
};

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
                           method<factorize, 2>("factorize"), method<Shortcut<submit, 8>::make, 3>("submit_method"),
                           method<Shortcut<cancel, 2>::make, 3>("cancel_method"),
                           method<Shortcut<replace, 4>::make, 3>("replace_method"), {}};
PyModuleDef definition = {PyModuleDef_HEAD_INIT, "_calls", "Commands and results of exchange.sim.", -1,
                          functions, nullptr, nullptr, nullptr, nullptr};

}  // namespace
}  // namespace lockstep

PyMODINIT_FUNC PyInit__calls() {
  lockstep::Held module(PyModule_Create(&lockstep::definition));
  if (!module || PyModule_AddStringConstant(module.get(), "SOURCES_ID", SOURCES_ID) < 0) return nullptr;
  return module.release();
}
