// Expands PackedAccessEvents into serialized AccessEvents. `unpacked` in access_log.py is the specification.
#pragma once

#include <string>
#include <string_view>

#include "event_batch.hpp"
#include "python/objects.hpp"

namespace lockstep::audit {

inline char* put_varint(char* at, uint64_t value) {
  for (; value >= 0x80; value >>= 7) *at++ = static_cast<char>(value | 0x80);
  *at++ = static_cast<char>(value);
  return at;
}

inline char* put_number(char* at, uint64_t field, uint64_t value) {
  return value ? put_varint(put_varint(at, field << 3), value) : at;
}

inline py::Ref access_records(std::string_view log_id, uint64_t number, py::Views origins, std::string_view rows) {
  constexpr size_t kRow = 40, kNumbersMax = 7 * 12;  // seven tags with a varint each
  constexpr uint64_t kLogIdTag = 1 << 3 | 2;
  if (rows.size() % kRow || log_id.empty()) return py::none();
  std::string record(log_id.size() + py::total_size(origins) + kNumbersMax, '\0');
  char* start = put_varint(put_varint(record.data(), kLogIdTag), log_id.size());
  start += log_id.copy(start, log_id.size());
  py::Ref records = py::list();
  for (; !rows.empty(); rows.remove_prefix(kRow)) {
    const char* row = rows.data();
    size_t origin = load<uint32_t>(row + 24);
    if (origin >= origins.size()) return py::none();
    char* at = put_number(start, 2, number++);
    at = put_number(at, 3, load<uint64_t>(row + 8));
    at += origins[origin].copy(at, origins[origin].size());
    at = put_number(at, 13, load<uint64_t>(row));
    at = put_number(at, 14, load<uint32_t>(row + 32));
    at = put_number(at, 15, load<uint32_t>(row + 36));
    at = put_number(at, 16, load<uint64_t>(row + 16));
    py::append(records, py::bytes(std::string_view(record.data(), static_cast<size_t>(at - record.data()))));
  }
  return records;
}

}  // namespace lockstep::audit
