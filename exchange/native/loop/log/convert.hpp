// Grants and progress as replication/protocol/grant.py has them.
#pragma once

#include "python/binding.hpp"

#include "log/machine.hpp"

namespace lockstep::loop {

template <class T>
T field(PyObject* object, const char* name) {
  py::Ref value = py::attribute(object, name);
  if constexpr (std::same_as<T, std::string>)
    return T(py::view(value));
  else
    return py::argument<T>(value);
}

template <class T>
std::vector<T> numbers(PyObject* sequence) {
  py::Ref list(PySequence_List(sequence));
  std::vector<T> found;
  for (Py_ssize_t at = 0; at < py::size(list); ++at) found.push_back(py::argument<T>(py::item(list, at)));
  return found;
}

inline LogMachine::Grant grant_of(PyObject* grant) {
  return {field<bool>(grant, "leads"),
          field<std::string>(grant, "envelope"),
          numbers<uint64_t>(py::attribute(grant, "sync_ids")),
          field<uint64_t>(grant, "last_index"),
          Digest(field<std::string>(grant, "last_digest")),
          field<uint64_t>(grant, "committed")};
}

inline py::Ref to_python(const std::vector<Entry>& entries) {
  return py::list(entries, [](const Entry& one) { return py::tuple(one.index, py::bytes(one.bytes)); });
}

inline py::Ref to_python(const LogMachine::Progress& made) {
  auto heard = [](const LogMachine::Peer& one) {
    if (!one.is_heard) return py::none();
    return py::tuple(one.sync_id, one.match, py::bytes(one.digest.view()), one.echo_ns, one.applied_index);
  };
  return py::tuple(py::list(made.entries, [](const Entry& one) { return py::bytes(one.bytes); }),
                   py::list(made.entries, [](const Entry& one) { return py::bytes(one.digest.view()); }),
                   made.durable_index, made.committed, made.committed_told, py::list(made.peers, heard),
                   py::text(made.ended));
}

void bind_log_machine(PyObject* module);

}  // namespace lockstep::loop
