// Frames and fixed records of the gateway link. exchange/protocols/gateway_link has the gateway's side of each.
#pragma once

#include "basics.hpp"
#include "codec/answers.hpp"
#include "codec/requests.hpp"

namespace lockstep::loop {

struct FrameHead {
  enum Kind : uint32_t { kChannel, kMessage, kRecords, kReports };
  uint32_t size, kind;
  uint64_t lane, number;
};

inline void put_frame(std::string& to, FrameHead::Kind kind, uint64_t lane, uint64_t number, View content) {
  append(to, FrameHead{static_cast<uint32_t>(content.size()), kind, lane, number});
  to += content;
}

// Translates command records. False leaves them to Python, which explains what is wrong.
// A caller that is confined to an `own_account` may only enter orders here.
inline bool read_commands(View records, uint64_t first_no, View own_account, codec::RequestReader& reader,
                          codec::Request& to) {
  enum : uint8_t { kOrder = 2, kCancel, kReplace };
  struct [[gnu::packed]] {
    uint16_t size;
    uint8_t kind, side, ord_type, time_in_force, stp_mode;
    uint32_t flags, id_scope;
    uint64_t order_id;
    int64_t order_qty, price;
  } head;
  for (; !records.empty(); records.remove_prefix(head.size), ++to.record_count) {
    if (records.size() < sizeof head) return false;
    std::memcpy(&head, records.data(), sizeof head);
    if (head.size < sizeof head || head.size > records.size()) return false;
    View rest = records.substr(sizeof head, head.size - sizeof head), texts[6];
    if (std::ranges::count(rest, '\0') != std::ssize(texts) - 1 ||
        std::ranges::any_of(rest, [](char one) { return one & 0x80; }))
      return false;
    for (View& text : texts) {
      text = rest.substr(0, rest.find('\0'));
      rest.remove_prefix(std::min(text.size() + 1, rest.size()));
    }
    auto [id, former, symbol, account, source, tags] = texts;
    if (!own_account.empty()) {
      if (head.kind != kOrder || head.id_scope || !source.empty() || !(account.empty() || account == own_account))
        return false;
      account = own_account;
    }
    auto taken = codec::Taken::odd;
    if (head.kind == kOrder)
      taken = reader.put(codec::WireNewOrder{.cl_ord_id = id,
                                             .symbol = symbol,
                                             .side = head.side,
                                             .ord_type = head.ord_type,
                                             .time_in_force = head.time_in_force,
                                             .order_qty = head.order_qty,
                                             .price = head.price,
                                             .account = account,
                                             .stp_mode = head.stp_mode,
                                             .flags = head.flags,
                                             .id_scope = head.id_scope,
                                             .source = source,
                                             .tags = tags});
    if (head.kind == kCancel)
      taken = reader.put(codec::WireCancelOrder{.cl_ord_id = id,
                                                .orig_cl_ord_id = former,
                                                .order_id = head.order_id,
                                                .id_scope = head.id_scope,
                                                .account = account,
                                                .symbol = symbol,
                                                .side = head.side});
    if (head.kind == kReplace)
      taken = reader.put(codec::WireReplaceOrder{.cl_ord_id = id,
                                                 .orig_cl_ord_id = former,
                                                 .order_id = head.order_id,
                                                 .order_qty = head.order_qty,
                                                 .price = head.price,
                                                 .terms = {.price_scaled = head.flags != 0},
                                                 .id_scope = head.id_scope,
                                                 .account = account,
                                                 .symbol = symbol,
                                                 .side = head.side});
    if (taken != codec::Taken::record) return false;
    to.request_nos.push_back(first_no++);
  }
  return true;
}

// Appends a count and that many report records, for one member or one of its accounts.
class PlainReports {
 public:
  static constexpr uint16_t kMost = 4096;  // REPORTS_MAX of order_codec.py

  PlainReports(const codec::Names& names, const Batch& batch, uint32_t member_id, uint32_t account_id, std::string& out)
      : names_(names), batch_(batch), member_id_(member_id), account_id_(account_id), out_(out), count_at_(out.size()) {
    append(out_, count_);
  }

  // Takes an event of the member. False if its report has no fixed record.
  bool add(const Record& r) {
    using enum codec::ExecType;
    if (Accepted e; r.kind == EventKind::ACCEPTED_) return batch_.read(r, e) && put(r, e.order, {fresh});
    if (Replaced e; r.kind == EventKind::REPLACED_)
      return batch_.read(r, e) && put(r, e.order, {replaced, {}, e.orig_cl_ord_id});
    if (Canceled e; r.kind == EventKind::CANCELED_) {
      if (!batch_.read(r, e)) return false;
      View former = e.request_cl_ord_id.empty() ? View() : e.order.cl_ord_id;
      return put(r, e.order, {canceled, e.request_cl_ord_id, former, e.reason, e.canceled_qty});
    }
    Trade e;
    return r.kind == EventKind::TRADE_ && batch_.read(r, e) && put(r, e.buy, {trade}, e) && put(r, e.sell, {trade}, e);
  }

 private:
  struct Change {
    codec::ExecType exec_type;
    View id{}, former_id{};
    uint8_t cancel_reason = 0;
    int64_t canceled_qty = 0;
  };

  bool put(const Record& r, const OrderState& o, const Change& change, const Trade& fill = {}) {
    if (o.member_id != member_id_ || (account_id_ && o.account_id != account_id_)) return true;
    if (o.expire_ts_ns || o.flags & OrderFlag::DARK_BOOK_ || o.tags.find('\0') != View::npos || count_ == kMost)
      return false;
    bool buys = &o == &fill.buy;
    Int256 fee = fill.currency.empty() ? Int256{} : buys ? fill.buy_fee : fill.sell_fee;
    uint8_t liquidity = !fill.aggressor ? 0 : buys == (fill.aggressor == Side::BUY_) ? codec::kTaker : codec::kMaker;
    size_t start = out_.size();
    append(out_, uint16_t{}, r.seq, o.order_id, o.first_order_id, fill.trade_id, batch_.log_index(), batch_.ts_ns(),
           o.order_qty, o.cum_qty, o.leaves_qty, fill.qty, change.canceled_qty, o.price, fill.price,
           codec::average_price(o), o.session_id, o.id_scope, o.flags, change.exec_type, o.ord_status, o.side,
           o.ord_type, o.time_in_force, liquidity, change.cancel_reason);
    codec::Digits notional, cash;
    for (View text : {change.id.empty() ? o.cl_ord_id : change.id, change.former_id, names_.symbol(o.instrument_id),
                      names_.account_name(o.account_id), notional.whole(o.cum_notional), fee ? cash.cash(fee) : View(),
                      fee ? fill.currency : View(), o.source})
      out_.append(text).push_back('\0');
    out_ += o.tags;
    auto size = static_cast<uint16_t>(out_.size() - start);
    std::memcpy(out_.data() + start, &size, sizeof size);
    std::memcpy(out_.data() + count_at_, &++count_, sizeof count_);
    return true;
  }

  const codec::Names& names_;
  const Batch& batch_;
  uint32_t member_id_, account_id_;
  std::string& out_;
  size_t count_at_;
  uint16_t count_ = 0;
};

}  // namespace lockstep::loop
