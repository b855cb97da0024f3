// libFuzzer target of the FIX codec: the bytes as a frame, as its content, and as a report.
#include <cstdlib>

#include "fix/formats.hpp"
#include "fix/layout.hpp"

using namespace lockstep::fix;

static void read(std::string_view text) {
  std::string_view frame = whole_frame(text, 65536);
  std::vector<Field> fields;
  if (frame.empty() || !split(frame, fields)) return;
  if (fields.size() < 4 || fields[2].tag != 35 || fields.back().tag != 10) std::abort();
  for (const Field& field : fields)
    for (long format = 0; format < 4; ++format) has_format(field.value, static_cast<Format>(format));
}

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  static Layout layout = [] {
    Layout all{{}, ~uint64_t{0}};
    for (size_t field = 1; field < kFields; ++field)
      all.steps.push_back(
          {field == 26 ? Kind::time : static_cast<Kind>(2 + field % 5), field, "", "|", "", {{1, "x"}}});
    return all;
  }();
  std::string_view raw(reinterpret_cast<const char*>(data), size);
  read(raw);
  std::string framed =
      "8=FIX.4.4\x01"
      "9=" +
      std::to_string(size + 4) +
      "\x01"
      "35=" +
      std::string(raw) + kSoh;
  char trailer[kTrailerBytes];
  write_trailer(checksum(framed), trailer);
  read(framed.append(trailer, kTrailerBytes));
  std::string out;
  Values values;
  if (!read_fields(raw, layout.known, values)) return 0;
  if (layout.write(values, {size % 40, static_cast<int64_t>(size << 56), size % 19}, {}, out) &&
      out.find(kSoh) != out.npos)
    std::abort();
  return 0;
}
