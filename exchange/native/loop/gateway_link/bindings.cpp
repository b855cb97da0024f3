// The Python class `GatewayLinks`. exchange/native/_loop.pyi describes its methods.
//
// Python objects are made only after the lock is released, since a garbage collection could run any code.
#include "python_handle.hpp"

#include "io/gateway_links.hpp"

namespace lockstep::loop {
namespace {

using Self = Handle<GatewayLinks>;
using Machine = GatewayLinkMachine;

// Runs `work` on the machine, and does the I/O that it asks for.
void update(Self& self, auto&& work) {
  call_native(Gil::kKeep, [&] { self->update(work); });
}

// Reads an attribute that is a sequence of bytes objects.
std::vector<std::string> read_strings(PyObject* object, const char* name) {
  Ref list(PySequence_List(py::attribute(object, name)));
  std::vector<std::string> strings;
  for (Py_ssize_t i = 0; i < py::size(list); ++i) strings.emplace_back(py::view(py::item(list, i)));
  return strings;
}

// --- Settings and names ---

Ref open(Self& self, PyObject* settings) {
  auto gateways = call_native(Gil::kKeep, [] { return std::make_shared<GatewayLinks>(); });
  gateways->with_machine([&](Machine& machine) {
    machine.answered_index = read_field<uint64_t>(settings, "applied_index");
    machine.answered_seq = read_field<uint64_t>(settings, "last_seq");
    machine.frame_bytes_max = read_field<size_t>(settings, "frame_bytes_max");
    machine.reference.response_header = read_field<std::string>(settings, "header");
    machine.reference.source_rules = read_field<std::string>(settings, "source_rules");
    machine.reference.forced_marks = read_strings(settings, "forced_marks");
    machine.routine_namespaces = read_strings(settings, "routine_namespaces");
  });
  self.target = gateways;
  return py::none();
}

Ref set_reason_text(Self& self, uint32_t reason, Utf8 text) {
  self->with_machine([&](Machine& machine) { machine.reference.reason_texts.set(reason, text); });
  return py::none();
}

Ref set_limits(Self& self, uint32_t instrument_id, uint64_t since_seq, std::string_view rows) {
  self->with_machine(
      [&](Machine& machine) { machine.reference.reason_texts.set_limits(instrument_id, since_seq, rows); });
  return py::none();
}

Ref set_instrument(Self& self, uint32_t instrument_id, Utf8 symbol, bool is_scaled) {
  self->with_machine([&](Machine& machine) { machine.reference.names.instrument(instrument_id, symbol, is_scaled); });
  return py::none();
}

Ref set_account(Self& self, uint32_t account_id, uint32_t member_id, Utf8 name) {
  self->with_machine([&](Machine& machine) { machine.reference.names.account(account_id, member_id, name); });
  return py::none();
}

// --- Links and their input ---

Ref input_fd(Self& self) { return py::make(self->input_fd()); }
Ref notification_fd(Self& self) { return py::make(self->notification_fd()); }

Ref add(Self& self, uint32_t link_id, PyObject* wire) {
  bool is_added = self->add(link_id, Handle<Wire>::unwrap(wire));
  return py::make(is_added);
}

Ref stop(Self& self, uint32_t link_id) {
  update(self, [&](Machine& machine) { machine.links.at(link_id).is_stopped = true; });
  return py::none();
}

Ref remove(Self& self, uint32_t link_id) {
  self->remove(link_id);
  return py::none();
}

Ref pass_input(Self& self, uint64_t pause_ns) {
  call_native(Gil::kKeep, [&] { self->pass_input(pause_ns); });
  return py::none();
}

Ref take_notifications(Self& self) {
  return py::list(self->take_notifications(), [](const GatewayLinks::Notification& notification) {
    return py::tuple(notification.link_id, py::list(notification.ended_tails), notification.has_ended);
  });
}

Ref take_passed(Self& self, uint32_t link_id) {
  std::vector<Machine::PassedFrame> frames;
  update(self, [&](Machine& machine) { frames = machine.take_passed(link_id); });
  return py::list(frames, [](const Machine::PassedFrame& frame) {
    const FrameHead& head = frame.head;
    return py::tuple(head.content_size, head.kind, head.lane, head.number, py::bytes(frame.content));
  });
}

Ref pending_lanes(Self& self, uint32_t link_id) {
  std::vector<uint64_t> lanes_in_flight;
  std::vector<uint64_t> passed_lanes;
  self->with_machine([&](Machine& machine) {
    for (const PendingFrame& frame : machine.in_flight) {
      if (frame.link_id == link_id) lanes_in_flight.push_back(frame.lane);
    }
    for (auto [lane, count] : machine.links.at(link_id).passed_count_by_lane) passed_lanes.push_back(lane);
  });
  return py::tuple(py::list(lanes_in_flight), py::list(passed_lanes));
}

// --- Python's output ---

Ref write(Self& self, uint32_t link_id, View message) {
  self->with_machine([&](Machine& machine) {
    append_frame(machine.links.at(link_id).output, FrameHead::kChannel, /*lane=*/0, /*number=*/0, message);
  });
  return py::none();
}

Ref flush(Self& self, uint32_t link_id) {
  update(self, [&](Machine& machine) { machine.links.at(link_id).is_flush_due = true; });
  return py::none();
}

// --- Permits and tails ---

Ref permit(Self& self, uint32_t link_id, uint64_t lane, uint32_t key, uint32_t member_id, uint32_t session_id,
           uint32_t account_id, bool omits_reports, uint64_t checked_index, uint64_t until_ns) {
  Permit lane_permit{.key = key,
                     .member_id = member_id,
                     .session_id = session_id,
                     .account_id = account_id,
                     .omits_reports = omits_reports,
                     .checked_index = checked_index,
                     .until_ns = until_ns};
  self->with_machine([&](Machine& machine) { machine.set_permit(machine.links.at(link_id), lane, lane_permit); });
  return py::none();
}

Ref revoke(Self& self, uint32_t link_id, uint64_t lane) {
  self->with_machine([&](Machine& machine) { machine.revoke_permit(machine.links.at(link_id), lane); });
  return py::none();
}

Ref take_back_passed(Self& self, uint32_t link_id) {
  bool is_taken = false;
  update(self, [&](Machine& machine) { is_taken = machine.take_back_passed(machine.links.at(link_id)); });
  return py::make(is_taken);
}

Ref follow(Self& self, uint32_t link_id, uint64_t lane, uint32_t member_id, Utf8 source_prefix) {
  update(self, [&](Machine& machine) { machine.follow(link_id, lane, member_id, source_prefix); });
  return py::none();
}

Ref unfollow(Self& self, uint32_t link_id, uint64_t lane, uint32_t member_id) {
  update(self, [&](Machine& machine) { machine.unfollow(link_id, lane, member_id); });
  return py::none();
}

Ref send_positions(Self& self, uint32_t link_id) {
  update(self, [&](Machine& machine) { machine.send_positions(link_id); });
  return py::none();
}

// --- Entries that the loop has not answered ---

Ref pending_frames_to_python(const std::vector<PendingFrame>& frames) {
  return py::list(frames, [](const PendingFrame& frame) {
    return py::tuple(frame.permit.key, frame.first_command_no, py::list(frame.request_nos));
  });
}

Ref answered_index(Self& self) {
  uint64_t index = self->with_machine([](Machine& machine) { return machine.answered_index; });
  return py::make(index);
}

Ref answer(Self& self, py::Buffer batch) {
  std::vector<PendingFrame> left_to_python;
  update(self, [&](Machine& machine) {
    uint64_t log_index = ouch::little<uint64_t>(batch.bytes(), kBatchLogIndexAt);
    if (log_index > machine.answered_index) machine.answer(batch.bytes(), &left_to_python);
  });
  return pending_frames_to_python(left_to_python);
}

Ref abandon(Self& self) {
  std::vector<PendingFrame> abandoned;
  update(self, [&](Machine& machine) { abandoned = machine.abandon(); });
  return pending_frames_to_python(abandoned);
}

Ref take_access_rows(Self& self) {
  std::vector<AccessLogRow> rows;
  std::vector<uint32_t> keys_in_flight;
  update(self, [&](Machine& machine) {
    rows.swap(machine.access_rows);
    for (const PendingFrame& frame : machine.in_flight) keys_in_flight.push_back(frame.permit.key);
    // This also sends the reports that nobody was waiting for.
    for (auto& [link_id, link] : machine.links) link.is_flush_due = true;
  });
  return py::tuple(py::packed(rows), py::list(keys_in_flight));
}

PyMethodDef methods[] = {
    py::def<open>("open"),
    py::def<set_reason_text>("set_reason_text"),
    py::def<set_limits>("set_limits"),
    py::def<set_instrument>("set_instrument"),
    py::def<set_account>("set_account"),
    py::def<input_fd>("input_fd"),
    py::def<notification_fd>("notification_fd"),
    py::def<add>("add"),
    py::def<stop>("stop"),
    py::def<remove>("remove"),
    py::def<pass_input>("pass_input"),
    py::def<take_notifications>("take_notifications"),
    py::def<take_passed>("take_passed"),
    py::def<pending_lanes>("pending_lanes"),
    py::def<write>("write"),
    py::def<flush>("flush"),
    py::def<permit>("permit"),
    py::def<revoke>("revoke"),
    py::def<take_back_passed>("take_back_passed"),
    py::def<follow>("follow"),
    py::def<unfollow>("unfollow"),
    py::def<send_positions>("send_positions"),
    py::def<answered_index>("answered_index"),
    py::def<answer>("answer"),
    py::def<abandon>("abandon"),
    py::def<take_access_rows>("take_access_rows"),
    {},
};

}  // namespace

void bind_gateway_links(PyObject* module) { Self::add_class(module, "exchange.native._loop.GatewayLinks", methods); }

}  // namespace lockstep::loop
