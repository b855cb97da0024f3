// Conversions between the replication machine's structs and the tuples of replication/protocol/native_grant.py.
#pragma once

// Python.h must come before the standard headers.
#include "python/binding.hpp"

#include "log/replication_machine.hpp"

namespace lockstep::loop {

// Reads an attribute of a Python object: a number, a bool, or bytes as a std::string.
template <class T>
T read_field(PyObject* object, const char* name) {
  py::Ref value = py::attribute(object, name);
  if constexpr (std::same_as<T, std::string>)
    return T(py::view(value));
  else
    return py::argument<T>(value);
}

// Reads an attribute that is a sequence of unsigned integers.
inline std::vector<uint64_t> read_numbers(PyObject* object, const char* name) {
  py::Ref list(PySequence_List(py::attribute(object, name)));
  std::vector<uint64_t> numbers;
  for (Py_ssize_t i = 0; i < py::size(list); ++i) numbers.push_back(py::argument<uint64_t>(py::item(list, i)));
  return numbers;
}

inline ReplicationMachine::Grant read_grant(PyObject* grant) {
  return {.is_primary = read_field<bool>(grant, "leads"),
          .envelope = read_field<std::string>(grant, "envelope"),
          .sync_ids = read_numbers(grant, "sync_ids"),
          .last_index = read_field<uint64_t>(grant, "last_index"),
          .last_digest = Digest(read_field<std::string>(grant, "last_digest")),
          .committed = read_field<uint64_t>(grant, "committed")};
}

// Returns a list with each entry's index and bytes.
inline py::Ref to_python(const std::vector<LogEntry>& entries) {
  return py::list(entries, [](const LogEntry& entry) { return py::tuple(entry.index, py::bytes(entry.bytes)); });
}

// Returns the fields of `GrantProgress`.
inline py::Ref to_python(const ReplicationMachine::Progress& progress) {
  auto bytes_of = [](const LogEntry& entry) { return py::bytes(entry.bytes); };
  auto digest_of = [](const LogEntry& entry) { return py::bytes(entry.digest.view()); };
  auto newest_ack_of = [](const ReplicationMachine::Peer& peer) {
    if (!peer.is_heard) return py::none();
    return py::tuple(peer.sync_id, peer.match_index, py::bytes(peer.match_digest.view()), peer.echo_ns,
                     peer.applied_index);
  };
  return py::tuple(py::list(progress.entries, bytes_of), py::list(progress.entries, digest_of), progress.durable_index,
                   progress.committed, progress.primary_committed, py::list(progress.peers, newest_ack_of),
                   py::text(progress.end_reason));
}

// Defined in log/bindings.cpp.
void bind_replication_machine(PyObject* module);

}  // namespace lockstep::loop
