// The log's state machine by itself, for a driver in Python: the simulator.
#include "log/convert.hpp"

namespace lockstep::loop {
namespace {

using Held = std::optional<LogMachine>;
using py::Ref;

Ref begin(Held& self, PyObject* grant) { return self.emplace(grant_of(grant)), py::none(); }
Ref end(Held& self, py::Utf8 why) { return self.value().end(why), py::none(); }
Ref ended(Held& self) { return py::text(self.value().ended()); }
Ref take(Held& self) { return to_python(self.value().take()); }
Ref committed(Held& self) { return py::make(self.value().committed()); }
Ref may_propose(Held& self, uint64_t now_ns) { return py::make(self.value().may_propose(now_ns)); }
Ref propose(Held& self, View entry) { return self.value().propose(entry), py::none(); }
Ref on_frame(Held& self, size_t peer, View frame) { return py::make(self.value().on_frame(peer, frame)); }
Ref begin_write(Held& self) { return to_python(self.value().begin_write()); }
Ref flushed(Held& self, uint64_t index, View digest) { return self.value().flushed(index, Digest(digest)), py::none(); }

Ref renew(Held& self, uint64_t lease_until_ns, uint64_t echo_ns, uint64_t applied_index) {
  return self.value().renew(lease_until_ns, echo_ns, applied_index), py::none();
}

Ref frames(Held& self) {
  return py::list(std::exchange(self.value().outbox, {}),
                  [](const LogMachine::Frame& one) { return py::tuple(one.peer, py::bytes(one.bytes)); });
}

PyMethodDef methods[] = {
    py::def<begin>("begin"),
    py::def<end>("end"),
    py::def<take>("take"),
    py::def<committed>("committed"),
    py::def<propose>("propose"),
    py::def<may_propose>("may_propose"),
    py::def<on_frame>("on_frame"),
    py::def<begin_write>("begin_write"),
    py::def<flushed>("flushed"),
    py::def<renew>("renew"),
    py::def<frames>("frames"),
    py::def<ended>("ended"),
    {},
};

}  // namespace

void bind_log_machine(PyObject* module) { py::add_class<Held>(module, "exchange.native._loop.LogMachine", methods); }

}  // namespace lockstep::loop
