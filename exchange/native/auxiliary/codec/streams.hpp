// Encodes event excerpts (model/batches/excerpt.py) as parts of the messages of the execution and trade streams.
//
// Each function returns false for malformed bytes, or for an event that this codec does not report.
#pragma once

#include "reports.hpp"

namespace lockstep::codec {

// Calls visit(kind, seq, begin, end) for each event, while it gives true.
template <class Visit>
bool each_of_excerpt(std::string_view raw, Visit&& visit) {
  auto* at = reinterpret_cast<const uint8_t*>(raw.data());
  for (size_t left = raw.size(); left;) {
    if (left < 8 + kRecordHead) return false;
    const uint8_t* record = at + 8;
    size_t length = load<uint16_t>(record);
    if (length < kRecordHead || length > left - 8) return false;
    if (!visit(record[2], load<uint64_t>(at), record + kRecordHead, record + length)) return false;
    at = record + length;
    left -= 8 + length;
  }
  return true;
}

// `reports` and `mass_cancel_reports` of a SubscribeExecutionsResponse.
inline bool write_executions(std::string_view raw, ReportWriter& reports) {
  std::vector<MassReport> masses;
  auto write_event = [&](int kind, uint64_t seq, const uint8_t* begin, const uint8_t* end) {
    if (kind == EventKind::MASS_CANCELED_ || kind == EventKind::REPEATED_) {
      MassReport mass;
      if (!reports.mass_report(kind, seq, begin, end, false, mass)) return false;
      if (mass.given) masses.push_back(mass);
    }
    return reports.reports<2>(kind, seq, begin, end);
  };
  if (!each_of_excerpt(raw, write_event)) return false;
  for (const MassReport& mass : masses) reports.write<3>(mass);
  return true;
}

// `trades` of a SubscribeTradesResponse, as rpc/translate/trades.py says them.
inline bool write_trades(std::string_view raw, std::string_view symbol, uint64_t ts_ns, Out& out) {
  return each_of_excerpt(raw, [&](int kind, uint64_t seq, const uint8_t* begin, const uint8_t* end) {
    In in(begin, end);
    Trade e;
    if (kind != EventKind::TRADE_ || !get(in, e) || in.left()) return false;
    out.room(kReportRoom);
    wire::Pen pen(out.at());
    uint8_t* mark = pen.begin_message<2>();
    pen.number<1>(e.trade_id);
    pen.number<2>(seq);
    pen.text<3>(symbol);
    pen.number<4>(e.price);
    pen.number<5>(e.qty);
    pen.number<6>(uint64_t{e.aggressor});
    pen.time<7>(ts_ns);
    if (e.buy.flags & OrderFlag::DARK_BOOK_) pen.number<8>(kDarkBook);
    pen.number<9>(static_cast<uint64_t>(ExecType::trade));
    pen.end_message(mark);
    out.to(pen.at());
    return true;
  });
}

}  // namespace lockstep::codec
