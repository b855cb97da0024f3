// libFuzzer target of the event filter: a batch is refused, or keeps exactly its wanted events.
// The input is 32 bytes with a bit for each wanted kind, then the batch.
#include <cstdlib>
#include <tuple>
#include <vector>

#include "scan/event_filter.hpp"

namespace {

using Events = std::vector<std::tuple<uint64_t, std::string_view>>;

Events events_of(std::string_view raw, std::string_view wanted) {
  Events found;
  lockstep::Batch batch(raw);
  bool fine = batch.each([&](const lockstep::Record& r) {
    if (wanted[static_cast<size_t>(r.kind)]) found.emplace_back(r.seq, batch.bytes_of(r));
    return true;
  });
  if (!fine) std::abort();
  return found;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  if (size < 32) return 0;
  std::string wanted(256, 0), filtered, again;
  for (size_t kind = 0; kind < wanted.size(); ++kind) wanted[kind] = static_cast<char>(data[kind / 8] >> kind % 8 & 1);
  std::string_view raw(reinterpret_cast<const char*>(data) + 32, size - 32);
  if (!lockstep::scan::filter_events(raw, wanted, filtered)) return 0;
  if (events_of(filtered, std::string(256, 1)) != events_of(raw, wanted)) std::abort();
  if (!lockstep::scan::filter_events(filtered, wanted, again) || again != filtered) std::abort();
  return 0;
}
