// The CPython module `_loop`. exchange/native/_loop.pyi describes its classes.
//
// Nothing below these bindings calls Python, so a caller may wait for their locks with the GIL.
#include "handle.hpp"

#include "io/loop.hpp"

#ifndef SOURCES_ID
#define SOURCES_ID ""
#endif

namespace lockstep::loop {
namespace {

namespace tls {
using Self = Handle<SSL_CTX>;

Ref open(Self& self, View certificate, View key, View ca) {
  self.held = perform(true, [&] { return tls_context(std::string(certificate), std::string(key), std::string(ca)); });
  return py::none();
}

PyMethodDef methods[] = {py::def<open>("open"), {}};
}  // namespace tls

namespace socket {
using Self = Handle<Wire>;

Ref open(Self& self, int fd, PyObject* context, bool is_server, size_t queue_bytes_max, size_t records_per_key) {
  TlsContext tls = context == Py_None ? nullptr : Handle<SSL_CTX>::of(context);
  self.held =
      perform(false, [&] { return std::make_shared<Wire>(fd, tls, is_server, queue_bytes_max, records_per_key); });
  return py::none();
}
Ref fileno(Self& self) { return py::make(self->fd()); }
Ref handshake(Self& self) {
  return py::make(perform(true, [&] { return self->handshake(); }));
}
Ref peer(Self& self) {
  auto [certificate, uris] = perform(false, [&] { return self->peer(); });
  return py::tuple(py::bytes(certificate), py::list(uris, py::bytes));
}
Ref send(Self& self, View data) {
  return py::make(perform(data.size() > 4096, [&] { return self->send(data); }));
}
Ref flush(Self& self) { return self->flush(), py::none(); }
Ref read(Self& self) {
  std::string data;
  bool is_open = self->read(data);
  return py::tuple(py::bytes(data), is_open);
}
Ref receive_frames(Self& self, int timeout_ms) {
  auto data = perform(true, [&] { return self->receive_frames(timeout_ms); });
  return data ? py::bytes(*data) : py::none();
}
Ref write_on(Self& self) {
  return perform(true, [&] { self->write_on(); }), py::none();
}
Ref say_goodbye(Self& self) { return self->say_goodbye(), py::none(); }
Ref close(Self& self, Utf8 why) { return self->close(why), py::none(); }
Ref release(Self& self) { return self->release(), py::none(); }
Ref closed(Self& self) { return py::text(self->closed()); }
Ref queued(Self& self) { return py::make(self->queued()); }
Ref sent_ns(Self& self) { return py::make(self->sent_ns.load()); }
Ref received_ns(Self& self) { return py::make(self->received_ns.load()); }
Ref loop_bytes(Self& self) { return py::tuple(self->loop_sent_bytes.load(), self->loop_received_bytes.load()); }

PyMethodDef methods[] = {
    py::def<open>("open"),
    py::def<fileno>("fileno"),
    py::def<handshake>("handshake"),
    py::def<peer>("peer"),
    py::def<send>("send"),
    py::def<flush>("flush"),
    py::def<read>("read"),
    py::def<write_on>("write_on"),
    py::def<receive_frames>("receive_frames"),
    py::def<close>("close"),
    py::def<release>("release"),
    py::def<say_goodbye>("say_goodbye"),
    py::def<closed>("closed"),
    py::def<queued>("queued"),
    py::def<received_ns>("received_ns"),
    py::def<sent_ns>("sent_ns"),
    py::def<loop_bytes>("loop_bytes"),
    {},
};
}  // namespace socket

namespace session {
using Self = Handle<Session>;

// The loop has the other reference while the session is lent.
Session& at_home(Self& self) {
  return self.held.use_count() == 1 ? *self.held : throw std::logic_error("the session is lent or not open");
}

Ref open(Self& self, uint32_t id, uint32_t member_id, Utf8 prefix, bool is_strict) {
  if (prefix.size() > 12) py::raise(PyExc_ValueError, "a login's prefix has at most 12 characters");
  self.held = std::make_shared<Session>();
  self->id = id, self->member_id = member_id, self->prefix = prefix, self->is_strict = is_strict;
  return py::none();
}
Ref learn(Self& self, bool is_report, View key, View value) {
  (is_report ? at_home(self).report_templates : at_home(self).order_templates)[std::string(key)] = value;
  return py::none();
}
Ref forget(Self& self, bool is_report) {
  return (is_report ? at_home(self).report_templates : at_home(self).order_templates).clear(), py::none();
}
Ref prepare(Self& self, py::Buffer input, uint64_t cancels, bool checks_replaces) {
  at_home(self).input = input.bytes(), self->cancels = cancels, self->checks_replaces = checks_replaces;
  return py::none();
}
Ref take_back(Self& self) {
  Session& one = at_home(self);
  auto doubtful = std::exchange(one.doubtful, {});
  return py::tuple(py::bytes(std::exchange(one.input, {})), one.cancels,
                   std::exchange(one.doubts_all, false) ? py::none() : py::list(doubtful, py::bytes),
                   py::bytes(std::exchange(one.missing, {})));
}

PyMethodDef methods[] = {
    py::def<open>("open"),       py::def<learn>("learn"),         py::def<forget>("forget"),
    py::def<prepare>("prepare"), py::def<take_back>("take_back"), {},
};
}  // namespace session

namespace market {
using Self = Handle<Market>;

Ref open(Self& self, PyObject* engine, PyObject* settings) {
  void* port = PyCapsule_GetPointer(Ref(PyObject_CallMethod(engine, "port", nullptr)), EnginePort::kCapsule);
  if (!port) throw py::Raised();
  self.held = std::make_shared<Market>(), self.owner = py::make(engine);
  self->engine = static_cast<EnginePort*>(port);
  self->entry_commands = field<size_t>(settings, "entry_commands");
  self->entry_bytes = std::min(field<size_t>(settings, "entry_bytes"), kWriteBytes - 1024);  // room for the heads
  self->session_commands = field<size_t>(settings, "session_commands");
  self->command_s = py::real(py::attribute(settings, "command_s"));
  self->burst_s = py::real(py::attribute(settings, "burst_s"));
  self->latencies.bounds_ns = numbers<uint64_t>(py::attribute(settings, "bounds_ns"));
  auto table = [&](const char* name) { return field<std::string>(settings, name); };
  self->tables = {table("cancel_codes"), table("reject_codes"), table("reported_kinds"), table("recalling_kinds")};
  return py::none();
}
Ref enter(Self& self) {
  if (!self->engine_lock.try_lock()) perform(true, [&] { self->engine_lock.lock(); });
  return py::none();
}
Ref exit(Self& self, PyObject*, PyObject*, PyObject*) { return self->engine_lock.unlock(), py::none(); }
Ref charge(Self& self, int64_t meter, PyObject* now_s, PyObject* cost_s) {
  return py::make(self->meters.charge(meter, py::real(now_s), py::real(cost_s)));
}
Ref take_latencies(Self& self) {
  return py::list(self->latencies.take(), [](const auto& pair) {
    const Histograms::Histogram& one = pair.second;
    return py::tuple(pair.first, py::list(one.counts), one.sum_ns, one.min_ns, one.max_ns);
  });
}

PyMethodDef methods[] = {
    py::def<open>("open"),
    py::def<enter>("__enter__"),
    py::def<exit>("__exit__"),
    py::def<charge>("charge"),
    py::def<take_latencies>("take_latencies"),
    {},
};
}  // namespace market

namespace driver {
using Self = Handle<Loop>;

Ref open(Self& self, uint64_t busy_poll_ns) {
  return self.held = perform(false, [&] { return std::make_shared<Loop>(busy_poll_ns); }), py::none();
}

Ref lead(Self& self, PyObject* market, uint64_t epoch, uint64_t last_ts_ns) {
  self->lead(Handle<Market>::of(market), epoch, last_ts_ns);
  self.owner = py::make(market);
  return py::none();
}

Ref begin(Self& self, PyObject* grant, PyObject* wires, PyObject* wal) {
  Loop::Wires links;
  for (Py_ssize_t at = 0; at < py::size(wires); ++at)
    links.push_back(py::item(wires, at) == Py_None ? nullptr : Handle<Wire>::of(py::item(wires, at)));
  auto number = [&](const char* name) { return field<uint64_t>(wal, name); };
  auto text = [&](const char* name) { return field<std::string>(wal, name); };
  WalFramer framer({number("lap"), number("frames"), number("end"), number("entries")}, text("salt"),
                   RecordSealer(text("key_name"), text("key")));
  self->begin(grant_of(grant), links, field<int>(wal, "fd"), std::move(framer));
  return py::none();
}

Ref run(Self& self) {
  return to_python(perform(true, [&] { return self->run(); }));
}
Ref end(Self& self, Utf8 why) { return self->end(why), py::none(); }
Ref is_noting(Self& self) { return py::make(self->is_noting()); }
Ref free_lap(Self& self, uint64_t lap) { return self->free_lap(lap), py::none(); }
Ref renew(Self& self, uint64_t lease_until_ns, uint64_t echo_ns, uint64_t applied_index) {
  return self->renew(lease_until_ns, echo_ns, applied_index), py::none();
}
Ref take_progress(Self& self) {
  auto [progress, written] = self->take_progress();
  return py::tuple(to_python(progress), py::list(written, [](const WalFramer::Written& one) {
                     return py::tuple(one.place.lap, one.place.frames, one.place.end, py::list(one.records, py::bytes),
                                      py::bytes(one.digest.view()), one.committed);
                   }));
}

Ref serve(Self& self, PyObject* gateways) {
  return perform(false, [&] { self->serve(Handle<Gateways>::of(gateways)); }), py::none();
}
Ref ring_fd(Self& self) { return py::make(self->ring_fd()); }
Ref set_clock(Self& self, int64_t offset_ns) { return self->set_clock(offset_ns), py::none(); }
Ref submit(Self& self, View body, uint32_t count) { return self->submit(body, count), py::none(); }
Ref recall(Self& self, uint32_t session_id) { return self->recall(session_id), py::none(); }
Ref lend(Self& self, PyObject* session, PyObject* wire) {
  return py::make(self->lend(Handle<Session>::of(session), Handle<Wire>::of(wire)));
}

Ref draft_of(const OrderMachine::Draft& one) {
  const StageTimes& times = one.times;
  return py::tuple(one.index, one.ts_ns, py::bytes(one.entry), one.count, one.submissions,
                   one.submissions ? py::tuple(times.sequenced, times.written, times.committed, times.matched)
                                   : Ref(PyTuple_New(0)));
}

// The gateways' rows have no session, and reach the access log through `Gateways`.
Ref rows_of(std::vector<Origin> origins) {
  std::erase_if(origins, [](const Origin& one) { return !one.session_id; });
  return py::packed(origins);
}

Ref take_page(Self& self) {
  OrderMachine::Page page = self->take_page();
  if (page.entries.empty() && page.returned.empty()) return py::none();
  std::vector<Origin> origins;
  Ref entries = py::list(page.entries, [&](const OrderMachine::Applied& one) {
    origins.insert(origins.end(), one.draft.origins.begin(), one.draft.origins.end());
    return py::tuple(draft_of(one.draft), py::bytes(one.batch), py::bytes(one.events_digest.view()), one.rules_version);
  });
  return py::tuple(
      entries, py::list(page.returned, [](auto one) { return py::tuple(one.place, one.session_id, one.in_flight); }),
      py::list(page.packets, [](auto one) { return py::tuple(one.first, one.second); }), rows_of(std::move(origins)));
}

Ref remainder(Self& self) {
  auto [submissions, last_ts_ns, draft] = self->remainder();
  return py::tuple(submissions, last_ts_ns, draft ? draft_of(*draft) : py::none(),
                   draft ? rows_of(draft->origins) : py::bytes(""));
}

PyMethodDef methods[] = {
    py::def<open>("open"),
    py::def<lead>("lead"),
    py::def<begin>("begin"),
    py::def<run>("run"),
    py::def<end>("end"),
    py::def<free_lap>("free_lap"),
    py::def<renew>("renew"),
    py::def<ring_fd>("ring_fd"),
    py::def<take_progress>("take_progress"),
    py::def<submit>("submit"),
    py::def<recall>("recall"),
    py::def<set_clock>("set_clock"),
    py::def<lend>("lend"),
    py::def<take_page>("take_page"),
    py::def<remainder>("remainder"),
    py::def<serve>("serve"),
    py::def<is_noting>("is_noting"),
    {},
};
}  // namespace driver

PyObject* use_time_slice(PyObject*, PyObject* slice_ns) {
  uint64_t value = PyLong_AsUnsignedLongLong(slice_ns);
  return PyErr_Occurred() ? nullptr : PyLong_FromUnsignedLongLong(set_time_slice(value));
}

PyMethodDef functions[] = {{"set_time_slice", use_time_slice, METH_O, nullptr}, {}};

}  // namespace
}  // namespace lockstep::loop

PyMODINIT_FUNC PyInit__loop() {
  using namespace lockstep;
  using namespace lockstep::loop;
  static PyModuleDef definition = {PyModuleDef_HEAD_INIT, "_loop", nullptr, -1, functions, {}, {}, {}, {}};
  return py::guarded([] {
    py::Ref module(PyModule_Create(&definition));
    py::check(PyModule_AddStringConstant(module, "SOURCES_ID", SOURCES_ID));
    tls::Self::add(module, "exchange.native._loop.TlsContext", tls::methods);
    loop::socket::Self::add(module, "exchange.native._loop.Wire", loop::socket::methods);
    session::Self::add(module, "exchange.native._loop.Session", session::methods);
    market::Self::add(module, "exchange.native._loop.Market", market::methods);
    driver::Self::add(module, "exchange.native._loop.Loop", driver::methods);
    bind_log_machine(module), bind_gateways(module);
    return module.release();
  });
}
