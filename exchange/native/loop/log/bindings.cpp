// The Python class `ReplicationMachine`: the state machine without its loop, which the cluster simulator drives.
#include "log/python_conversions.hpp"

namespace lockstep::loop {
namespace {

using Self = std::optional<ReplicationMachine>;  // Empty until `begin`.
using py::Ref;

Ref begin(Self& self, PyObject* grant) {
  self.emplace(read_grant(grant));
  return py::none();
}

Ref end(Self& self, py::Utf8 reason) {
  self.value().end(reason);
  return py::none();
}

Ref renew(Self& self, uint64_t lease_until_ns, uint64_t echo_ns, uint64_t applied_index) {
  self.value().renew(lease_until_ns, echo_ns, applied_index);
  return py::none();
}

Ref end_reason(Self& self) { return py::text(self.value().end_reason()); }
Ref take_progress(Self& self) { return to_python(self.value().take_progress()); }
Ref committed(Self& self) { return py::make(self.value().committed()); }
Ref may_propose(Self& self, uint64_t now_ns) { return py::make(self.value().may_propose(now_ns)); }

Ref propose(Self& self, View entry) {
  self.value().propose(entry);
  return py::none();
}

Ref on_frame(Self& self, size_t peer, View frame) { return py::make(self.value().on_frame(peer, frame)); }
Ref begin_write(Self& self) { return to_python(self.value().begin_write()); }

Ref begin_flush(Self& self, size_t bytes_max) {
  size_t count = self.value().next_flush(bytes_max).size();
  return to_python(self->begin_write(count));
}

Ref flushed(Self& self, uint64_t index, View digest) {
  self.value().flushed(index, Digest(digest));
  return py::none();
}

Ref take_outbox(Self& self) {
  std::vector<ReplicationMachine::OutgoingFrame> frames = std::exchange(self.value().outbox, {});
  return py::list(frames, [](const auto& frame) { return py::tuple(frame.peer, py::bytes(frame.bytes)); });
}

PyMethodDef methods[] = {
    py::def<begin>("begin"),
    py::def<end>("end"),
    py::def<renew>("renew"),
    py::def<end_reason>("end_reason"),
    py::def<take_progress>("take_progress"),
    py::def<committed>("committed"),
    py::def<may_propose>("may_propose"),
    py::def<propose>("propose"),
    py::def<on_frame>("on_frame"),
    py::def<begin_write>("begin_write"),
    py::def<begin_flush>("begin_flush"),
    py::def<flushed>("flushed"),
    py::def<take_outbox>("take_outbox"),
    {},
};

}  // namespace

void bind_replication_machine(PyObject* module) {
  py::add_class<Self>(module, "exchange.native._loop.ReplicationMachine", methods);
}

}  // namespace lockstep::loop
