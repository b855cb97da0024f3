// The class `Gateways` of the module `_loop`.
//
// Python objects are made after the lock is released, since a collection could run any code.
#include "handle.hpp"

#include "io/gateways.hpp"

namespace lockstep::loop {
namespace {

using Self = Handle<Gateways>;
using Machine = LinkMachine;

Ref change(Self& self, auto&& work) {
  return perform(false, [&] { self->change(work); }), py::none();
}

std::vector<std::string> texts(PyObject* settings, const char* name) {
  Ref list(PySequence_List(py::attribute(settings, name)));
  std::vector<std::string> found;
  for (Py_ssize_t at = 0; at < py::size(list); ++at) found.emplace_back(py::view(py::item(list, at)));
  return found;
}

Ref open(Self& self, PyObject* settings) {
  auto made = perform(false, [] { return std::make_shared<Gateways>(); });
  made->look([&](Machine& m) {
    m.answered_index = field<uint64_t>(settings, "applied_index"),
    m.answered_seq = field<uint64_t>(settings, "last_seq");
    m.frame_bytes_max = field<size_t>(settings, "frame_bytes_max");
    m.words.header = field<std::string>(settings, "header"),
    m.words.source_rules = field<std::string>(settings, "source_rules");
    m.words.forced_marks = texts(settings, "forced_marks"),
    m.routine_namespaces = texts(settings, "routine_namespaces");
  });
  return self.held = made, py::none();
}

Ref reason(Self& self, uint32_t number, Utf8 text) {
  return self->look([&](Machine& m) { m.words.texts.set(number, text); }), py::none();
}
Ref instrument(Self& self, uint32_t id, Utf8 symbol, bool is_scaled) {
  return self->look([&](Machine& m) { m.words.names.instrument(id, symbol, is_scaled); }), py::none();
}
Ref account(Self& self, uint32_t id, uint32_t member_id, Utf8 name) {
  return self->look([&](Machine& m) { m.words.names.account(id, member_id, name); }), py::none();
}

Ref input_fd(Self& self) { return py::make(self->input_fd()); }
Ref news_fd(Self& self) { return py::make(self->news_fd()); }
Ref add(Self& self, uint32_t id, PyObject* wire) { return py::make(self->add(id, Handle<Wire>::of(wire))); }
Ref remove(Self& self, uint32_t id) { return self->remove(id), py::none(); }
Ref pass_input(Self& self, uint64_t pause_ns) {
  return perform(false, [&] { self->pass_input(pause_ns); }), py::none();
}
Ref stop(Self& self, uint32_t id) {
  return change(self, [&](Machine& m) { m.links.at(id).is_stopped = true; });
}

Ref take_news(Self& self) {
  return py::list(self->take_news(),
                  [](const auto& one) { return py::tuple(one.link, py::list(one.cut_tails), one.is_at_end); });
}
Ref take_passed(Self& self, uint32_t id) {
  std::vector<Machine::Frame> frames;
  change(self, [&](Machine& m) { frames = m.take_passed(id); });
  return py::list(frames, [](const auto& one) {
    return py::tuple(one.head.size, one.head.kind, one.head.lane, one.head.number, py::bytes(one.content));
  });
}

Ref waiting(Self& self, uint32_t id) {
  std::vector<uint64_t> in_flight, passed;
  self->look([&](Machine& m) {
    for (const Posted& one : m.in_flight)
      if (one.link == id) in_flight.push_back(one.lane);
    for (auto [lane, _] : m.links.at(id).passed_of) passed.push_back(lane);
  });
  return py::tuple(py::list(in_flight), py::list(passed));
}

Ref write(Self& self, uint32_t id, View message) {
  return self->look([&](Machine& m) { put_frame(m.links.at(id).output, FrameHead::kChannel, 0, 0, message); }),
         py::none();
}
Ref flush(Self& self, uint32_t id) {
  return change(self, [&](Machine& m) { m.links.at(id).is_due = true; });
}

Ref permit(Self& self, uint32_t id, uint64_t lane, uint32_t key, uint32_t member_id, uint32_t session_id,
           uint32_t account_id, bool is_streamed, uint64_t checked_index, uint64_t until_ns) {
  Permit given{key, member_id, session_id, account_id, is_streamed, checked_index, until_ns};
  return self->look([&](Machine& m) { m.permit(m.links.at(id), lane, given); }), py::none();
}
Ref revoke(Self& self, uint32_t id, uint64_t lane) {
  return self->look([&](Machine& m) { m.links.at(id).permits.erase(lane); }), py::none();
}

Ref follow(Self& self, uint32_t id, uint64_t lane, uint32_t member_id, Utf8 prefix) {
  return change(self, [&](Machine& m) { m.follow(id, lane, member_id, prefix); });
}
Ref unfollow(Self& self, uint32_t id, uint64_t lane, uint32_t member_id) {
  return change(self, [&](Machine& m) { m.unfollow(id, lane, member_id); });
}
Ref tell_positions(Self& self, uint32_t id) {
  return change(self, [&](Machine& m) { m.tell_positions(id); });
}

Ref rows_of(const std::vector<Posted>& posted) {
  return py::list(posted, [](const Posted& one) {
    return py::tuple(one.permit.key, one.first_command_no, py::list(one.request_nos));
  });
}

Ref answered_index(Self& self) {
  return py::make(self->look([](Machine& m) { return m.answered_index; }));
}
Ref answer(Self& self, py::Buffer batch) {
  std::vector<Posted> left;
  change(self, [&](Machine& m) {
    if (ouch::little<uint64_t>(batch.bytes(), 8) > m.answered_index) m.answer(batch.bytes(), &left);
  });
  return rows_of(left);
}
Ref abandon(Self& self) {
  std::vector<Posted> left;
  change(self, [&](Machine& m) { left = m.abandon(); });
  return rows_of(left);
}

Ref take_origins(Self& self) {
  std::vector<Origin> origins;
  std::vector<uint32_t> keys;
  change(self, [&](Machine& m) {
    origins.swap(m.origins);
    for (const Posted& one : m.in_flight) keys.push_back(one.permit.key);
    for (auto& [_, link] : m.links) link.is_due = true;
  });
  return py::tuple(py::packed(origins), py::list(keys));
}

PyMethodDef methods[] = {
    py::def<open>("open"),
    py::def<reason>("reason"),
    py::def<instrument>("instrument"),
    py::def<account>("account"),
    py::def<input_fd>("input_fd"),
    py::def<news_fd>("news_fd"),
    py::def<add>("add"),
    py::def<remove>("remove"),
    py::def<pass_input>("pass_input"),
    py::def<stop>("stop"),
    py::def<waiting>("waiting"),
    py::def<take_news>("take_news"),
    py::def<write>("write"),
    py::def<flush>("flush"),
    py::def<take_passed>("take_passed"),
    py::def<permit>("permit"),
    py::def<revoke>("revoke"),
    py::def<tell_positions>("tell_positions"),
    py::def<follow>("follow"),
    py::def<unfollow>("unfollow"),
    py::def<answered_index>("answered_index"),
    py::def<answer>("answer"),
    py::def<abandon>("abandon"),
    py::def<take_origins>("take_origins"),
    {},
};

}  // namespace

void bind_gateways(PyObject* module) { Self::add(module, "exchange.native._loop.Gateways", methods); }

}  // namespace lockstep::loop
