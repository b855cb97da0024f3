// The fixed command records and fixed report records of a gateway link.
//
// exchange/protocols/gateway_link has the gateway's side of each.
#pragma once

#include "codec/answers.hpp"
#include "codec/requests.hpp"
#include "gateway_link/account_scope.hpp"
#include "gateway_link/frames.hpp"

namespace lockstep::loop {

// The numeric fields with which a fixed command record starts, as they are sent.
struct [[gnu::packed]] FixedCommandHead {
  // The commands that have a fixed record. The values are their field numbers in OrderCommand.
  enum Kind : uint8_t { kNewOrder = 2, kCancel = 3, kReplace = 4 };

  uint16_t record_size;
  uint8_t kind;
  uint8_t side;
  uint8_t ord_type;
  uint8_t time_in_force;
  uint8_t stp_mode;
  uint32_t flags;  // In a replace, this holds `price_scaled`.
  uint32_t id_scope;
  uint64_t order_id;
  int64_t order_qty;
  int64_t price;
};

// The text fields of a fixed command record, which follow its head with a zero byte between each two.
struct FixedCommandTexts {
  static constexpr int kSeparators = 5;

  View cl_ord_id;
  View orig_cl_ord_id;
  View symbol;
  View account;
  View source;
  View tags;

  // Returns false unless `bytes` are ASCII and have exactly these fields.
  bool parse(View bytes) {
    if (std::ranges::count(bytes, '\0') != kSeparators) return false;
    if (std::ranges::any_of(bytes, [](char byte) { return byte & 0x80; })) return false;
    auto take_field = [&] {
      View field = bytes.substr(0, bytes.find('\0'));
      bytes.remove_prefix(field.size() + 1);
      return field;
    };
    cl_ord_id = take_field();
    orig_cl_ord_id = take_field();
    symbol = take_field();
    account = take_field();
    source = take_field();
    tags = bytes;
    return true;
  }
};

// Validates one fixed command, and has `reader` write its record for the log.
inline codec::ReadOutcome translate_fixed_command(const FixedCommandHead& head, const FixedCommandTexts& texts,
                                                  const AccountScope& scope, codec::RequestReader& reader) {
  auto put = [&](auto command) { return scope(command) ? reader.put(command) : codec::ReadOutcome::invalid; };
  switch (head.kind) {
    case FixedCommandHead::kNewOrder:
      return put(codec::WireNewOrder{.cl_ord_id = texts.cl_ord_id,
                                     .symbol = texts.symbol,
                                     .side = head.side,
                                     .ord_type = head.ord_type,
                                     .time_in_force = head.time_in_force,
                                     .order_qty = head.order_qty,
                                     .price = head.price,
                                     .account = texts.account,
                                     .stp_mode = head.stp_mode,
                                     .flags = head.flags,
                                     .id_scope = head.id_scope,
                                     .source = texts.source,
                                     .tags = texts.tags});
    case FixedCommandHead::kCancel:
      return put(codec::WireCancelOrder{.cl_ord_id = texts.cl_ord_id,
                                        .orig_cl_ord_id = texts.orig_cl_ord_id,
                                        .order_id = head.order_id,
                                        .id_scope = head.id_scope,
                                        .account = texts.account,
                                        .symbol = texts.symbol,
                                        .side = head.side});
    case FixedCommandHead::kReplace:
      return put(codec::WireReplaceOrder{.cl_ord_id = texts.cl_ord_id,
                                         .orig_cl_ord_id = texts.orig_cl_ord_id,
                                         .order_id = head.order_id,
                                         .order_qty = head.order_qty,
                                         .price = head.price,
                                         .terms = {.price_scaled = head.flags != 0},
                                         .id_scope = head.id_scope,
                                         .account = texts.account,
                                         .symbol = texts.symbol,
                                         .side = head.side});
    default: return codec::ReadOutcome::invalid;
  }
}

// Translates the fixed command records of a frame. Returning false leaves the frame to Python, which explains what is
// wrong.
inline bool read_fixed_commands(View records, uint64_t first_request_no, const AccountScope& scope,
                                codec::RequestReader& reader, codec::Request& request) {
  for (uint64_t request_no = first_request_no; !records.empty(); ++request_no) {
    if (records.size() < sizeof(FixedCommandHead)) return false;
    auto head = load<FixedCommandHead>(records.data());
    if (head.record_size < sizeof head || head.record_size > records.size()) return false;
    FixedCommandTexts texts;
    if (!texts.parse(records.substr(sizeof head, head.record_size - sizeof head))) return false;
    if (translate_fixed_command(head, texts, scope, reader) != codec::ReadOutcome::record) return false;
    request.request_nos.push_back(request_no);
    records.remove_prefix(head.record_size);
    ++request.record_count;
  }
  return true;
}

// Writes the execution reports of one member as a count followed by fixed records. `PlainReport` in
// exchange/protocols/gateway_link/reports.py has the fields of a record.
class FixedReportWriter {
 public:
  static constexpr uint16_t kReportsMax = 4096;  // As REPORTS_MAX in order_codec.py.

  // Appends the count to `out`. An `account_id` other than 0 leaves out the member's other accounts.
  FixedReportWriter(const codec::Names& names, const Batch& batch, uint32_t member_id, uint32_t account_id,
                    std::string& out)
      : names_(names), batch_(batch), member_id_(member_id), account_id_(account_id), out_(out), count_at_(out.size()) {
    append(out_, count_);
  }

  // Appends the reports for one of the member's events. Returns false if a fixed record cannot express them.
  bool add(const Record& record) {
    switch (record.kind) {
      case EventKind::ACCEPTED_: return add_accepted(record);
      case EventKind::REPLACED_: return add_replaced(record);
      case EventKind::CANCELED_: return add_canceled(record);
      case EventKind::TRADE_: return add_trade(record);
      default: return false;
    }
  }

 private:
  // The fields of a report that come from its event, and not from the order's state.
  struct Execution {
    codec::ExecType exec_type;
    View cl_ord_id{};  // If this is empty, the report has the order's own id.
    View orig_cl_ord_id{};
    uint8_t cancel_reason = 0;
    int64_t canceled_qty = 0;
  };

  bool add_accepted(const Record& record) {
    Accepted event;
    if (!batch_.read(record, event)) return false;
    return write(record, event.order, {.exec_type = codec::ExecType::fresh});
  }

  bool add_replaced(const Record& record) {
    Replaced event;
    if (!batch_.read(record, event)) return false;
    return write(record, event.order, {.exec_type = codec::ExecType::replaced, .orig_cl_ord_id = event.orig_cl_ord_id});
  }

  bool add_canceled(const Record& record) {
    Canceled event;
    if (!batch_.read(record, event)) return false;
    // If the cancel request has an id, the report carries that, and the order's id as the original one.
    bool has_request_id = !event.request_cl_ord_id.empty();
    return write(record, event.order,
                 {.exec_type = codec::ExecType::canceled,
                  .cl_ord_id = event.request_cl_ord_id,
                  .orig_cl_ord_id = has_request_id ? event.order.cl_ord_id : View(),
                  .cancel_reason = event.reason,
                  .canceled_qty = event.canceled_qty});
  }

  bool add_trade(const Record& record) {
    Trade trade;
    if (!batch_.read(record, trade)) return false;
    if (!write(record, trade.buy, {.exec_type = codec::ExecType::trade}, trade)) return false;
    return write(record, trade.sell, {.exec_type = codec::ExecType::trade}, trade);
  }

  // Appends one report, unless the order is somebody else's. For a fill, `order` must be a side of `trade` itself.
  bool write(const Record& record, const OrderState& order, const Execution& execution, const Trade& trade = {}) {
    if (order.member_id != member_id_ || (account_id_ && order.account_id != account_id_)) return true;
    if (order.expire_ts_ns || (order.flags & OrderFlag::DARK_BOOK_)) return false;
    if (order.tags.find('\0') != View::npos || count_ == kReportsMax) return false;

    bool is_buyer = &order == &trade.buy;
    Int256 fee{};
    if (!trade.currency.empty()) fee = is_buyer ? trade.buy_fee : trade.sell_fee;
    uint8_t liquidity = 0;
    if (trade.aggressor) {
      bool is_aggressor = is_buyer == (trade.aggressor == Side::BUY_);
      liquidity = is_aggressor ? codec::kTaker : codec::kMaker;
    }

    size_t report_at = out_.size();
    append(out_, /*size*/ uint16_t{0}, record.seq, order.order_id, order.first_order_id, trade.trade_id,
           batch_.log_index(), batch_.ts_ns(), order.order_qty, order.cum_qty, order.leaves_qty, trade.qty,
           execution.canceled_qty, order.price, trade.price, codec::average_price(order), order.session_id,
           order.id_scope, order.flags, execution.exec_type, order.ord_status, order.side, order.ord_type,
           order.time_in_force, liquidity, execution.cancel_reason);

    codec::Digits notional_digits;
    codec::Digits fee_digits;
    View cl_ord_id = execution.cl_ord_id.empty() ? order.cl_ord_id : execution.cl_ord_id;
    View cum_notional = notional_digits.whole(order.cum_notional);
    View commission = fee ? fee_digits.cash(fee) : View();
    View commission_currency = fee ? trade.currency : View();
    for (View text :
         {cl_ord_id, execution.orig_cl_ord_id, names_.symbol(order.instrument_id),
          names_.account_name(order.account_id), cum_notional, commission, commission_currency, order.source}) {
      out_ += text;
      out_ += '\0';
    }
    out_ += order.tags;

    auto report_size = static_cast<uint16_t>(out_.size() - report_at);
    std::memcpy(out_.data() + report_at, &report_size, sizeof report_size);
    ++count_;
    std::memcpy(out_.data() + count_at_, &count_, sizeof count_);
    return true;
  }

  const codec::Names& names_;
  const Batch& batch_;
  uint32_t member_id_;
  uint32_t account_id_;
  std::string& out_;
  size_t count_at_;  // The offset of the count in `out_`.
  uint16_t count_ = 0;
};

}  // namespace lockstep::loop
