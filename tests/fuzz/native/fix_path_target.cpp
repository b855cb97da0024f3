// libFuzzer target of the FIX gateway's native path: the bytes as a request, as its content, and as a tail's reports.
#include <cstdlib>

#include "fix/reports.hpp"

using namespace lockstep::fix;

static std::string with_delimiters(std::string text) {
  std::ranges::replace(text, '|', kSoh);
  return text;
}

// A record must have its own size and six texts, and a decimal must read as it was written.
static void read_request(std::string_view text, const Units& units) {
  static const std::string blank = std::string(kCommandHeadBytes + 2, '\0') + "ABC" + std::string(3, '\0');
  Request request;
  if (!request.read(text)) return;
  std::optional<Amounts> amounts = amounts_of(request, units);
  if (!amounts) return;
  std::string record = command_record(blank, request, request.order_id, *amounts);
  uint16_t size;
  std::memcpy(&size, record.data(), sizeof size);
  if (size != record.size() || std::ranges::count(record.substr(kCommandHeadBytes), '\0') != 5) std::abort();
  std::string written;
  add_decimal(written, amounts->order_qty, units.qty_decimals);
  if (units_of(written, units.qty_decimals) != amounts->order_qty) std::abort();
}

// No value may add a field to a body.
static void write_reports(std::string_view records, const Units& units) {
  static const std::string sample =
      with_delimiters("17=T1B|17=1|37=1|11=a|41=a|38=1|151=1|14=1|6=1|60=1|44=1|32=1|31=1|527=1|12=1|880=1|55=ABC|");
  std::vector<Report> reports;
  if (!read_reports(records, reports)) return;
  for (const Report& report : reports) {
    if (report.shape().empty() || !report.is_writable()) continue;
    std::string body;
    if (!add_body(body, sample, report, units, records.size() % 10)) std::abort();
    if (std::ranges::count(body, kSoh) != std::ranges::count(sample, kSoh)) std::abort();
    body.clear();
    add_body(body, report.tags, report, units, 3);
  }
}

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  std::string_view raw(reinterpret_cast<const char*>(data), size);
  Units units{size % 19, size % 3 ? 0 : static_cast<int64_t>(size << 56), size % 7};
  read_request(raw, units);
  read_request(framed("FIX.4.4", raw), units);
  write_reports(raw, units);
  return 0;
}
