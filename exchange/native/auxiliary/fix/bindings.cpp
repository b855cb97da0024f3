// The Python bindings of the FIX codec and of the gateway's native path. Their tables and templates come from Python.
// A result of None, False or 0 leaves the message to Python, which then decides and words the error.
#include "topics.hpp"

#include <memory>

#include "report_step.hpp"

namespace lockstep::fix {
namespace {

using py::none, py::Ref;

constexpr const char* kLayoutName = "exchange.native.fix.layout";

Ref parse(PyObject* received, size_t at, size_t bytes_max, PyObject* message_class, PyObject* data_tags) {
  constexpr const char* kUsage = "parse(buffer, at, bytes_max, message_class, data_tags)";
  require(PyFrozenSet_Check(data_tags), kUsage);
  std::string_view buffer;
  if (!latin1(received, buffer) || at > buffer.size()) return none();
  std::string_view raw = whole_frame(buffer.substr(at), bytes_max);
  if (raw.empty()) return none();
  std::vector<Field> fields;
  fields.reserve(32);
  if (!split(raw, fields)) return none();
  for (const Field& field : fields)
    if (py::unless_raised(PySet_Contains(data_tags, py::make(field.tag)))) return none();
  return message_of(message_class, raw, fields).release();
}

Ref passes(PyObject* texts, PyObject* rules) {
  constexpr const char* kUsage = "passes(texts, rules), where a rule is a position and a format or frozenset";
  require(PyList_Check(texts) && PyTuple_Check(rules), kUsage);
  for (Py_ssize_t n = 0; n < PyTuple_GET_SIZE(rules); ++n) {
    PyObject* rule = PyTuple_GET_ITEM(rules, n);
    require(PyTuple_Check(rule) && PyTuple_GET_SIZE(rule) == 2, kUsage);
    Py_ssize_t at = py::unless_raised(PyLong_AsSsize_t(PyTuple_GET_ITEM(rule, 0)));
    require(at >= 0 && at < PyList_GET_SIZE(texts), kUsage);
    PyObject *text = PyList_GET_ITEM(texts, at), *wanted = PyTuple_GET_ITEM(rule, 1);
    std::string_view view;
    if (!latin1(text, view)) return py::make(false);
    if (PyFrozenSet_Check(wanted)) {
      if (!py::unless_raised(PySet_Contains(wanted, text))) return py::make(false);
    } else {
      long format = py::unless_raised(PyLong_AsLong(wanted));
      require(format >= 0, kUsage);
      if (!has_format(view, static_cast<Format>(format))) return py::make(false);
    }
  }
  return py::make(true);
}

Ref frame(PyObject* begin_string, PyObject* fields) {
  std::string_view version, content;
  if (!latin1(begin_string, version) || !latin1(fields, content)) return none();
  return str_of(framed(version, content));
}

// A FIX layout, together with the slots in which a Python record has the message's fields.
struct Writer : Layout {
  Ref record_class;
  std::vector<std::pair<py::Slot, size_t>> slots;

  // As `read_fields`.
  bool read_record(PyObject* record, Values& values) const {
    for (const auto& [slot, field] : slots) {
      PyObject* given = slot(record);
      Value& value = values[field];
      if (PyLong_Check(given))
        value.number = PyLong_AsUnsignedLongLongMask(given);
      else if (!latin1(given, value.bytes))
        return false;
      if (!(known >> field & 1) && (value.number || !value.bytes.empty())) return false;
    }
    return true;
  }
};

Ref compile(PyObject* steps, uint64_t known, PyObject* record_class, PyObject* slots) {
  constexpr const char* kUsage =
      "compile(steps, known, record_class, slots), with Latin-1 text and field numbers below 64";
  auto text_of = [&](PyObject* text) {
    std::string_view view;
    require(latin1(text, view), kUsage);
    return view;
  };
  require(PyTuple_Check(steps) && PyDict_Check(slots), kUsage);
  auto layout = std::make_unique<Writer>();
  layout->known = known;
  layout->record_class = py::make(record_class);
  PyObject *name, *number;
  for (Py_ssize_t at = 0; PyDict_Next(slots, &at, &name, &number);) {
    auto field = py::argument<size_t>(number);
    require(field < kFields, kUsage);
    layout->slots.emplace_back(py::Slot(record_class, py::Utf8(name).data()), field);
  }
  for (Py_ssize_t n = 0; n < PyTuple_GET_SIZE(steps); ++n) {
    long kind;
    Py_ssize_t field;
    PyObject *row = PyTuple_GET_ITEM(steps, n), *before, *after, *absent, *codes, *key, *text;
    require(PyTuple_Check(row), kUsage);
    py::read_tuple(row, "lnUUOO!", &kind, &field, &before, &after, &absent, &PyDict_Type, &codes);
    Step& step = layout->steps.emplace_back();
    step.kind = static_cast<Kind>(kind);
    step.field = static_cast<size_t>(field);
    require(step.field < kFields, kUsage);
    step.before = text_of(before);
    step.after = text_of(after);
    if (absent != Py_None) step.absent = text_of(absent);
    for (Py_ssize_t at = 0; PyDict_Next(codes, &at, &key, &text);)
      step.codes.emplace(py::unless_raised(PyLong_AsUnsignedLongLong(key)), text_of(text));
  }
  Ref capsule(PyCapsule_New(layout.get(), kLayoutName, [](PyObject* own) {
    delete static_cast<Writer*>(PyCapsule_GetPointer(own, kLayoutName));
  }));
  static_cast<void>(layout.release());
  return capsule;
}

Ref write(PyObject*, py::Arguments given) {
  constexpr size_t kFixed = 5, kArgumentsMax = 8;
  require(given.size() >= kFixed && given.size() <= kFixed + kArgumentsMax,
          "write(layout, message, price_decimals, price_offset, qty_decimals, *arguments)");
  auto* layout = static_cast<const Writer*>(PyCapsule_GetPointer(given[0], kLayoutName));
  if (!layout) throw py::Raised();
  Values values;
  bool is_read = PyBytes_Check(given[1]) ? read_fields(py::view(given[1]), layout->known, values)
                                         : layout->read_record(given[1], values);
  if (!is_read) return none();
  Units units{py::argument<size_t>(given[2]), py::integer(given[3]), py::argument<size_t>(given[4])};
  std::array<std::string_view, kArgumentsMax> arguments;
  for (size_t n = kFixed; n < given.size(); ++n)
    if (!latin1(given[n], arguments[n - kFixed])) return none();
  std::string out;
  out.reserve(512);
  if (!layout->write(values, units, std::span(arguments).first(given.size() - kFixed), out)) return none();
  return str_of(out);
}

Ref take_request(PyObject* path, PyObject* received, size_t at) {
  std::string_view buffer;
  Request request;
  bool is_request = latin1(received, buffer) && at <= buffer.size() && request.read(buffer.substr(at));
  return py::make(is_request && RequestStep(path, request).run(/*sends=*/false) ? request.raw.size() : 0);
}

Ref send_request(PyObject* path, std::string_view received) {
  Request request;
  bool is_one_request = request.read(received) && request.raw.size() == received.size();
  return py::make(is_one_request && RequestStep(path, request).run(/*sends=*/true));
}

Ref take_reports(PyObject* shared, PyObject* feed, std::string_view records) {
  std::vector<Report> reports;
  return py::make(read_reports(records, reports) && ReportStep(shared, feed).run(reports));
}

PyMethodDef functions[] = {
    py::def<parse>("parse", "The faultless message without data fields that starts at a position, or None."),
    py::def<passes>("passes", "Whether values certainly follow their rules."),
    py::def<frame>("frame", "Content with BeginString, BodyLength and CheckSum; None beyond Latin-1."),
    py::def<compile>("compile", "A layout for `write`."),
    py::def<write>("write", "The fields of a serialized protobuf message or of a record, or None."),
    py::def<take_request>("take_request", "Enter the ordinary request at a position, and return its size; or 0."),
    py::def<send_request>("send_request", "Enter and send bytes that are one ordinary request, or return False."),
    py::def<take_reports>("take_reports", "Send a tail's frame of reports if all are ordinary, or return False."),
    {},
};

}  // namespace
}  // namespace lockstep::fix

void lockstep::bind_fix(PyObject* module) { py::add_functions(module, fix::functions); }
