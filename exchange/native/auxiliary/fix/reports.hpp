// Reads the fixed report records of a gateway link, and writes them as ExecutionReports.
//
// As with requests, Python writes the body of one report of each shape. The others differ from it only in their ids,
// quantities, prices and time.
#pragma once

#include <array>

#include "requests.hpp"

namespace lockstep::fix {

// The numbers with which a fixed report record starts. `PlainReport` in gateway_link/reports.py has the same fields.
struct [[gnu::packed]] ReportHead {
  uint16_t record_size;
  uint64_t exec_id, order_id, first_order_id, trade_id, log_index, ts_ns;
  int64_t order_qty, cum_qty, leaves_qty, last_qty, canceled_qty, price, last_px, avg_px;
  uint32_t session_id, id_scope;
  uint16_t flags;
  uint8_t exec_type, ord_status, side, ord_type, time_in_force, liquidity, cancel_reason;
};

// One fixed report record. It points into the received bytes.
struct Report : ReportHead {
  std::string_view raw;
  std::string_view cl_ord_id, orig_cl_ord_id, symbol, account, cum_notional, commission, currency, source, tags;

  // Takes the record at the start of `records`. Returns false if it is malformed.
  bool take(std::string_view& records) {
    if (records.size() < sizeof(ReportHead)) return false;
    ReportHead head;
    std::memcpy(&head, records.data(), sizeof head);
    static_cast<ReportHead&>(*this) = head;
    if (record_size < sizeof head || record_size > records.size()) return false;
    raw = records.substr(0, record_size);
    records.remove_prefix(record_size);
    tags = raw.substr(sizeof head);
    for (auto* text :
         {&cl_ord_id, &orig_cl_ord_id, &symbol, &account, &cum_notional, &commission, &currency, &source}) {
      size_t end = tags.find('\0');
      if (end == tags.npos) return false;
      *text = tags.substr(0, end);
      tags.remove_prefix(end + 1);
    }
    return true;
  }

  // OrderID (37): the id under which the order was first accepted.
  uint64_t identity() const { return first_order_id ? first_order_id : order_id; }

  // Whether the variable fields can be written as they are.
  bool is_writable() const {
    bool has_ids = order_id && !cl_ord_id.empty() && ts_ns <= INT64_MAX;
    return has_ids && is_printable(cl_ord_id) && is_printable(orig_cl_ord_id) && is_printable(commission);
  }

  // All that decides a body, apart from the values of its variable fields.
  std::string shape() const {
    constexpr uint64_t kQuarterHourNs = 900'000'000'000;  // In every time zone, TradeDate changes at a multiple.
    uint64_t present = 0;
    for (bool has :
         {price != 0, last_px != 0, last_qty != 0, trade_id != 0, !orig_cl_ord_id.empty(), !commission.empty()})
      present = present << 1 | has;
    const uint64_t numbers[] = {present, trade_id ? ts_ns / kQuarterHourNs : 0};
    std::string text(reinterpret_cast<const char*>(numbers), sizeof numbers);
    text += raw.substr(offsetof(ReportHead, flags), sizeof(ReportHead) - offsetof(ReportHead, flags));
    for (std::string_view one : {symbol, account, currency, source, tags}) (text += one) += '\0';
    return text;
  }
};

// The content of a tail's frame: a count and that many records. Returns false if it is malformed.
inline bool read_reports(std::string_view records, std::vector<Report>& reports) {
  uint16_t count;
  if (records.size() < sizeof count) return false;
  std::memcpy(&count, records.data(), sizeof count);
  records.remove_prefix(sizeof count);
  while (!records.empty())
    if (!reports.emplace_back().take(records)) return false;
  return reports.size() == count;
}

// A UTCTimestamp with 0 to 9 decimals.
inline void add_timestamp(std::string& out, uint64_t ns, size_t decimals) {
  add_time(out, {ns, {}});
  add_number(out, ns % 1'000'000, 6);
  out.resize(out.size() - (decimals ? 9 - std::min<size_t>(decimals, 9) : 10));
}

// Appends the value of a variable field. Returns false for any other tag.
inline bool add_variable(std::string& out, const Field& field, const Report& report, const Units& units,
                         size_t time_decimals) {
  auto add_qty = [&](int64_t qty) { add_decimal(out, qty, units.qty_decimals); };
  auto add_price = [&](int64_t price) {
    auto shown = static_cast<int64_t>(static_cast<uint64_t>(price) - static_cast<uint64_t>(units.price_offset));
    add_decimal(out, price ? shown : 0, units.price_decimals);
  };
  switch (field.tag) {
    case 17:  // The ExecID of a fill is T, the trade's id, and a letter for the side.
      if (!field.value.starts_with('T')) {
        add_number(out, report.exec_id);
        break;
      }
      add_number(out += 'T', report.trade_id);
      out += field.value.back();
      break;
    case 37: add_number(out, report.identity()); break;
    case 527:
    case 880: add_number(out, report.trade_id); break;
    case 11: out += report.cl_ord_id; break;
    case 41: out += report.orig_cl_ord_id; break;
    case 12: out += report.commission; break;
    case 38: add_qty(report.order_qty); break;
    case 151: add_qty(report.leaves_qty); break;
    case 14: add_qty(report.cum_qty); break;
    case 32: add_qty(report.last_qty); break;
    case 44: add_price(report.price); break;
    case 31: add_price(report.last_px); break;
    case 6: add_price(report.avg_px); break;
    case 60: add_timestamp(out, report.ts_ns, time_decimals); break;
    default: return false;
  }
  return true;
}

// Appends the body of a report, from `sample`, the body of another of its shape. Returns false if that is malformed.
inline bool add_body(std::string& out, std::string_view sample, const Report& report, const Units& units,
                     size_t time_decimals) {
  while (!sample.empty()) {
    std::string_view rest = sample;
    uint32_t tag;
    if (!take_number(rest, '=', tag)) return false;
    size_t end = rest.find(kSoh);
    if (end == rest.npos) return false;
    Field field{tag, rest.substr(0, end)};
    out += sample.substr(0, sample.size() - rest.size());
    if (!add_variable(out, field, report, units, time_decimals)) out += field.value;
    out += kSoh;
    sample = rest.substr(end + 1);
  }
  return true;
}

// Wraps encoded fields, MsgType first, in BeginString, BodyLength and CheckSum.
inline std::string framed(std::string_view version, std::string_view content) {
  std::string out;
  out.reserve(version.size() + content.size() + 40);
  out.append("8=").append(version) += kSoh;
  add_number(out += "9=", content.size());
  (out += kSoh) += content;
  char trailer[kTrailerBytes];
  write_trailer(checksum(out), trailer);
  return out.append(trailer, kTrailerBytes);
}

}  // namespace lockstep::fix
