// The native filter of a gateway's events by order source: the twin of `select_plain` in
// exchange/feeds/members/source_filter.py.
#include "topics.hpp"

namespace lockstep::feeds {
namespace {

constexpr size_t kSeqBytes = 8, kHeadBytes = 16, kKindAt = 10, kKinds = 256;
constexpr char kKeep = 0, kKeepIfRequested = 2;

uint64_t little_endian(std::string_view bytes) {
  uint64_t number = 0;
  for (size_t at = bytes.size(); at--;) number = number << 8 | static_cast<unsigned char>(bytes[at]);
  return number;
}

py::Ref select(std::string_view raw, std::string_view prefix, std::string_view rules) {
  if (rules.size() != kKinds) py::raise(PyExc_ValueError, "give a rule for each of 256 kinds");
  std::string kept;
  uint64_t first = 0, last = 0, count = 0;
  while (!raw.empty()) {
    size_t size = raw.size() < kHeadBytes ? 0 : kSeqBytes + little_endian(raw.substr(kSeqBytes, 2));
    if (size < kHeadBytes || size > raw.size()) py::raise(PyExc_ValueError, "not an excerpt");
    std::string_view event = raw.substr(0, size);
    raw.remove_prefix(size);
    char rule = rules[static_cast<unsigned char>(event[kKindAt])];
    if (rule == kKeep || (rule == kKeepIfRequested && event.back()) || event.find(prefix) != event.npos) {
      last = little_endian(event.substr(0, kSeqBytes));
      if (!count++) first = last;
      kept += event;
    }
  }
  return py::tuple(first, last, count, py::bytes(kept));
}

PyMethodDef functions[] = {py::def<select>("select", "First and last seq, count and bytes of the kept events."), {}};

}  // namespace
}  // namespace lockstep::feeds

void lockstep::bind_feeds(PyObject* module) { py::add_functions(module, feeds::functions); }
