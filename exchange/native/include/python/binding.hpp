// Exposes C++ functions and classes to Python. No C++ exception reaches the interpreter.
#pragma once

#include "objects.hpp"

#include <exception>
#include <new>
#include <span>

namespace lockstep::py {

// Runs `work`, which gives a new reference. An exception becomes Python's error, and null.
template <class Work>
[[gnu::always_inline]] inline PyObject* guarded(Work&& work) {
  try {
    return work();
  } catch (const Raised&) {
    return nullptr;
  } catch (const std::bad_alloc&) {
    return PyErr_NoMemory();
  } catch (const std::exception& e) {
    return PyErr_Format(PyExc_RuntimeError, "%s", e.what());
  }
}

inline void expect_arguments(Py_ssize_t given, Py_ssize_t count) {
  if (given != count) checked(PyErr_Format(PyExc_TypeError, "expected %zd arguments", count));
}

// An argument as the parameter's type. A string_view takes bytes; unsigned numbers wrap around.
template <class T>
T argument(PyObject* object) {
  if constexpr (std::same_as<T, bool>)
    return is_true(object);
  else if constexpr (std::signed_integral<T>)
    return static_cast<T>(integer(object));
  else if constexpr (std::integral<T>)
    return static_cast<T>(unless_raised(PyLong_AsUnsignedLongLongMask(object)));
  else if constexpr (std::same_as<T, std::string_view>)
    return view(object);
  else if constexpr (std::same_as<T, Views>)
    return views(object);
  else
    return T(object);
}

// The memory layout of a Python object whose class `add_class` has made. It owns one State.
template <class State>
struct Instance {
  PyObject_HEAD State* state;

  static State*& of(PyObject* self) { return reinterpret_cast<Instance*>(self)->state; }
};

using Arguments = std::span<PyObject* const>;

// Calls `function` with `self...` and the converted arguments.
template <auto function, class... Parameters>
Ref convert_and_call(Arguments given, auto&... self) {
  expect_arguments(std::ssize(given), sizeof...(Parameters));
  return [&]<size_t... at>(std::index_sequence<at...>) { return function(self..., argument<Parameters>(given[at])...); }
  (std::index_sequence_for<Parameters...>());
}

// The three forms of a bound function: plain, a method of a class, and one that reads its own arguments.
template <auto function, class... Parameters>
Ref dispatch(Ref (*)(Parameters...), PyObject*, Arguments given) {
  return convert_and_call<function, Parameters...>(given);
}
template <auto function, class State, class... Parameters>
Ref dispatch(Ref (*)(State&, Parameters...), PyObject* self, Arguments given) {
  return convert_and_call<function, Parameters...>(given, *Instance<State>::of(self));
}
template <auto function>
Ref dispatch(Ref (*)(PyObject*, Arguments), PyObject* self, Arguments given) {
  return function(self, given);
}

PyCFunction untyped(auto* call) { return reinterpret_cast<PyCFunction>(reinterpret_cast<void (*)()>(call)); }

// A row of a method table, which ends with `{}`. Arguments are positional.
template <auto function>
PyMethodDef def(const char* name, const char* doc = nullptr) {
  auto call = [](PyObject* self, PyObject* const* given, Py_ssize_t count) {
    return guarded([&] { return dispatch<function>(function, self, {given, size_t(count)}).release(); });
  };
  return {name, untyped(+call), METH_FASTCALL, doc};
}

// Adds a class whose instances own a State. Its dotted name and the table must outlive the module.
template <class State>
void add_class(PyObject* module, const char* name, PyMethodDef* methods) {
  newfunc create = [](PyTypeObject* type, PyObject*, PyObject*) {
    return guarded([&] {
      Ref self(type->tp_alloc(type, 0));
      Instance<State>::of(self) = new State();
      return self.release();
    });
  };
  destructor destroy = [](PyObject* self) {
    PyTypeObject* type = Py_TYPE(self);
    delete Instance<State>::of(self);
    type->tp_free(self);
    Py_DECREF(type);
  };
  PyType_Slot slots[] = {{Py_tp_new, reinterpret_cast<void*>(create)},
                         {Py_tp_dealloc, reinterpret_cast<void*>(destroy)},
                         {Py_tp_methods, methods},
                         {}};
  PyType_Spec spec = {name, sizeof(Instance<State>), 0, Py_TPFLAGS_DEFAULT, slots};
  Ref type(PyType_FromSpec(&spec));
  check(PyModule_AddType(module, reinterpret_cast<PyTypeObject*>(type.get())));
}

// Adds an exception class by its dotted name. The result is never freed.
inline PyObject* add_error(PyObject* module, const char* name) {
  PyObject* type = checked(PyErr_NewException(name, nullptr, nullptr));
  check(PyModule_AddType(module, reinterpret_cast<PyTypeObject*>(type)));
  return type;
}

inline void add_functions(PyObject* module, PyMethodDef* table) { check(PyModule_AddFunctions(module, table)); }

}  // namespace lockstep::py
