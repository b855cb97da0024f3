// The Python classes `EventLinks`, `EventLinkReader` and `ItchRelay`. exchange/native/_loop.pyi describes them.
#include "python_handle.hpp"

#include <arpa/inet.h>

#include "events/event_links.hpp"
#include "events/itch_relay.hpp"
#include "scan/queue_bindings.hpp"

namespace lockstep::loop {
namespace {

namespace event_links_class {
using Self = Handle<EventLinks>;

Ref open(Self& self, uint64_t applied_index, uint64_t last_seq) {
  self.target = std::make_shared<EventLinks>(applied_index, last_seq);
  return py::none();
}

Ref add(Self& self, uint32_t link_id, PyObject* wire) {
  return py::make(self->add(link_id, Handle<Wire>::unwrap(wire)));
}

Ref remove(Self& self, uint32_t link_id) {
  self->remove(link_id);
  return py::none();
}

Ref publish(Self& self, py::Views batches) {
  for (View batch : batches) {
    if (batch.size() < kBatchHead) py::raise(PyExc_ValueError, "an event batch is cut off");
  }
  if (!self->publish(batches)) throw std::logic_error("an entry before these was not published");
  return py::none();
}

PyMethodDef methods[] = {
    py::def<open>("open"), py::def<add>("add"), py::def<remove>("remove"), py::def<publish>("publish"), {},
};
}  // namespace event_links_class

namespace reader_class {
using Self = Handle<EventLinkReader>;

Ref open(Self& self, PyObject* wire, View unread, uint64_t after_seq) {
  self.target = std::make_shared<EventLinkReader>(Handle<Wire>::unwrap(wire), unread, after_seq);
  return py::none();
}

Ref read(Self& self) {
  if (self.target.use_count() != 1) throw std::logic_error("the link is relayed or not open");
  Ref batches = py::list();
  bool is_drained = self->read([&](View batch) { py::append(batches, py::bytes(batch)); });
  return py::tuple(batches, !is_drained, py::text(self->end_reason()));
}

PyMethodDef methods[] = {py::def<open>("open"), py::def<read>("read"), {}};
}  // namespace reader_class

namespace itch_relay_class {
using Self = Handle<ItchRelay>;

sockaddr_in read_group(PyObject* settings) {
  sockaddr_in group{};
  group.sin_family = AF_INET;
  group.sin_port = htons(read_field<uint16_t>(settings, "port"));
  if (inet_pton(AF_INET, read_field<std::string>(settings, "group").c_str(), &group.sin_addr) != 1)
    py::raise(PyExc_ValueError, "the group is no IPv4 address");
  return group;
}

// `last_reference` and `orders` are from `OrderQueues.save`, and the batch `phases` gives each book its phase.
Ref open(Self& self, PyObject* reader, PyObject* settings, int64_t last_reference, View orders, View phases) {
  ItchMachine machine({.session = read_field<std::string>(settings, "session"),
                       .control_kinds = read_field<std::string>(settings, "control_kinds"),
                       .encoder_options = read_field<int>(settings, "encoder_options"),
                       .payload_bytes_max = read_field<size_t>(settings, "payload_bytes_max")});
  machine.queues.apply(phases);
  scan::queues::restore(machine.queues, last_reference, orders);
  std::shared_ptr<EventLinkReader> link = Handle<EventLinkReader>::unwrap(reader);
  int socket_fd = read_field<int>(settings, "socket_fd");
  sockaddr_in group = read_group(settings);
  bool keeps_packets = read_field<bool>(settings, "keeps_packets");
  self.target = call_native(Gil::kKeep, [&] {
    return std::make_shared<ItchRelay>(link, std::move(machine), socket_fd, group, keeps_packets);
  });
  return py::none();
}

Ref page_fd(Self& self) { return py::make(self->page_fd()); }
Ref next_sequence(Self& self) { return py::make(self->next_sequence()); }

Ref run(Self& self) {
  call_native(Gil::kRelease, [&] { self->run(); });
  return py::none();
}

Ref stop(Self& self) {
  self->stop();
  return py::none();
}

Ref take_page(Self& self) {
  ItchRelay::Page page = self->take_page();
  return py::tuple(py::list(page.batches, py::bytes), page.has_more, py::text(page.end_reason), page.sent_batch_count,
                   page.next_sequence, py::list(page.packets, py::bytes), page.send_errno);
}

Ref resume(Self& self, uint64_t seq, uint64_t next_sequence, View symbols) {
  self->resume(seq, next_sequence, symbols);
  return py::none();
}

PyMethodDef methods[] = {
    py::def<open>("open"),
    py::def<page_fd>("page_fd"),
    py::def<next_sequence>("next_sequence"),
    py::def<run>("run"),
    py::def<stop>("stop"),
    py::def<take_page>("take_page"),
    py::def<resume>("resume"),
    {},
};
}  // namespace itch_relay_class

}  // namespace

void bind_event_links(PyObject* module) {
  Handle<EventLinks>::add_class(module, "exchange.native._loop.EventLinks", event_links_class::methods);
  Handle<EventLinkReader>::add_class(module, "exchange.native._loop.EventLinkReader", reader_class::methods);
  Handle<ItchRelay>::add_class(module, "exchange.native._loop.ItchRelay", itch_relay_class::methods);
}

}  // namespace lockstep::loop
