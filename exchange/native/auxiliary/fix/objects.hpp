// The gateway's Python objects, as the native code reads and changes them.
#pragma once

#include "python/binding.hpp"

#include <algorithm>

#include "frames.hpp"

namespace lockstep::fix {

// False unless it is a str of Latin-1.
inline bool latin1(PyObject* text, std::string_view& view) {
  if (!PyUnicode_Check(text) || PyUnicode_KIND(text) != PyUnicode_1BYTE_KIND) return false;
  view = {static_cast<const char*>(PyUnicode_DATA(text)), static_cast<size_t>(PyUnicode_GET_LENGTH(text))};
  return true;
}

inline py::Ref str_of(std::string_view view) {
  return py::Ref(PyUnicode_DecodeLatin1(view.data(), std::ssize(view), nullptr));
}

inline void require(bool holds, const char* usage) {
  if (!holds) py::raise(PyExc_TypeError, usage);
}

// An attribute's name as a template argument, so that each is interned once.
template <size_t size>
struct Name {
  constexpr Name(const char (&literal)[size]) { std::copy_n(literal, size, text); }
  char text[size];
};

template <Name name>
PyObject* interned() {
  static PyObject* text = py::checked(PyUnicode_InternFromString(name.text));
  return text;
}

// Reads one attribute. It remembers the place of a slot in the class that it last saw, and looks up any other
// attribute.
class AttributeReader {
 public:
  py::Ref operator()(PyObject* object, PyObject* name) {
    if (Py_TYPE(object) != type_) locate(Py_TYPE(object), name);
    PyObject* value = offset_ ? *reinterpret_cast<PyObject**>(reinterpret_cast<char*>(object) + offset_) : nullptr;
    return value ? py::make(value) : py::Ref(PyObject_GetAttr(object, name));
  }

 private:
  void locate(PyTypeObject* type, PyObject* name) {
    Py_INCREF(type);
    Py_XDECREF(std::exchange(type_, type));
    offset_ = 0;
    PyObject* found = type->tp_dict ? py::find(type->tp_dict, name) : nullptr;
    if (!found || !Py_IS_TYPE(found, &PyMemberDescr_Type)) return;
    const PyMemberDef* member = reinterpret_cast<PyMemberDescrObject*>(found)->d_member;
    if (member->type == T_OBJECT_EX) offset_ = member->offset;
  }

  PyTypeObject* type_ = nullptr;
  Py_ssize_t offset_ = 0;
};

// An owned Python object, or null for a key that a dict lacks. Every method checks the types that it relies on.
class Object {
 public:
  Object() = default;
  Object(py::Ref owned) : ref_(std::move(owned)) {}
  explicit Object(PyObject* borrowed) : ref_(py::Ref::or_null(Py_XNewRef(borrowed))) {}
  operator PyObject*() const { return ref_; }
  py::Ref release() { return std::move(ref_); }

  template <Name name>
  Object get() const {
    static AttributeReader read;
    return read(ref_, interned<name>());
  }
  template <Name name>
  void set(const auto& value) const {
    py::check(PyObject_SetAttr(ref_, interned<name>(), py::make(value)));
  }
  template <Name name>
  int64_t integer() const {
    return py::integer(get<name>());
  }
  template <Name name>
  double real() const {
    return py::real(get<name>());
  }
  template <Name name>
  bool flag() const {
    return py::is_true(get<name>());
  }
  template <Name name>
  void add(int64_t amount) const {
    set<name>(integer<name>() + amount);
  }
  template <Name name, class... Values>
  Object call(const Values&... values) const {
    const py::Ref held[] = {py::make(ref_.get()), py::make(values)...};
    PyObject* arguments[std::size(held)];
    std::ranges::copy(held, arguments);
    return py::Ref(PyObject_VectorcallMethod(interned<name>(), arguments, std::size(held), nullptr));
  }

  bool is_none() const { return ref_.get() == Py_None; }
  Py_ssize_t size() const { return py::unless_raised(PyObject_Size(ref_)); }
  bool has(PyObject* key) const { return py::unless_raised(PySequence_Contains(ref_, key)); }
  std::string_view text() const {
    std::string_view view;
    require(ref_ && latin1(ref_, view), "expected a str of Latin-1");
    return view;
  }

  Object find(PyObject* key) const { return Object(py::find(ref_, key)); }
  void put(PyObject* key, PyObject* value) const { py::check(PyObject_SetItem(ref_, key, value)); }
  void discard(PyObject* key) const {
    if (py::find(ref_, key)) py::check(PyObject_DelItem(ref_, key));
  }
  void append(PyObject* value) const { py::append(ref_, value); }
  Object item(Py_ssize_t at) const { return Object(py::item(ref_, at)); }

 private:
  py::Ref ref_;
};

// A FixMessage with these fields.
inline Object message_of(PyObject* message_class, std::string_view raw, const std::vector<Field>& fields) {
  Object message = py::Ref(PyObject_CallNoArgs(message_class));
  require(PyDict_Check(static_cast<PyObject*>(message)), "the message class must be a dict");
  py::Ref tags(PyTuple_New(std::ssize(fields))), texts(PyList_New(std::ssize(fields)));
  Py_ssize_t place = 0;
  for (const Field& field : fields) {
    py::Ref tag(PyLong_FromUnsignedLong(field.tag)), text = str_of(field.value);
    py::check(PyDict_SetItem(message, tag, text));
    PyTuple_SET_ITEM(tags.get(), place, tag.release());
    PyList_SET_ITEM(texts.get(), place++, text.release());
  }
  message.set<"raw">(str_of(raw));
  message.set<"tags">(tags);
  message.set<"texts">(texts);
  return message;
}

}  // namespace lockstep::fix
