// libFuzzer target of the codec: a request's bytes are refused, or become records that add up.
#include <cstdio>
#include <cstdlib>

#include "codec/batch_index.hpp"
#include "codec/requests.hpp"
#include "codec/streams.hpp"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  static lockstep::codec::Names names = [] {
    lockstep::codec::Names some;
    some.instrument(1, "ABC");
    some.instrument(2, "XYZ");
    some.account(1, 1, "main");
    some.account(2, 1, "other");
    return some;
  }();
  std::string_view raw(reinterpret_cast<const char*>(data), size);
  lockstep::Out body;
  body.room(1);
  lockstep::codec::Request request;
  lockstep::codec::RequestReader reader(names, 1, 7, body);
  if (reader.read(raw, request)) {
    const uint8_t *at = body.data(), *end = body.at();
    uint32_t records = 0;
    for (; at < end; ++records) {
      uint16_t length;
      std::memcpy(&length, at, 2);
      if (length < 8 || length > end - at) std::abort();
      at += length;
    }
    if (at != end || records != request.record_count) std::abort();
  }
  lockstep::codec::BatchIndex index;
  index.build(raw);
  lockstep::codec::ReasonTexts texts;
  lockstep::codec::ReportWriter reports(names, texts, 1, body, UINT32_MAX);
  lockstep::codec::write_executions(raw, reports);
  lockstep::codec::write_trades(raw, "ABC", 1, body);
  return 0;
}
