// Encodes events as the protobuf messages ExecutionReport and MassCancelReport, for one member.
//
// exchange/rpc/translate/reports.py defines what a report says; this writes the same bytes.
// It leaves busts and corrections, which are rare and come only from operators, to that Python codec.
#pragma once

#include "batch_index.hpp"
#include "digits.hpp"
#include "messages.gen.hpp"
#include "names.hpp"
#include "reason_texts.hpp"

namespace lockstep::codec {

constexpr size_t kReportRoom = 4096;  // of a report with everything in it, and of a result's head
constexpr uint64_t kDarkBook = 2;  // BookKind of the API
constexpr uint8_t kMaker = 1, kTaker = 2;

// ExecType of the API (FIX 150).
enum class ExecType : uint8_t {
  fresh = 1,
  trade = 2,
  canceled = 3,
  replaced = 4,
  rejected = 5,
  expired = 6,
  restated = 8,
  triggered = 12,
  cancel_rejected = 13
};

// The fields of an ExecutionReport that come from the event, and not from the order's state.
struct ReportFields {
  ExecType exec_type{};
  std::string_view cl_ord_id, orig_cl_ord_id, text;
  int64_t last_qty = 0, last_px = 0, canceled_qty = 0, trigger_price = 0;
  uint64_t trade_id = 0;
  uint32_t liquidity = 0, reject_reason = 0, cancel_reason = 0;
  bool poss_dup = false;
  const OrderTerms* terms = nullptr;
  const Trade* charged = nullptr;  // a trade with fees
};

// The fields of a MassCancelReport. They are valid only if `given` is set.
struct MassReport {
  bool given = false;
  bool poss_dup = false;
  uint64_t exec_id = 0;
  std::string_view cl_ord_id, symbol, account, text;
  uint32_t side = 0, canceled_count = 0, reject_reason = 0, id_scope = 0;
};

inline uint64_t average_price(const OrderState& o) {
  auto qty = static_cast<uint64_t>(o.cum_qty);
  if (!qty) return 0;
  return o.cum_notional >> 64 == 0 ? static_cast<uint64_t>(o.cum_notional) / qty
                                   : static_cast<uint64_t>(o.cum_notional / qty);
}

// Writes one member's execution reports and mass cancel reports in the protobuf wire format.
class ReportWriter {
 public:
  ReportWriter(const Names& names, ReasonTexts& texts, uint32_t member_id, Out& out, uint32_t reports_max)
      : names_(names), texts_(texts), member_id_(member_id), reports_max_(reports_max), out_(out) {}

  // Reports are bounded by command: beyond the bound the newest of the order that the first is
  // about takes the last place.
  void begin_command() { told_ = omitted_ = 0; }
  uint32_t omitted_count() const { return omitted_; }

  void stand_at(uint64_t log_index, uint64_t ts_ns) {
    log_index_ = log_index;
    now_ns_ = ts_ns;
    wire::Pen pen(stand_.bytes);
    pen.time<26>(ts_ns);
    pen.number<27>(log_index);
    stand_.size = static_cast<size_t>(pen.at() - stand_.bytes);
  }

  // The member's reports of one event, each as field `field` of the message around it.
  // Returns false for malformed bytes, or for an event that this codec does not report.
  template <uint32_t field>
  bool reports(int kind, uint64_t seq, const uint8_t* begin, const uint8_t* end) {
    In in(begin, end);
    seq_ = seq;
    switch (kind) {
      case EventKind::ACCEPTED_: return told_in_line<field, Accepted>(in);
      case EventKind::REJECTED_: return told<field, Rejected>(in);
      case EventKind::TRADE_: return told_in_line<field, Trade>(in);
      case EventKind::CANCELED_: return told_in_line<field, Canceled>(in);
      case EventKind::REPLACED_: return told<field, Replaced>(in);
      case EventKind::EXPIRED_: return told<field, Expired>(in);
      case EventKind::RESTATED_: return told<field, Restated>(in);
      case EventKind::TRIGGERED_: return told<field, Triggered>(in);
      case EventKind::TERMS_CHANGED_: return told<field, TermsChanged>(in);
      case EventKind::CANCEL_REJECTED_: return told<field, CancelRejected>(in);
      case EventKind::REPEATED_: return told<field, Repeated>(in);
      case EventKind::TRADE_BUSTED_:
      case EventKind::TRADE_CORRECTED_: return false;
      default: return true;
    }
  }

  // The acknowledgement of a mass cancel, if this event is it; `refusals_too` where the caller
  // knows that a refusal answers one.
  bool mass_report(int kind, uint64_t seq, const uint8_t* begin, const uint8_t* end, bool refusals_too,
                   MassReport& to) {
    In in(begin, end);
    if (kind == EventKind::MASS_CANCELED_) {
      MassCanceled e;
      if (!read(in, e)) return false;
      if (e.member_id != member_id_) return true;
      to = {true,
            false,
            seq,
            e.cl_ord_id,
            names_.symbol(e.instrument_id),
            names_.account_name(e.account_id),
            {},
            e.side,
            e.canceled_count,
            0,
            e.id_scope};
    } else if (kind == EventKind::CANCEL_REJECTED_ && refusals_too) {
      CancelRejected e;
      if (!read(in, e)) return false;
      if (e.member_id == member_id_) refused(seq, e.cl_ord_id, e.reason, false, e.id_scope, to);
    } else if (kind == EventKind::REPEATED_) {
      Repeated e;
      if (!read(in, e)) return false;
      if (e.order.member_id != member_id_) return true;
      if (e.outcome == EventKind::MASS_CANCELED_) {
        to = {true, true, seq, e.cl_ord_id, {}, {}, {}, 0, 0, 0, e.order.id_scope};
      } else if (e.outcome == EventKind::CANCEL_REJECTED_ && refusals_too) {
        refused(seq, e.cl_ord_id, e.reason, true, e.order.id_scope, to);
      }
    }
    return true;
  }

  template <uint32_t field>
  void write(const MassReport& r) {
    wire::Pen pen = begin();
    uint8_t* mark = pen.begin_message<field>();
    pen.number<1>(r.exec_id);
    pen.text<2>(r.cl_ord_id);
    pen.text<3>(r.symbol);
    pen.text<4>(r.account);
    pen.number<5>(uint64_t{r.side});
    pen.number<6>(uint64_t{r.canceled_count});
    pen.time<7>(now_ns_);
    pen.number<8>(log_index_);
    pen.number<9>(uint64_t{r.poss_dup});
    pen.number<10>(uint64_t{r.reject_reason});
    pen.text<11>(r.text);
    pen.number<12>(uint64_t{r.id_scope});
    pen.end_message(mark);
    end(pen);
  }

 private:
  wire::Pen begin() {
    out_.room(kReportRoom);
    return wire::Pen(out_.at());
  }
  void end(const wire::Pen& pen) { out_.skip(static_cast<size_t>(pen.at() - out_.at())); }

  // Whether the next report is told; makes room for it in the last place where it must.
  bool has_place(uint64_t order_id) {
    if (told_ == 0) first_order_id_ = order_id;
    if (told_ < reports_max_) {
      last_at_ = out_.size();
      ++told_;
      return true;
    }
    ++omitted_;
    if (order_id != first_order_id_) return false;
    out_.to(out_.data() + last_at_);
    return true;
  }

  template <class T>
  static bool read(In& in, T& event) {
    return get(in, event) && in.left() == 0;
  }
  void refused(uint64_t seq, std::string_view id, uint32_t reason, bool again, uint32_t id_scope, MassReport& to) {
    to = {true, again, seq, id, {}, {}, texts_.of(reason), 0, 0, reason, id_scope};
  }

  template <uint32_t field, class T>
  bool told(In& in) {
    T event;
    if (!read(in, event)) return false;
    tell<field>(event);
    return true;
  }
  // The frequent ones: in one function, the fields that such an event never has cost nothing.
  template <uint32_t field, class T>
  [[gnu::flatten, gnu::noinline]] bool told_in_line(In& in) {
    return told<field, T>(in);
  }

  template <uint32_t field>
  void tell(const Accepted& e) {
    if (e.order.member_id != member_id_) return;
    write<field>(of(ExecType::fresh, e.order), e.order);
  }
  template <uint32_t field>
  void tell(const Rejected& e) {
    if (e.order.member_id != member_id_) return;
    ReportFields f = of(ExecType::rejected, e.order);
    f.reject_reason = e.reason;
    f.text = texts_.of({e.reason, e.detail, seq_, e.order.instrument_id, e.order.price}, names_);
    write<field>(f, e.order);
  }
  template <uint32_t field>
  void tell(const Trade& e) {
    for (const OrderState* order : {&e.buy, &e.sell}) {
      if (order->member_id != member_id_) continue;
      ReportFields f = of(ExecType::trade, *order);
      f.last_qty = e.qty;
      f.last_px = e.price;
      f.trade_id = e.trade_id;
      if (!e.currency.empty()) f.charged = &e;
      int own = order == &e.buy ? Side::BUY_ : Side::SELL_;
      if (e.aggressor) f.liquidity = e.aggressor == own ? kTaker : kMaker;
      write<field>(f, *order);
    }
  }
  template <uint32_t field>
  void tell(const Canceled& e) {
    if (e.order.member_id != member_id_) return;
    ReportFields f = of(ExecType::canceled, e.order);
    f.cancel_reason = e.reason;
    f.canceled_qty = e.canceled_qty;
    if (!e.request_cl_ord_id.empty()) {
      f.orig_cl_ord_id = f.cl_ord_id;
      f.cl_ord_id = e.request_cl_ord_id;
    }
    write<field>(f, e.order);
  }
  template <uint32_t field>
  void tell(const Replaced& e) {
    if (e.order.member_id != member_id_) return;
    ReportFields f = of(ExecType::replaced, e.order);
    f.orig_cl_ord_id = e.orig_cl_ord_id;
    write<field>(f, e.order);
  }
  template <uint32_t field>
  void tell(const Expired& e) {
    if (e.order.member_id != member_id_) return;
    ReportFields f = of(ExecType::expired, e.order);
    f.cancel_reason = e.reason;
    f.canceled_qty = e.expired_qty;
    write<field>(f, e.order);
  }
  template <uint32_t field>
  void tell(const Restated& e) {
    if (e.order.member_id != member_id_) return;
    ReportFields f = of(ExecType::restated, e.order);
    f.cancel_reason = e.reason;
    write<field>(f, e.order);
  }
  template <uint32_t field>
  void tell(const Triggered& e) {
    if (e.order.member_id != member_id_) return;
    ReportFields f = of(ExecType::triggered, e.order);
    f.trigger_price = e.trigger_price;
    write<field>(f, e.order);
  }
  template <uint32_t field>
  void tell(const TermsChanged& e) {
    if (e.order.member_id != member_id_) return;
    ReportFields f = of(ExecType::restated, e.order);
    f.terms = &e.terms;
    write<field>(f, e.order);
  }
  template <uint32_t field>
  void tell(const CancelRejected& e) {
    if (e.member_id != member_id_ || !has_place(e.order_id)) return;
    wire::Pen pen = begin();
    uint8_t* mark = pen.begin_message<field>();
    pen.number<1>(seq_);
    pen.number<2>(e.order_id);
    pen.text<3>(e.cl_ord_id);
    pen.text<4>(e.orig_cl_ord_id);
    pen.number<5>(static_cast<uint64_t>(ExecType::cancel_rejected));
    pen.number<6>(uint64_t{e.ord_status});
    pen.text<7>(names_.symbol(e.instrument_id));
    pen.text<8>(names_.account_name(e.account_id));
    pen.number<22>(uint64_t{e.reason});
    pen.text<23>(texts_.of({e.reason, e.detail, seq_, e.instrument_id, /*price=*/0}, names_));
    pen.again(stand_);
    pen.number<30>(uint64_t{e.is_replace != 0});
    pen.number<41>(uint64_t{e.id_scope});
    pen.end_message(mark);
    end(pen);
  }
  template <uint32_t field>
  void tell(const Repeated& e) {
    if (e.order.member_id != member_id_) return;
    ReportFields f;
    switch (e.outcome) {
      case EventKind::ACCEPTED_: f = of(ExecType::fresh, e.order); break;
      case EventKind::REJECTED_: f = of(ExecType::rejected, e.order); break;
      case EventKind::CANCELED_: f = of(ExecType::canceled, e.order); break;
      case EventKind::REPLACED_: f = of(ExecType::replaced, e.order); break;
      case EventKind::EXPIRED_: f = of(ExecType::expired, e.order); break;
      case EventKind::CANCEL_REJECTED_: f = of(ExecType::cancel_rejected, e.order); break;
      default: return;
    }
    f.cl_ord_id = e.cl_ord_id;
    f.orig_cl_ord_id = e.orig_cl_ord_id;
    f.poss_dup = true;
    if (f.exec_type == ExecType::rejected || f.exec_type == ExecType::cancel_rejected) {
      f.reject_reason = e.reason;
      f.text = texts_.of(e.reason);
    } else {
      f.cancel_reason = e.reason;
    }
    write<field>(f, e.order);
  }

  static ReportFields of(ExecType exec_type, const OrderState& order) {
    ReportFields f;
    f.exec_type = exec_type;
    f.cl_ord_id = order.cl_ord_id;
    return f;
  }

  template <uint32_t field>
  void write(const ReportFields& f, const OrderState& o) {
    if (!has_place(o.order_id)) return;
    wire::Pen pen = begin();
    uint8_t* mark = pen.begin_message<field>();
    pen.number<1>(seq_);
    pen.number<2>(o.order_id);
    pen.text<3>(f.cl_ord_id);
    pen.text<4>(f.orig_cl_ord_id);
    pen.number<5>(static_cast<uint64_t>(f.exec_type));
    pen.number<6>(uint64_t{o.ord_status});
    pen.again(whose(o));
    pen.number<9>(uint64_t{o.side});
    pen.number<10>(uint64_t{o.ord_type});
    pen.number<11>(uint64_t{o.time_in_force});
    pen.number<12>(o.order_qty);
    pen.number<13>(o.cum_qty);
    pen.number<14>(o.leaves_qty);
    pen.number<15>(f.last_qty);
    pen.number<16>(f.last_px);
    pen.number<17>(o.price);
    pen.text<18>(Digits().whole(o.cum_notional));
    pen.number<19>(average_price(o));
    pen.number<20>(f.trade_id);
    pen.number<21>(uint64_t{f.liquidity});
    pen.number<22>(uint64_t{f.reject_reason});
    pen.text<23>(f.text);
    pen.number<24>(uint64_t{f.cancel_reason});
    pen.number<25>(uint64_t{f.poss_dup});
    pen.again(stand_);
    pen.number<28>(uint64_t{o.flags});
    if (o.expire_ts_ns) pen.time<29>(o.expire_ts_ns);
    pen.number<31>(f.canceled_qty);
    pen.number<32>(uint64_t{o.session_id});
    if (f.terms) terms(pen, *f.terms);
    pen.number<34>(f.trigger_price);
    if (o.flags & OrderFlag::DARK_BOOK_) pen.number<37>(kDarkBook);
    if (f.charged) commission(pen, *f.charged, o);
    if (o.has_inner()) {
      pen.number<40>(o.first_order_id);
      pen.number<41>(uint64_t{o.id_scope});
      pen.text<42>(o.source);
      pen.text<43>(o.tags);
    }
    pen.end_message(mark);
    end(pen);
  }

  static void commission(wire::Pen& pen, const Trade& e, const OrderState& o) {
    const Int256& fee = &o == &e.buy ? e.buy_fee : e.sell_fee;
    if (!fee) return;
    pen.text<38>(Digits().cash(fee));
    pen.text<39>(e.currency);
  }

  static void terms(wire::Pen& pen, const OrderTerms& t) {
    uint8_t* mark = pen.begin_message<33>();
    each_term(t, [&]<uint32_t field, class T>(const T& value) {
      if constexpr (std::is_same_v<T, std::string_view>) {
        pen.text<field>(value);
      } else if constexpr (std::is_same_v<T, u128>) {
        if (value) pen.text<field>(Digits().cash(value));
      } else {
        pen.number<field>(static_cast<uint64_t>(value));
      }
    });
    pen.end_message(mark);
  }

  // Symbol and account: reports of one answer are often of the same.
  const wire::Fields& whose(const OrderState& o) {
    if (o.instrument_id != instrument_id_ || o.account_id != account_id_) [[unlikely]] {
      instrument_id_ = o.instrument_id;
      account_id_ = o.account_id;
      wire::Pen pen(whose_.bytes);
      pen.text<7>(names_.symbol(o.instrument_id));
      pen.text<8>(names_.account_name(o.account_id));
      whose_.size = static_cast<size_t>(pen.at() - whose_.bytes);
    }
    return whose_;
  }

  const Names& names_;
  ReasonTexts& texts_;
  uint32_t member_id_;
  uint32_t reports_max_, told_ = 0, omitted_ = 0;
  uint64_t first_order_id_ = 0;
  size_t last_at_ = 0;
  Out& out_;
  uint64_t log_index_ = 0;
  uint64_t now_ns_ = 0;
  wire::Fields stand_;  // time and index of the entry
  uint64_t seq_ = 0;
  uint32_t instrument_id_ = 0, account_id_ = 0;
  wire::Fields whose_;
};

}  // namespace lockstep::codec
