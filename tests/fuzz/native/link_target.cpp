// libFuzzer target of a link under a grant: frames, with Append and Ack, into `ReplicationMachine`.
//
// The input is a byte whose lowest bit says whether the node leads, then steps (u8 kind, u8 length,
// bytes). Every byte of the stream must reach either Python or the machine, in order.
#include "log/link_frames.hpp"
#include "steps.hpp"

using namespace lockstep::loop;

namespace {

enum Step { kBytes, kBody, kSound, kReceive, kFlush, kSteps };
const std::string kEnvelope = "head";
constexpr uint64_t kSyncId = 7;

struct Link {
  bool leads;
  ReplicationMachine log{{leads, kEnvelope, {kSyncId}, 0, {}, 0}};
  LinkFrames frames{};
  std::string sent{}, divided{};
  size_t arrived = 0;
  uint64_t index = 0, acknowledged = 0;  // of the peer
  Digest digest{}, flushed_digest{};

  // The peer's next message, whose digest no mutation would find.
  std::string sound(View entry) {
    std::string body = kEnvelope;
    if (leads && !log.may_propose(0)) return encode(body, Ack{kSyncId, index, digest.view(), 1, 0}), body;
    Digest before = std::exchange(digest, digest.chained_with(entry));
    if (leads)
      log.propose(entry), encode(body, Ack{kSyncId, index + 1, digest.view(), 1, index});
    else
      encode(body, Append{kSyncId, index, before.view(), {entry}, digest.view(), entry.size()});
    return ++index, body;
  }

  void receive(size_t size) {
    View part = View(sent).substr(arrived, size);
    frames.received += part, arrived += part.size();
    View why = !log.is_active() ? View() : frames.offer([&](View frame) {
      if (!log.on_frame(0, frame)) return false;
      if (leads)
        acknowledged = std::max(acknowledged, decode_ack(frame.substr(kEnvelope.size())).value().durable_index);
      divided += std::exchange(frames.for_python, {}) + LinkFrames::pack(frame);
      return true;
    });
    if (!why.empty()) log.end(why);
    if (!log.is_active()) frames.pass_to_python();
  }

  void flush() {
    for (const LogEntry& one : log.begin_write()) {
      flushed_digest = flushed_digest.chained_with(one.bytes);
      require(one.digest.view() == flushed_digest.view(), "the entries form no chain");
      log.flushed(one.index, one.digest);
    }
  }

  void take(int kind, View bytes) {
    bool was_on = log.is_active();
    uint64_t committed = log.committed();
    if (kind == kBytes) sent += bytes;
    if (kind == kBody) sent += LinkFrames::pack(bytes);
    if (kind == kSound) sent += LinkFrames::pack(sound(bytes));
    if (kind == kReceive) receive(bytes.empty() ? View::npos : bytes.size());
    if (kind == kFlush) flush();
    uint64_t limit = leads ? std::min(acknowledged, log.take_progress().durable_index) : log.last_index();
    require(committed <= log.committed() && log.committed() <= limit, "a wrong commit index");
    require(was_on || (log.outbox.empty() && log.committed() == committed), "it acts after the grant's end");
    for (const auto& frame : std::exchange(log.outbox, {})) {
      View body = View(frame.bytes).substr(kEnvelope.size());
      require(leads ? decode_append(body).has_value() : decode_ack(body).has_value(), "it sends a malformed message");
    }
  }
};

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  if (!size) return 0;
  Link link{(data[0] & 1) != 0};
  link.log.renew(1, 0, 0);
  each_step(data + 1, size - 1, [&](int kind, View bytes) {
    decode_append(bytes), decode_ack(bytes);  // here their end is guarded
    link.take(kind % kSteps, bytes);
  });
  link.take(kReceive, {}), link.take(kFlush, {});
  require(link.divided + link.frames.for_python + link.frames.received == link.sent,
          "bytes are lost, doubled or reordered");
  return 0;
}
