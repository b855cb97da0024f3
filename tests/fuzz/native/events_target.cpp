// libFuzzer target of a service's side of an event link: frames into `EventFrameParser`, and its batches to ITCH.
//
// The input is a byte that gives the size of each read, then the link's bytes. The batches must continue each other,
// and the packets' sequence numbers too.
#include "events/itch_machine.hpp"
#include "steps.hpp"

using namespace lockstep;
using namespace lockstep::loop;

namespace {

constexpr size_t kPacketHeadBytes = 20, kPayloadBytesMax = 100, kInstruments = 8;

void check_packet(View packet, uint64_t& next_sequence) {
  require(packet.size() > kPacketHeadBytes && packet.size() <= kPacketHeadBytes + kPayloadBytesMax, "a packet's size");
  require(__builtin_bswap64(load<uint64_t>(packet.data() + 10)) == next_sequence, "a gap between packets");
  size_t count = 0, at = kPacketHeadBytes;
  for (; at + 2 <= packet.size(); ++count) at += 2u + __builtin_bswap16(load<uint16_t>(packet.data() + at));
  require(at == packet.size() && count == __builtin_bswap16(load<uint16_t>(packet.data() + 18)), "a packet's count");
  next_sequence += count;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  if (!size) return 0;
  size_t read_bytes = data[0] + 1u;
  std::string control_kinds(256, 0), symbols(8 * kInstruments, 'A');
  control_kinds[EventKind::PHASE_CHANGED_] = 1;
  ItchMachine machine({"SESSION123", control_kinds, scan::ItchEncoder::kOmitUnfit, kPayloadBytesMax});
  EventFrameParser parser(0);
  uint64_t seq = 0, next_sequence = 1;
  View rest(reinterpret_cast<const char*>(data) + 1, size - 1), problem;
  while (!rest.empty() && problem.empty()) {
    if (machine.is_paused()) machine.resume(next_sequence, symbols);
    parser.input += rest.substr(0, read_bytes);
    rest.remove_prefix(std::min(read_bytes, rest.size()));
    problem = parser.consume([&](View batch) {
      require(first_seq_of(batch) == seq + 1 && last_seq_of(batch) > seq, "a gap between batches");
      seq = last_seq_of(batch);
      std::vector<char> alone(batch.begin(), batch.end());  // here its end is guarded
      machine.on_batch(View(alone.data(), alone.size()));
    });
    machine.flush([&](View packet) { check_packet(packet, next_sequence); });
  }
  return 0;
}
