// The CPython module `_loop`, and the bindings of most of its classes. exchange/native/_loop.pyi describes them.
//
// Nothing below these bindings calls Python, so a caller may hold the GIL while it waits for their locks.
#include "python_handle.hpp"

#include "io/loop.hpp"

#ifndef SOURCES_ID
#define SOURCES_ID ""
#endif

namespace lockstep::loop {
namespace {

namespace tls_context_class {
using Self = Handle<SSL_CTX>;

Ref open(Self& self, View certificate_path, View key_path, View ca_path) {
  self.target = call_native(Gil::kRelease, [&] {
    return load_tls_context(std::string(certificate_path), std::string(key_path), std::string(ca_path));
  });
  return py::none();
}

Ref open_client(Self& self, View roots_pem, Utf8 host) {
  self.target = call_native(Gil::kRelease, [&] { return client_tls_context(roots_pem, std::string(host)); });
  return py::none();
}

PyMethodDef methods[] = {py::def<open>("open"), py::def<open_client>("open_client"), {}};
}  // namespace tls_context_class

namespace wire_class {
using Self = Handle<Wire>;

// A send of up to this size keeps the GIL.
constexpr size_t kShortSendBytes = 4096;

Ref open(Self& self, int fd, PyObject* context, bool is_server, size_t queue_bytes_max, size_t records_per_key) {
  TlsContext tls = context == Py_None ? nullptr : Handle<SSL_CTX>::unwrap(context);
  self.target = call_native(
      Gil::kKeep, [&] { return std::make_shared<Wire>(fd, tls, is_server, queue_bytes_max, records_per_key); });
  return py::none();
}

Ref fileno(Self& self) { return py::make(self->fd()); }

Ref handshake(Self& self) {
  bool is_complete = call_native(Gil::kRelease, [&] { return self->handshake(); });
  return py::make(is_complete);
}

Ref peer_certificate(Self& self) {
  PeerCertificate certificate = call_native(Gil::kKeep, [&] { return self->peer_certificate(); });
  return py::tuple(py::bytes(certificate.der), py::list(certificate.uris, py::bytes));
}

Ref send(Self& self, View data) {
  Gil gil = data.size() > kShortSendBytes ? Gil::kRelease : Gil::kKeep;
  bool is_accepted = call_native(gil, [&] { return self->send(data); });
  return py::make(is_accepted);
}

Ref flush(Self& self) {
  self->flush();
  return py::none();
}

Ref read(Self& self) {
  std::string data;
  bool is_open = self->read(data);
  return py::tuple(py::bytes(data), is_open);
}

Ref receive_frames(Self& self, int timeout_ms) {
  std::optional<std::string> data = call_native(Gil::kRelease, [&] { return self->receive_frames(timeout_ms); });
  return data ? py::bytes(*data) : py::none();
}

Ref run_writer(Self& self) {
  call_native(Gil::kRelease, [&] { self->run_writer(); });
  return py::none();
}

Ref send_close_notify(Self& self) {
  self->send_close_notify();
  return py::none();
}

Ref close(Self& self, Utf8 reason) {
  self->close(reason);
  return py::none();
}

Ref release(Self& self) {
  self->release();
  return py::none();
}

Ref close_reason(Self& self) { return py::text(self->close_reason()); }
Ref is_reader_idle(Self& self) { return py::make(self->is_reader_idle()); }
Ref queued_bytes(Self& self) { return py::make(self->queued_bytes()); }
Ref sent_ns(Self& self) { return py::make(self->sent_ns.load()); }
Ref received_ns(Self& self) { return py::make(self->received_ns.load()); }
Ref loop_bytes(Self& self) { return py::tuple(self->loop_sent_bytes.load(), self->loop_received_bytes.load()); }

PyMethodDef methods[] = {
    py::def<open>("open"),
    py::def<fileno>("fileno"),
    py::def<handshake>("handshake"),
    py::def<peer_certificate>("peer"),
    py::def<send>("send"),
    py::def<flush>("flush"),
    py::def<read>("read"),
    py::def<receive_frames>("receive_frames"),
    py::def<run_writer>("run_writer"),
    py::def<run_writer>("write_on"),  // Its released name.
    py::def<send_close_notify>("send_close_notify"),
    py::def<close>("close"),
    py::def<release>("release"),
    py::def<close_reason>("closed"),
    py::def<is_reader_idle>("is_reader_idle"),
    py::def<queued_bytes>("queued"),
    py::def<sent_ns>("sent_ns"),
    py::def<received_ns>("received_ns"),
    py::def<loop_bytes>("loop_bytes"),
    {},
};
}  // namespace wire_class

namespace ouch_names_class {
using Self = Handle<OuchNames>;

Ref open(Self& self) {
  self.target = std::make_shared<OuchNames>();
  return py::none();
}

Ref set_instrument(Self& self, uint32_t instrument_id, Utf8 symbol, bool needs_python) {
  self->set_instrument(instrument_id, symbol, needs_python);
  return py::none();
}

Ref set_account(Self& self, uint32_t account_id, uint32_t member_id, Utf8 name, bool needs_python) {
  self->set_account(account_id, member_id, name, needs_python);
  return py::none();
}

PyMethodDef methods[] = {
    py::def<open>("open"),
    py::def<set_instrument>("set_instrument"),
    py::def<set_account>("set_account"),
    {},
};
}  // namespace ouch_names_class

namespace ouch_session_class {
using Self = Handle<OuchSession>;

constexpr size_t kPrefixLengthMax = 12;

// Returns the session if Python may use it. While it is lent, the loop holds a second reference.
OuchSession& unlent_session(Self& self) {
  if (self.target.use_count() != 1) throw std::logic_error("the session is lent or not open");
  return *self.target;
}

Ref open(Self& self, uint32_t session_id, uint32_t member_id, Utf8 prefix, bool is_strict) {
  if (prefix.size() > kPrefixLengthMax) py::raise(PyExc_ValueError, "a login's prefix has at most 12 characters");
  self.target = std::make_shared<OuchSession>();
  self->id = session_id;
  self->member_id = member_id;
  self->prefix = prefix;
  self->is_strict = is_strict;
  return py::none();
}

Ref use_names(Self& self, PyObject* names) {
  unlent_session(self).names = Handle<OuchNames>::unwrap(names);
  return py::none();
}

Ref add_shape(Self& self, uint16_t display_flags, uint8_t time_in_force) {
  unlent_session(self).shapes.insert({display_flags, time_in_force});
  return py::none();
}

Ref shapes(Self& self) {
  return py::list(unlent_session(self).shapes,
                  [](const OuchSession::Shape& shape) { return py::tuple(shape.first, shape.second); });
}

Ref prepare(Self& self, py::Buffer input, uint64_t cancel_count, bool checks_replaces) {
  OuchSession& session = unlent_session(self);
  session.input = input.bytes();
  session.cancel_count = cancel_count;
  session.checks_replaces = checks_replaces;
  return py::none();
}

Ref take_back(Self& self) {
  OuchSession& session = unlent_session(self);
  std::string input = std::exchange(session.input, {});
  std::unordered_set<std::string> doubtful_tokens = std::exchange(session.doubtful_tokens, {});
  bool are_all_tokens_doubtful = std::exchange(session.are_all_tokens_doubtful, false);
  Ref doubtful = are_all_tokens_doubtful ? py::none() : py::list(doubtful_tokens, py::bytes);
  return py::tuple(py::bytes(input), session.cancel_count, doubtful);
}

PyMethodDef methods[] = {
    py::def<open>("open"),
    py::def<use_names>("use_names"),
    py::def<add_shape>("add_shape"),
    py::def<shapes>("shapes"),
    py::def<prepare>("prepare"),
    py::def<take_back>("take_back"),
    {},
};
}  // namespace ouch_session_class

namespace market_context_class {
using Self = Handle<MarketContext>;

Ref open(Self& self, PyObject* engine, PyObject* settings) {
  Ref capsule(PyObject_CallMethod(engine, "port", nullptr));
  void* port = PyCapsule_GetPointer(capsule, EnginePort::kCapsule);
  if (!port) throw py::Raised();
  self.target = std::make_shared<MarketContext>();
  self.owner = py::make(engine);
  self->engine = static_cast<EnginePort*>(port);
  self->entry_commands_max = read_field<size_t>(settings, "entry_commands");
  self->entry_bytes_max = read_field<size_t>(settings, "entry_bytes");
  self->ring_entries_max = read_field<size_t>(settings, "ring_entries");
  self->ring_bytes_max = read_field<size_t>(settings, "ring_bytes");
  self->unsent_bytes_max = read_field<size_t>(settings, "unsent_bytes");
  self->session_commands_max = read_field<size_t>(settings, "session_commands");
  self->command_cost_s = py::real(py::attribute(settings, "command_s"));
  self->burst_s = py::real(py::attribute(settings, "burst_s"));
  self->order_flow_kinds = read_field<std::string>(settings, "order_flow_kinds");
  self->latencies.bounds_ns = read_numbers(settings, "bounds_ns");
  self->stalls.bounds_ns = self->latencies.bounds_ns;
  self->tables = {.cancel_codes = read_field<std::string>(settings, "cancel_codes"),
                  .reject_codes = read_field<std::string>(settings, "reject_codes"),
                  .reported_kinds = read_field<std::string>(settings, "reported_kinds"),
                  .recalling_kinds = read_field<std::string>(settings, "recalling_kinds")};
  return py::none();
}

// Whoever takes the lock without the GIL keeps the loop waiting until it has the GIL again. So the first attempts only
// wait for the lock to be free.
Ref lock_engine(Self& self) {
  constexpr int kAttemptsWithGil = 4;
  for (int attempt = 0; attempt < kAttemptsWithGil; ++attempt) {
    if (self->engine_mutex.try_lock()) return py::none();
    call_native(Gil::kRelease, [&] { std::lock_guard wait(self->engine_mutex); });
  }
  call_native(Gil::kRelease, [&] { self->engine_mutex.lock(); });
  return py::none();
}

Ref unlock_engine(Self& self, PyObject*, PyObject*, PyObject*) {
  self->engine_mutex.unlock();
  return py::none();
}

// Applies consecutive entries without the GIL. The caller holds the engine's lock.
Ref apply(Self& self, py::Views entries) {
  std::vector<OrderEntryMachine::AppliedEntry> run;
  call_native(Gil::kRelease, [&] {
    run.reserve(entries.size());
    for (View entry : entries) {
      EnginePort::Result result = self->engine->apply(entry);
      run.push_back({.draft = {},
                     .batch = std::string(result.batch),
                     .events_digest = Digest(result.events_digest),
                     .rules_version = result.rules_version});
    }
  });
  return py::list(run, [](const OrderEntryMachine::AppliedEntry& applied) {
    return py::tuple(py::bytes(applied.batch), py::bytes(applied.events_digest.view()), applied.rules_version);
  });
}

Ref charge(Self& self, int64_t meter, PyObject* now_s, PyObject* cost_s) {
  double ahead_s = self->meters.charge(meter, py::real(now_s), py::real(cost_s));
  return py::make(ahead_s);
}

Ref take_throttled(Self& self) { return py::list(self->meters.take_throttled()); }

Ref take_rows(LatencyHistograms& histograms) {
  return py::list(histograms.take(), [](const auto& key_and_histogram) {
    const auto& [key, histogram] = key_and_histogram;
    return py::tuple(key, py::list(histogram.counts), histogram.sum_ns, histogram.min_ns, histogram.max_ns);
  });
}

Ref take_latencies(Self& self) { return take_rows(self->latencies); }
Ref take_stalls(Self& self) { return take_rows(self->stalls); }

PyMethodDef methods[] = {
    py::def<open>("open"),
    py::def<lock_engine>("__enter__"),
    py::def<unlock_engine>("__exit__"),
    py::def<charge>("charge"),
    py::def<take_throttled>("take_throttled"),
    py::def<take_latencies>("take_latencies"),
    py::def<take_stalls>("take_stalls"),
    py::def<apply>("apply"),
    {},
};
}  // namespace market_context_class

namespace loop_class {
using Self = Handle<Loop>;

Ref open(Self& self, uint64_t busy_poll_ns) {
  self.target = call_native(Gil::kKeep, [&] { return std::make_shared<Loop>(busy_poll_ns); });
  return py::none();
}

Ref record_stalls(Self& self, PyObject* market) {
  std::shared_ptr<MarketContext> context = Handle<MarketContext>::unwrap(market);
  self->record_stalls({context, &context->stalls});
  return py::none();
}

Ref lead(Self& self, PyObject* market, uint64_t epoch, uint64_t last_ts_ns) {
  self->lead(Handle<MarketContext>::unwrap(market), epoch, last_ts_ns);
  self.owner = py::make(market);
  return py::none();
}

// `wal_loan` is a `WalLoan` of storage/journal.py.
WalFramer make_wal_framer(PyObject* wal_loan) {
  WalFramer::Position position{.lap = read_field<uint64_t>(wal_loan, "lap"),
                               .frame_count = read_field<uint64_t>(wal_loan, "frames"),
                               .end_offset = read_field<uint64_t>(wal_loan, "end"),
                               .entry_count = read_field<uint64_t>(wal_loan, "entries")};
  LogRecordEncoder encoder(read_field<std::string>(wal_loan, "key_name"), read_field<std::string>(wal_loan, "key"));
  return WalFramer(position, read_field<std::string>(wal_loan, "salt"), std::move(encoder));
}

Ref begin(Self& self, PyObject* grant, PyObject* wires, PyObject* wal_loan) {
  Loop::Wires links;
  for (Py_ssize_t i = 0; i < py::size(wires); ++i) {
    PyObject* wire = py::item(wires, i);
    links.push_back(wire == Py_None ? nullptr : Handle<Wire>::unwrap(wire));
  }
  WalFramer framer = make_wal_framer(wal_loan);
  self->begin(read_grant(grant), links, read_field<int>(wal_loan, "fd"), std::move(framer));
  return py::none();
}

Ref run(Self& self) {
  std::vector<LogEntry> unwritten = call_native(Gil::kRelease, [&] { return self->run(); });
  return to_python(unwritten);
}

Ref end(Self& self, Utf8 reason) {
  self->end(reason);
  return py::none();
}

Ref renew(Self& self, uint64_t lease_until_ns, uint64_t echo_ns, uint64_t applied_index) {
  self->renew(lease_until_ns, echo_ns, applied_index);
  return py::none();
}

Ref is_writing_durable_mark(Self& self) { return py::make(self->is_writing_durable_mark()); }

Ref free_lap(Self& self, uint64_t lap) {
  self->free_lap(lap);
  return py::none();
}

Ref extend_wal(Self& self, size_t stripes) {
  self->extend_wal(stripes);
  return py::none();
}

// Returns a `Written` of storage/journal.py for each lap, so that the journal adopts its frames in one call.
Ref written_to_python(const std::vector<WalFramer::Frame>& frames) {
  Ref laps = py::list();
  Ref records = py::list();
  for (size_t i = 0; i < frames.size(); ++i) {
    const WalFramer::Frame& frame = frames[i];
    const WalFramer::Position& position = frame.position;
    frame.for_each_record([&](View record) { py::append(records, py::bytes(record)); });
    if (i + 1 < frames.size() && frames[i + 1].position.lap == position.lap) continue;
    py::append(laps, py::tuple(position.lap, position.frame_count, position.end_offset,
                               std::exchange(records, py::list()), py::bytes(frame.digest.view()), frame.committed));
  }
  return laps;
}

Ref take_progress(Self& self) {
  Loop::Progress progress = self->take_progress();
  return py::tuple(to_python(progress.replication), written_to_python(progress.written));
}

Ref serve(Self& self, PyObject* gateways) {
  call_native(Gil::kKeep, [&] { self->serve(Handle<GatewayLinks>::unwrap(gateways)); });
  return py::none();
}

Ref publish_to(Self& self, PyObject* event_links) {
  self->publish_to(Handle<EventLinks>::unwrap(event_links));
  return py::none();
}

Ref look_again(Self& self) {
  self->look_again();
  return py::none();
}

Ref ring_fd(Self& self) { return py::make(self->ring_fd()); }

Ref set_clock(Self& self, int64_t unix_minus_boot_ns) {
  self->set_clock(unix_minus_boot_ns);
  return py::none();
}

Ref submit(Self& self, View records, uint32_t count) {
  self->submit(records, count);
  return py::none();
}

Ref hold_orders_back(Self& self, bool holds) {
  self->hold_orders_back(holds);
  return py::none();
}

Ref lend(Self& self, PyObject* session, PyObject* wire) {
  bool is_lent = self->lend(Handle<OuchSession>::unwrap(session), Handle<Wire>::unwrap(wire));
  return py::make(is_lent);
}

Ref recall(Self& self, uint32_t session_id) {
  self->recall(session_id);
  return py::none();
}

// Python needs the stage times only to measure its own submissions.
Ref stage_times_to_python(const OrderEntryMachine::Draft& draft) {
  if (draft.submission_count == 0) return Ref(PyTuple_New(0));
  const StageTimes& times = draft.times;
  return py::tuple(times.sequenced_ns, times.written_ns, times.committed_ns, times.matched_ns);
}

Ref draft_to_python(const OrderEntryMachine::Draft& draft) {
  return py::tuple(draft.index, draft.ts_ns, py::bytes(draft.entry), draft.command_count, draft.submission_count,
                   stage_times_to_python(draft));
}

// The gateways' rows have no session. They are left out here, and reach the access log through `GatewayLinks`.
Ref access_rows_to_python(std::vector<AccessLogRow> rows) {
  std::erase_if(rows, [](const AccessLogRow& row) { return row.session_id == 0; });
  return py::packed(rows);
}

Ref take_page(Self& self) {
  OrderEntryMachine::RingPage page = self->take_page();
  if (page.entries.empty() && page.returned_sessions.empty()) return py::none();
  Ref entries = py::list();
  std::vector<AccessLogRow> access_rows;
  for (const OrderEntryMachine::AppliedEntry& applied : page.entries) {
    access_rows.insert(access_rows.end(), applied.draft.access_rows.begin(), applied.draft.access_rows.end());
    py::append(entries, py::tuple(draft_to_python(applied.draft), py::bytes(applied.batch),
                                  py::bytes(applied.events_digest.view()), applied.rules_version));
  }
  Ref returned_sessions = py::list(page.returned_sessions, [](const OrderEntryMachine::ReturnedSession& returned) {
    return py::tuple(returned.position, returned.session_id, returned.commands_in_flight);
  });
  Ref packets_sent = py::list(page.packets_sent, [](const auto& session_and_count) {
    return py::tuple(session_and_count.first, session_and_count.second);
  });
  return py::tuple(entries, returned_sessions, packets_sent, access_rows_to_python(std::move(access_rows)),
                   page.has_rare_event);
}

Ref remainder(Self& self) {
  Loop::Remainder rest = self->remainder();
  Ref draft = rest.in_flight ? draft_to_python(*rest.in_flight) : py::none();
  Ref access_rows = rest.in_flight ? access_rows_to_python(rest.in_flight->access_rows) : py::bytes("");
  return py::tuple(rest.drafted_submissions, rest.last_ts_ns, draft, access_rows);
}

PyMethodDef methods[] = {
    py::def<open>("open"),
    py::def<record_stalls>("record_stalls"),
    py::def<lead>("lead"),
    py::def<begin>("begin"),
    py::def<run>("run"),
    py::def<end>("end"),
    py::def<renew>("renew"),
    py::def<is_writing_durable_mark>("is_writing_durable_mark"),
    py::def<is_writing_durable_mark>("is_noting"),  // Its released name.
    py::def<free_lap>("free_lap"),
    py::def<extend_wal>("extend_wal"),
    py::def<take_progress>("take_progress"),
    py::def<serve>("serve"),
    py::def<publish_to>("publish_to"),
    py::def<look_again>("look_again"),
    py::def<ring_fd>("ring_fd"),
    py::def<set_clock>("set_clock"),
    py::def<submit>("submit"),
    py::def<hold_orders_back>("hold_orders_back"),
    py::def<lend>("lend"),
    py::def<recall>("recall"),
    py::def<take_page>("take_page"),
    py::def<remainder>("remainder"),
    {},
};
}  // namespace loop_class

PyObject* set_time_slice_binding(PyObject*, PyObject* argument) {
  uint64_t slice_ns = PyLong_AsUnsignedLongLong(argument);
  if (PyErr_Occurred()) return nullptr;
  uint64_t previous_ns = set_time_slice(slice_ns);
  return PyLong_FromUnsignedLongLong(previous_ns);
}

PyMethodDef functions[] = {{"set_time_slice", set_time_slice_binding, METH_O, nullptr}, {}};

void bind_classes(PyObject* module) {
  Handle<SSL_CTX>::add_class(module, "exchange.native._loop.TlsContext", tls_context_class::methods);
  Handle<Wire>::add_class(module, "exchange.native._loop.Wire", wire_class::methods);
  Handle<OuchNames>::add_class(module, "exchange.native._loop.OuchNames", ouch_names_class::methods);
  Handle<OuchSession>::add_class(module, "exchange.native._loop.OuchSession", ouch_session_class::methods);
  Handle<MarketContext>::add_class(module, "exchange.native._loop.MarketContext", market_context_class::methods);
  Handle<Loop>::add_class(module, "exchange.native._loop.Loop", loop_class::methods);
  bind_replication_machine(module);
  bind_gateway_links(module);
  bind_event_links(module);
}

}  // namespace
}  // namespace lockstep::loop

PyMODINIT_FUNC PyInit__loop() {
  using namespace lockstep;
  static PyModuleDef definition = {PyModuleDef_HEAD_INIT, "_loop", nullptr, -1, loop::functions, {}, {}, {}, {}};
  return py::guarded([] {
    py::Ref module(PyModule_Create(&definition));
    py::check(PyModule_AddStringConstant(module, "SOURCES_ID", SOURCES_ID));
    loop::bind_classes(module);
    return module.release();
  });
}
