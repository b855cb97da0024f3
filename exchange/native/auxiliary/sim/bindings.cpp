// The Python bindings that encode commands and decode results for exchange.sim. There is no engine here: entries go to
// the `apply` that the caller supplies. Only exchange.sim calls this, with containers of the documented shapes.
#include "topics.hpp"

#include "events.hpp"
#include "rows.hpp"

namespace lockstep::sim {
namespace {

using Function = PyObject* (*)(PyObject* context, PyObject* const* args);

template <Function function, Py_ssize_t count>
Ref counted(PyObject* context, py::Arguments given) {
  py::expect_arguments(std::ssize(given), count);
  return Ref(function(context, given.data()));
}

// A method of Market that first tries `function` without a Python frame, and falls back to the Python method.
template <Function function, Py_ssize_t count>
struct FastMethod {
  static inline PyObject *general, *context_name, *doc;
  static inline PyMethodDef definition;

  static PyObject* call(PyObject* self, PyObject* const* args, Py_ssize_t given, PyObject* keywords) {
    PyObject* defaults = PyFunction_GET_DEFAULTS(general);
    Py_ssize_t required = count - (defaults ? PyTuple_GET_SIZE(defaults) : 0);
    if (!keywords && required <= given && given <= count) {
      Ref context = Ref::or_null(PyObject_GetAttr(self, context_name));
      if (!context) return nullptr;
      if (context.get() != Py_None) {
        PyObject* all[count];
        for (Py_ssize_t i = 0; i < count; ++i) all[i] = i < given ? args[i] : item(defaults, i - required);
        Ref result = Ref::or_null(py::guarded([&] { return function(context, all); }));
        if (result.get() != Py_None) return result.release();
      }
    }
    Ref bound = Ref::or_null(PyMethod_New(general, self));
    return bound ? PyObject_Vectorcall(bound.get(), args, size_t(given), keywords) : nullptr;
  }
  // `text` is the docstring with the signature.
  static Ref make(PyObject* owner, PyObject* method, PyObject* text) {
    general = Py_NewRef(method);
    doc = Py_NewRef(text);
    context_name = checked(PyUnicode_InternFromString("_context"));
    definition = {PyEval_GetFuncName(general), py::untyped(&call), METH_FASTCALL | METH_KEYWORDS,
                  PyUnicode_AsUTF8(doc)};
    return Ref(PyDescr_NewMethod(reinterpret_cast<PyTypeObject*>(owner), &definition));
  }
};

PyObject* read_result(PyObject* context, PyObject* const* args) { return result_of(context, args[0]); }

PyMethodDef bound[] = {py::def<counted<submit, 8>>("submit"), py::def<counted<cancel, 2>>("cancel"),
                       py::def<counted<replace, 4>>("replace"), py::def<counted<read_result, 1>>("read"),
                       py::def<counted<apply_rows, 4>>("apply_rows")};

// The functions above, bound to the context of one market.
Ref bind_context(PyObject* context) {
  if (!PyTuple_Check(context) || PyTuple_GET_SIZE(context) != kContextSize)
    checked(PyErr_Format(PyExc_TypeError, "the context must be a tuple of %d items", kContextSize));
  Ref calls = py::list();
  for (PyMethodDef& one : bound) py::append(calls, Ref(PyCFunction_New(&one, context)));
  return calls;
}

PyMethodDef functions[] = {py::def<bind_context>("bind"),
                           py::def<events>("events"),
                           py::def<counted<factorize, 2>>("factorize"),
                           py::def<FastMethod<submit, 8>::make>("submit_method"),
                           py::def<FastMethod<cancel, 2>::make>("cancel_method"),
                           py::def<FastMethod<replace, 4>::make>("replace_method"),
                           {}};

}  // namespace
}  // namespace lockstep::sim

void lockstep::bind_sim(PyObject* module) { py::add_functions(module, sim::functions); }
