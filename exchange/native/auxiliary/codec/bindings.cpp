// The Python bindings of the order codec. It decodes order session messages into command records, and encodes event
// batches as answers and stream messages. It keeps the GIL, since a call takes microseconds.
#include "topics.hpp"

#include <algorithm>
#include <array>
#include <deque>
#include <unordered_map>

#include "answers.hpp"
#include "ouch.hpp"
#include "requests.hpp"
#include "streams.hpp"

namespace lockstep::codec {
namespace {

using py::none, py::Ref, py::Utf8;

// A recently used event batch with its index, which the sessions that share an entry can share too.
struct CachedIndex {
  Ref raw;
  BatchIndex index;
};

// The state of a Python `Codec` object: names, reject texts, reusable buffers and cached indexes.
struct CodecState {
  Names names;
  ReasonTexts texts;
  Out body;
  Out results;
  Request request;
  std::array<CachedIndex, 4> slots;
  size_t next_slot = 0;
};

Ref bytes_of(const Out& out, size_t from, size_t to) {
  return py::bytes({reinterpret_cast<const char*>(out.data()) + from, to - from});
}

Ref reason(CodecState& state, uint32_t number, Utf8 text) {
  state.texts.set(number, text);
  return none();
}

Ref limits(CodecState& state, uint32_t instrument_id, uint64_t since_seq, std::string_view rows) {
  state.texts.set_limits(instrument_id, since_seq, rows);
  return none();
}

Ref instrument(CodecState& state, uint32_t id, Utf8 symbol) {
  state.names.instrument(id, symbol);
  return none();
}

Ref account(CodecState& state, uint32_t id, uint32_t member_id, Utf8 name) {
  state.names.account(id, member_id, name);
  return none();
}

Ref decode(CodecState& state, py::Buffer raw, uint32_t member_id, uint32_t session_id, bool refers_unknown_symbols) {
  Request& request = state.request;
  request.has_logon = request.cancel_on_disconnect = false;
  request.record_count = 0;
  request.request_nos.clear();
  request.invalid_commands.clear();
  request.mass_cancels.clear();
  state.body.clear();
  RequestReader reader(state.names, member_id, session_id, state.body);
  reader.refers_unknown_symbols = refers_unknown_symbols;
  if (!reader.read(raw.bytes(), request)) return none();
  Ref logon = request.has_logon ? py::make(request.cancel_on_disconnect) : none();
  Ref invalid = py::list(request.invalid_commands,
                         [](const InvalidCommand& one) { return py::tuple(one.position, py::bytes(one.bytes)); });
  Ref mass(PyFrozenSet_New(request.mass_cancels.empty() ? Ref() : py::list(request.mass_cancels)));
  return py::tuple(logon, py::packed(request.request_nos), bytes_of(state.body, 0, state.body.size()),
                   request.record_count, invalid, mass);
}

// The index of a batch; null where the batch is not one for this codec.
const BatchIndex* index_of(CodecState& state, PyObject* raw) {
  for (CachedIndex& slot : state.slots)
    if (slot.raw.get() == raw) return &slot.index;
  CachedIndex& slot = state.slots[state.next_slot];
  state.next_slot = (state.next_slot + 1) % state.slots.size();
  slot.raw = Ref();
  if (!slot.index.build(py::view(raw))) return nullptr;
  slot.raw = py::make(raw);
  return &slot.index;
}

void take_faults(PyObject* refused, std::vector<Fault>& to) {
  if (!PyList_Check(refused)) py::raise(PyExc_TypeError, "the refusals must be a list");
  for (Py_ssize_t i = 0; i < PyList_GET_SIZE(refused); ++i) {
    PyObject *reason_text, *message, *field;
    uint32_t position, retry_after_ms;
    py::read_tuple(PyList_GET_ITEM(refused, i), "IUUUI", &position, &reason_text, &message, &field, &retry_after_ms);
    to.push_back({position, Utf8(reason_text), Utf8(message), Utf8(field), retry_after_ms});
  }
}

void take_positions(PyObject* set, std::vector<uint32_t>& to) {
  Ref iterator(PyObject_GetIter(set));
  while (Ref item = Ref::or_null(PyIter_Next(iterator))) to.push_back(py::argument<uint32_t>(item));
  if (PyErr_Occurred()) throw py::Raised();
  std::sort(to.begin(), to.end());
}

Ref encode(CodecState& state, py::Buffer request_nos, PyObject* refused, PyObject* mass_cancels, PyObject* raw,
           uint32_t first_command_no, uint32_t member_id, size_t bytes_max, uint32_t reports_max) {
  std::vector<uint64_t> copied(request_nos.bytes().size() / 8);  // a buffer of bytes need not be aligned
  if (!copied.empty()) std::memcpy(copied.data(), request_nos.bytes().data(), copied.size() * 8);
  Answer answer;
  answer.request_nos = copied.data();
  answer.count = copied.size();
  answer.first_command_no = first_command_no;
  answer.part_bytes = bytes_max;
  take_faults(refused, answer.faults);
  take_positions(mass_cancels, answer.mass_cancels);
  ReportWriter reports(state.names, state.texts, member_id, state.results, reports_max);
  if (raw != Py_None) {
    answer.batch = index_of(state, raw);
    if (!answer.batch) return none();
    reports.stand_at(answer.batch->log_index, answer.batch->ts_ns);
  }
  state.results.clear();
  std::vector<size_t> ends;
  if (!write_answer(answer, reports, state.results, ends)) return none();
  size_t from = 0;
  return py::list(ends, [&](size_t end) { return bytes_of(state.results, std::exchange(from, end), end); });
}

Ref executions(CodecState& state, std::string_view raw, uint32_t member_id, uint64_t log_index, uint64_t ts_ns) {
  state.results.clear();
  ReportWriter reports(state.names, state.texts, member_id, state.results, UINT32_MAX);
  reports.stand_at(log_index, ts_ns);
  return write_executions(raw, reports) ? bytes_of(state.results, 0, state.results.size()) : none();
}

Ref trades(CodecState& state, std::string_view raw, uint32_t instrument_id, uint64_t /* log_index */, uint64_t ts_ns) {
  state.results.clear();
  if (!write_trades(raw, state.names.symbol(instrument_id), ts_ns, state.results)) return none();
  return bytes_of(state.results, 0, state.results.size());
}

// A Python callable that returns the OUCH template for a key.
struct TemplateLookup {
  explicit TemplateLookup(PyObject* callable) : function(callable) {}
  std::string operator()(std::string_view key) const {
    return std::string(py::Buffer(py::call(function, py::bytes(key))).bytes());
  }

  PyObject* function;
};

Ref ouch_orders(py::Buffer data, uint32_t limit, Utf8 prefix, TemplateLookup record_of) {
  std::string body;
  size_t used = 0;
  uint32_t count = 0;
  for (; count < limit; ++count) {
    size_t size = ouch::read_order(data.bytes().substr(used), prefix, record_of, body);
    if (!size) break;
    used += size;
  }
  return py::tuple(used, py::bytes(body), count);
}

Ref ouch_reports(py::Buffer batch, uint32_t member_id, Utf8 prefix, TemplateLookup accepted_of,
                 std::string_view codes) {
  Ref list = py::list();
  auto emit = [&](std::string_view packet) { py::append(list, py::bytes(packet)); };
  auto defer = [&](size_t offset) { py::append(list, py::make(offset)); };
  ouch::Reporter<TemplateLookup, decltype(emit), decltype(defer)> reporter{member_id,   prefix, codes,
                                                                           accepted_of, emit,   defer};
  reporter.write(batch.bytes());
  return list;
}

// The OUCH packets that one event batch produces for one login.
struct LoginOutput {
  PyObject* receiver = nullptr;
  std::string packets;
  size_t count = 0, event_at = 0;
  bool is_deferred = false;
};

Ref ouch_fanout(py::Buffer batch, PyObject* logins, std::string_view codes) {
  if (!PyDict_Check(logins)) py::raise(PyExc_TypeError, "the logins must be a dict");
  std::deque<LoginOutput> shares;
  std::unordered_map<PyObject*, LoginOutput*> by_login;
  auto write = [&](PyObject* login, std::string_view prefix, size_t at, std::string_view content) {
    uint32_t member_id = 0;
    TemplateLookup accepted_of(nullptr);
    PyObject* receiver = nullptr;
    py::read_tuple(login, "IOO", &member_id, &accepted_of.function, &receiver);
    LoginOutput*& share = by_login[login];
    if (!share) {
      share = &shares.emplace_back();
      share->receiver = receiver;
    }
    if (share->is_deferred || std::exchange(share->event_at, at) == at) return;
    auto emit = [&](std::string_view packet) {
      share->packets += packet;
      ++share->count;
    };
    auto defer = [&](size_t) { share->is_deferred = true; };
    ouch::Reporter<TemplateLookup, decltype(emit), decltype(defer)> reporter{member_id,   prefix, codes,
                                                                             accepted_of, emit,   defer};
    reporter.write(batch.bytes(), at, content);
  };
  ouch::each_event(batch.bytes(), [&](size_t at, std::string_view content) {
    ouch::each_prefix(content, [&](std::string_view prefix) {
      PyObject* same = py::find(logins, py::bytes(prefix));
      for (Py_ssize_t i = 0; same && PyList_Check(same) && i < PyList_GET_SIZE(same); ++i)
        write(PyList_GET_ITEM(same, i), prefix, at, content);
    });
  });
  Ref list = py::list();
  for (const LoginOutput& one : shares)
    if (one.count || one.is_deferred)
      py::append(list, py::tuple(one.receiver, one.is_deferred ? none() : py::bytes(one.packets), one.count));
  return list;
}

PyMethodDef functions[] = {
    py::def<ouch_fanout>("ouch_fanout", "Per login: receiver, packets or None, count."),
    py::def<ouch_orders>("ouch_orders", "Leading plain orders: bytes, records, count."),
    py::def<ouch_reports>("ouch_reports", "Packets of a batch, or offsets of its events."),
    {},
};

PyMethodDef methods[] = {
    py::def<reason>("reason", "The sentence for a reject reason: number, text."),
    py::def<limits>("limits", "The limits that rejections name: instrument_id, since_seq, rows."),
    py::def<instrument>("instrument", "A name: instrument_id, symbol."),
    py::def<account>("account", "A name: account_id, member_id, name."),
    py::def<decode>("decode", "A message as fields, or None if it is not for this codec."),
    py::def<encode>("encode", "Parts of an answer, or None if it is not for this codec."),
    py::def<executions>("executions", "The reports of an excerpt, or None likewise."),
    py::def<trades>("trades", "The trades of an excerpt, or None likewise."),
    {},
};

}  // namespace
}  // namespace lockstep::codec

void lockstep::bind_codec(PyObject* module) {
  py::add_functions(module, codec::functions);
  py::add_class<codec::CodecState>(module, "exchange.native.codec.Codec", codec::methods);
}
