// Decodes the messages of an order session into command records for the log.
//
// A command becomes a record, or is invalid, which the caller then explains. If this reader refuses the bytes
// altogether, the generated classes read the whole message.
#pragma once

#include "messages.gen.hpp"
#include "names.hpp"

namespace lockstep::codec {

constexpr size_t kCommandRoom = 1024;  // the largest record of an order command is far below
constexpr size_t kSourceMax = 32, kTagsMax = 200;
constexpr size_t kInvalidMax = 4096;  // with more the message is for the Python codec, which counts first

// The result of reading one command.
enum class ReadOutcome { record, invalid, refused };

// A command that failed validation: its position in the request, and its bytes.
struct InvalidCommand {
  uint32_t position;
  std::string_view bytes;
};

// A decoded OrderSessionRequest, without its command records.
struct Request {
  bool has_logon = false;
  bool cancel_on_disconnect = false;
  std::vector<uint64_t> request_nos;
  uint32_t record_count = 0;
  std::vector<InvalidCommand> invalid_commands;
  std::vector<uint32_t> mass_cancels;
};

// Parses and validates one member's OrderSessionRequest, and writes its command records.
class RequestReader {
 public:
  // On a shard, Python decides whether an unknown symbol belongs to another one.
  bool refers_unknown_symbols = false;
  // Outside a session, Python refuses an order for a scaled instrument that lacks the flag.
  bool refers_unscaled_prices = false;

  RequestReader(const Names& names, uint32_t member_id, uint32_t session_id, Out& body)
      : names_(names),
        accounts_(names.accounts_of(member_id)),
        member_id_(member_id),
        session_id_(session_id),
        body_(body) {}

  // False: read it by other means.
  bool read(std::string_view raw, Request& to) {
    return read(raw, to, [](auto&) { return true; });
  }

  // `admit(command)` may change each command. If it returns false, the command counts as invalid.
  bool read(std::string_view raw, Request& to, auto&& admit) {
    wire::Reader in(raw);
    uint32_t key = 0;
    std::string_view content;
    while (!in.at_end()) {
      if (!in.key(key)) return false;
      if (key == wire::tag(2, wire::kBytes)) {
        if (!in.bytes(content) || !command(content, to, admit)) return false;
      } else if (key == wire::tag(1, wire::kBytes)) {
        if (!in.bytes(content) || !logon(content, to)) return false;
      } else if (!in.skip(key)) {
        return false;
      }
    }
    return true;
  }

  ReadOutcome put(const WireNewOrder& w) {
    bool dark_flag = w.flags & OrderFlag::DARK_BOOK_;
    bool fine = is_id(w.cl_ord_id) && is_Side(w.side) && is_OrdType(w.ord_type) &&
                (!w.time_in_force || is_TimeInForce(w.time_in_force)) && (!w.stp_mode || is_StpMode(w.stp_mode)) &&
                w.order_qty >= 0 && w.price >= 0 && w.flags <= 0xFFFF && w.book >= 0 && w.book <= kDark &&
                !(w.book == kLit && dark_flag) && is_scope(w.id_scope) && is_id(w.source, kSourceMax) &&
                w.tags.size() <= kTagsMax;
    NewOrder r;
    if (!fine || (w.expire_time_given && !expiry(w.expire_time, r.expire_ts_ns))) return ReadOutcome::invalid;
    r.member_id = member_id_;
    r.account_id = accounts_.id(w.account);
    r.instrument_id = instrument_id(w.symbol);
    if (!r.instrument_id && refers_unknown_symbols) return ReadOutcome::invalid;
    if (refers_unscaled_prices && !(w.flags & OrderFlag::PRICE_SCALED_) && names_.is_scaled(r.instrument_id))
      return ReadOutcome::invalid;
    r.side = static_cast<uint8_t>(w.side);
    r.ord_type = static_cast<uint8_t>(w.ord_type);
    r.time_in_force = static_cast<uint8_t>(w.time_in_force ? w.time_in_force : TimeInForce::DAY_);
    r.stp = static_cast<uint8_t>(w.stp_mode);
    r.flags = static_cast<uint16_t>(w.flags | (w.book == kDark ? OrderFlag::DARK_BOOK_ : 0));
    r.order_qty = w.order_qty;
    r.price = w.price;
    r.cl_ord_id = w.cl_ord_id;
    r.id_scope = w.id_scope;
    r.source = w.source;
    r.tags = w.tags;
    if (!w.terms_given) {
      record(CommandKind::NEW_ORDER_, r);
      return ReadOutcome::record;
    }
    OrderTerms terms;
    if (!take(w.terms, terms)) return ReadOutcome::invalid;
    if (terms == OrderTerms{}) {
      record(CommandKind::NEW_ORDER_, r);
    } else {
      record(CommandKind::NEW_ORDER_WITH_TERMS_, NewOrderWithTerms{r, terms});
    }
    return ReadOutcome::record;
  }

  ReadOutcome put(const WireCancelOrder& w) {
    CancelOrder r{member_id_, w.order_id, w.cl_ord_id, w.orig_cl_ord_id};
    if (!names_an_order(w) || !target(w, r)) return ReadOutcome::invalid;
    record(CommandKind::CANCEL_ORDER_, r);
    return ReadOutcome::record;
  }

  ReadOutcome put(const WireReplaceOrder& w) {
    ReplaceOrderWithTerms r{{member_id_, w.order_id, w.order_qty, w.price, w.cl_ord_id, w.orig_cl_ord_id}, {}};
    if (!names_an_order(w) || w.order_qty < 0 || w.price < 0 || !take(w.terms, r.terms) || !target(w, r.replace))
      return ReadOutcome::invalid;
    if (r.terms == ChangedTerms{}) {
      record(CommandKind::REPLACE_ORDER_, r.replace);
    } else {
      record(CommandKind::REPLACE_ORDER_WITH_TERMS_, r);
    }
    return ReadOutcome::record;
  }

  ReadOutcome put(const WireMassCancel& w) {
    if (!is_id(w.cl_ord_id) || (w.side && !is_Side(w.side)) || !is_scope(w.id_scope)) return ReadOutcome::invalid;
    MassCancel r{member_id_, 0, 0, static_cast<uint8_t>(w.side), w.cl_ord_id, w.quotes_only, w.id_scope};
    if (!w.account.empty()) {
      r.account_id = accounts_.id(w.account);
      if (!r.account_id) r.account_id = kUnknownId;
    }
    if (!w.symbol.empty()) {
      r.instrument_id = instrument_id(w.symbol);
      if (!r.instrument_id && refers_unknown_symbols) return ReadOutcome::invalid;
      if (!r.instrument_id) r.instrument_id = kUnknownId;
    }
    record(CommandKind::MASS_CANCEL_, r);
    return ReadOutcome::record;
  }

 private:
  static bool logon(std::string_view raw, Request& to) {
    wire::Reader in(raw);
    uint32_t key = 0;
    uint64_t flag = 0;
    to.has_logon = true;
    while (!in.at_end()) {
      if (!in.key(key)) return false;
      if (key == wire::tag(1, wire::kVarint)) {
        if (!in.varint(flag)) return false;
        to.cancel_on_disconnect = flag != 0;
      } else if (!in.skip(key)) {
        return false;
      }
    }
    return true;
  }

  bool command(std::string_view raw, Request& to, auto&& admit) {
    wire::Reader in(raw);
    uint32_t key = 0, kind = 0;
    uint64_t request_no = 0;
    std::string_view content;
    while (!in.at_end()) {
      if (!in.key(key)) return false;
      if (key == wire::tag(1, wire::kVarint)) {
        if (!in.varint(request_no)) return false;
      } else if ((key & 7) == wire::kBytes && key >> 3 >= 2 && key >> 3 <= 5) {
        if (kind || !in.bytes(content)) return false;  // a second one merges or replaces
        kind = key >> 3;
      } else if (!in.skip(key)) {
        return false;
      }
    }
    auto position = static_cast<uint32_t>(to.request_nos.size());
    ReadOutcome outcome = kind == 2   ? parse<WireNewOrder>(content, admit)
                          : kind == 3 ? parse<WireCancelOrder>(content, admit)
                          : kind == 4 ? parse<WireReplaceOrder>(content, admit)
                          : kind == 5 ? parse<WireMassCancel>(content, admit)
                                      : ReadOutcome::invalid;
    if (outcome == ReadOutcome::refused) return false;
    to.request_nos.push_back(request_no);
    if (outcome == ReadOutcome::invalid) {
      if (to.invalid_commands.size() == kInvalidMax) return false;
      to.invalid_commands.push_back({position, raw});
    } else {
      ++to.record_count;
      if (kind == 5) to.mass_cancels.push_back(position);
    }
    return true;
  }

  template <class Message>
  ReadOutcome parse(std::string_view raw, auto&& admit) {
    Message w;
    if (!codec::read(raw, w)) return ReadOutcome::refused;
    return admit(w) ? put(w) : ReadOutcome::invalid;
  }

  // What a cancel or replace says about its order. False leaves an unknown name to Python.
  bool target(const auto& w, auto& to) {
    to.id_scope = w.id_scope;
    to.side = static_cast<uint8_t>(w.side);
    if (!w.account.empty() && !(to.account_id = accounts_.id(w.account))) return false;
    if (!w.symbol.empty() && !(to.instrument_id = instrument_id(w.symbol))) return false;
    return is_scope(w.id_scope) && (!w.side || is_Side(w.side));
  }
  static bool is_scope(uint32_t scope) { return !scope || scope >> 31; }
  static bool names_an_order(const auto& w) {
    return (w.order_id || !w.orig_cl_ord_id.empty()) && is_id(w.cl_ord_id) && is_id(w.orig_cl_ord_id);
  }
  static bool expiry(const WireTimestamp& w, uint64_t& to) {
    i128 total = static_cast<i128>(w.seconds) * 1'000'000'000 + w.nanos;
    if (w.nanos < 0 || w.nanos >= 1'000'000'000 || total <= 0 || total > INT64_MAX) return false;
    to = static_cast<uint64_t>(total);
    return true;
  }
  // Orders of one message are often of one instrument.
  uint32_t instrument_id(std::string_view symbol) {
    if (symbol != last_symbol_) {
      last_symbol_ = symbol;
      last_instrument_id_ = names_.instrument_id(symbol);
    }
    return last_instrument_id_;
  }

  template <class T>
  void record(int kind, const T& content) {
    body_.room(kCommandRoom);
    put_record(body_, static_cast<uint8_t>(kind), session_id_, content);
  }

  static constexpr int32_t kLit = 1, kDark = 2;
  static constexpr uint32_t kUnknownId = 0xFFFFFFFF;

  const Names& names_;
  const Accounts& accounts_;
  uint32_t member_id_;
  uint32_t session_id_;
  Out& body_;
  std::string_view last_symbol_;
  uint32_t last_instrument_id_ = 0;
};

}  // namespace lockstep::codec
