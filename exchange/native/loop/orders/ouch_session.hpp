// The frequent OUCH 4.2 messages of one login: Enter, Cancel and Replace, and their reports. No I/O.
//
// exchange/node_api/ouch is the specification. It gets the session back for anything else.
#pragma once

#include <memory>
#include <set>
#include <unordered_set>
#include <vector>

#include "batch_offsets.hpp"
#include "byte_strings.hpp"
#include "codec/ouch.hpp"
#include "engine_port.hpp"
#include "orders/ouch_names.hpp"

namespace lockstep::loop {

// Lookup tables from exchange/node_api/ouch/reports.py, with one byte for each reason or kind of event.
struct OuchTables {
  std::string cancel_codes;  // OUCH's code for each cancel reason.
  std::string reject_codes;  // OUCH's code for each reject reason, or 0 if the client gets no answer.
  std::string reported_kinds;  // Flags the events that can produce a packet.
  std::string recalling_kinds;  // Flags the events that make names stale or concern every login.
};

// The protocol state of one logged-in OUCH connection. It translates requests into command records, and events into
// packets. Python may use it only while it is not lent to the loop.
struct OuchSession {
  // The display flags and time in force of an order that may rest.
  using Shape = std::pair<int, int>;

  // The outcome of reading one packet, or all of the input.
  enum class ReadStatus {
    kConsumed,
    kWaitsForNextEntry,  // This entry is full, or the request depends on an earlier one in it.
    kHeldBack,  // The request is an order or a Replace, and only cancels may pass.
    kNeedsPython,
  };

  uint32_t id = 0;
  uint32_t member_id = 0;
  std::string prefix;  // A client order id is this prefix followed by the OUCH token.
  bool is_strict = false;  // The setting `ouch.strict`.
  std::shared_ptr<const OuchNames> names = std::make_shared<OuchNames>();
  std::set<Shape> shapes;  // Those of the connection's orders, as `OuchRequestDecoder.shapes`.
  uint64_t cancel_count = 0;  // Numbers the request ids of cancels.

  // The padded tokens that were replaced, or offered as replacements, during a loan. They go to `ReplacedTokens` in
  // tokens.py. Once there are too many to track, every token counts as doubtful.
  std::unordered_set<std::string> doubtful_tokens;
  bool are_all_tokens_doubtful = false;

  // Set if Python would look up the order of each Replace, and would not log one whose order is gone. That leaves the
  // new token unused.
  bool checks_replaces = false;

  std::string input;

  // Moves requests from `input` to `records`, and adds them to `count` until that reaches `count_max`. The engine
  // must have applied all requests of earlier calls.
  ReadStatus read(EnginePort& engine, size_t count_max, std::string& records, uint32_t& count,
                  bool holds_orders_back = false) {
    entered_or_canceled_tokens_.clear();
    replace_tokens_.clear();
    View rest = input;
    ReadStatus status = ReadStatus::kConsumed;
    while (rest.size() >= kLengthBytes) {
      size_t packet_size = kLengthBytes + __builtin_bswap16(load<uint16_t>(rest.data()));
      size_t records_size_before = records.size();
      if (packet_size > kPacketBytesMax)
        status = ReadStatus::kNeedsPython;
      else if (packet_size > rest.size())
        break;
      else if (holds_orders_back && is_order_or_replace(rest.substr(0, packet_size)))
        status = ReadStatus::kHeldBack;
      else if (count >= count_max)
        status = ReadStatus::kWaitsForNextEntry;
      else
        status = translate(engine, rest.substr(0, packet_size), records);
      if (status != ReadStatus::kConsumed) break;
      rest.remove_prefix(packet_size);
      // A heartbeat or an ignored Replace is consumed without a record.
      if (records.size() > records_size_before) ++count;
    }
    input.erase(0, input.size() - rest.size());
    return status;
  }

  // Appends the packets for the event at `event_at` to `out`, and adds them to `count`. `content` is the event without
  // its head. Returns false if Python has to report the event.
  bool report(const OuchTables& tables, View batch, size_t event_at, View content, std::string& out, uint32_t& count) {
    auto template_of = [&](View key) {
      In in(as_uint8(key), as_uint8(key) + key.size());
      OrderState order;
      return get(in, order) ? names->accepted_of(order, is_strict) : std::string();
    };
    auto emit = [&](View packet) {
      out += packet;
      ++count;
    };
    bool is_deferred = false;
    auto defer = [&](size_t) { is_deferred = true; };
    ouch::Reporter<decltype(template_of), decltype(emit), decltype(defer)> reporter{
        member_id, prefix, tables.cancel_codes, template_of, emit, defer};
    reporter.write(batch, event_at, content);
    if (!is_deferred) return true;
    if (report_deferred(tables, reporter, batch, event_at, content, out)) return true;
    return is_of_other_member(batch[event_at + kEventKindAt], content);
  }

 private:
  // A SoupBinTCP packet has a big-endian length, a packet type, and then the OUCH message.
  static constexpr size_t kLengthBytes = 2;
  static constexpr size_t kPacketBytesMax = 52;
  static constexpr char kUnsequencedData = 'U';
  static constexpr char kSequencedData = 'S';
  static constexpr View kClientHeartbeat = "R";

  // The types of OUCH messages.
  static constexpr char kEnterOrder = 'O';
  static constexpr char kCancelOrder = 'X';
  static constexpr char kReplaceOrder = 'U';
  static constexpr char kReplaced = 'U';
  static constexpr char kRejected = 'J';
  static constexpr char kCancelReject = 'I';

  // Offsets and sizes of the inbound messages. Each starts with its type and a token.
  static constexpr size_t kTokenAt = 1;
  static constexpr size_t kCancelSharesAt = 15;
  static constexpr size_t kCancelBytes = 19;
  static constexpr size_t kReplaceNewTokenAt = 15;
  static constexpr size_t kReplaceSharesAt = 29;
  static constexpr size_t kReplacePriceAt = 33;
  static constexpr size_t kReplaceTimeInForceAt = 37;
  static constexpr size_t kReplaceDisplayAt = 41;
  static constexpr size_t kReplaceMinQtyAt = 43;
  static constexpr size_t kReplaceBytes = 47;

  static constexpr int kDisplayFlags = OrderFlag::HIDDEN_ | OrderFlag::POST_ONLY_;
  static constexpr char kCancelIdPrefix[] = "ouch-";
  static constexpr size_t kDoubtfulTokensMax = 100'000;

  // --- Tokens ---

  static View padded_token_at(View message, size_t offset) { return message.substr(offset, ouch::kToken); }

  // Returns a token without its padding, or an empty view if it is malformed.
  static View token_at(View message, size_t offset) {
    View padded = padded_token_at(message, offset);
    if (!is_printable(padded.data(), padded.size())) return {};
    return padded.substr(0, padded.find_last_not_of(' ') + 1);
  }

  static bool contains(const std::vector<View>& tokens, View token) { return std::ranges::count(tokens, token) > 0; }

  std::string cl_ord_id_of(View token) const { return std::string(prefix).append(token); }

  // Returns the padded token in a client order id. It is empty unless the id is this member's, and consists of only
  // the login's prefix and a token.
  std::string padded_token_of(uint32_t owner_id, View cl_ord_id) const {
    if (owner_id != member_id || !cl_ord_id.starts_with(prefix)) return {};
    if (cl_ord_id.size() > prefix.size() + ouch::kToken) return {};
    std::string token(cl_ord_id.substr(prefix.size()));
    token.resize(ouch::kToken, ' ');
    return token;
  }

  void mark_doubtful(View padded_token) {
    are_all_tokens_doubtful |= doubtful_tokens.size() >= kDoubtfulTokensMax;
    if (!are_all_tokens_doubtful) doubtful_tokens.emplace(padded_token);
  }

  // --- Requests ---

  void append_command(std::string& records, uint8_t kind, const auto& command) const {
    uint8_t buffer[256];
    Out record(buffer, sizeof buffer);
    put_record(record, kind, id, command);
    records.append(reinterpret_cast<char*>(buffer), record.size());
  }

  static bool is_order_or_replace(View packet) {
    if (packet.size() <= ouch::kPacketHead || packet[kLengthBytes] != kUnsequencedData) return false;
    return packet[ouch::kPacketHead] == kEnterOrder || packet[ouch::kPacketHead] == kReplaceOrder;
  }

  ReadStatus translate(EnginePort& engine, View packet, std::string& records) {
    if (packet.substr(kLengthBytes) == kClientHeartbeat) return ReadStatus::kConsumed;
    // A Cancel is the shortest of the three requests.
    if (packet.size() < ouch::kPacketHead + kCancelBytes || packet[kLengthBytes] != kUnsequencedData)
      return ReadStatus::kNeedsPython;
    View message = packet.substr(ouch::kPacketHead);
    View token = token_at(message, kTokenAt);
    if (token.empty()) return ReadStatus::kNeedsPython;
    if (message[0] == kEnterOrder) return translate_enter(packet, token, records);

    // A Cancel that leaves some shares is a reduction, which Python handles.
    bool is_cancel =
        message[0] == kCancelOrder && message.size() == kCancelBytes && ouch::big(message, kCancelSharesAt) == 0;
    bool is_replace = message[0] == kReplaceOrder && message.size() == kReplaceBytes;
    if (!is_cancel && !is_replace) return ReadStatus::kNeedsPython;

    // The engine has not seen this entry yet, so a request waits if an earlier one in it could change the lookup.
    if (contains(replace_tokens_, token)) return ReadStatus::kWaitsForNextEntry;
    bool needs_order_state = is_replace && (is_strict || checks_replaces);
    if (needs_order_state && contains(entered_or_canceled_tokens_, token)) return ReadStatus::kWaitsForNextEntry;

    std::string orig_cl_ord_id = cl_ord_id_of(token);
    EnginePort::Named order = engine.order_named(member_id, orig_cl_ord_id);
    // The engine would accept an order's earlier id, while OUCH ignores a token that was replaced.
    if (!order.cl_ord_id.empty() && order.cl_ord_id != orig_cl_ord_id) return ReadStatus::kNeedsPython;
    if (is_replace) return translate_replace(message, token, orig_cl_ord_id, order, records);
    return translate_cancel(token, orig_cl_ord_id, records);
  }

  ReadStatus translate_enter(View packet, View token, std::string& records) {
    entered_or_canceled_tokens_.push_back(token);
    auto template_of = [&](View message) {
      std::string record;
      if (std::optional<NewOrder> order = names->order_of(message, member_id, is_strict)) {
        note_shape(*order);
        append_command(record, CommandKind::NEW_ORDER_, *order);
      }
      return record;
    };
    size_t consumed_size = ouch::read_order(packet, prefix, template_of, records);
    return consumed_size ? ReadStatus::kConsumed : ReadStatus::kNeedsPython;
  }

  // Once a strict session's orders differ in shape, Python looks up the order of each Replace.
  void note_shape(const NewOrder& order) {
    if (order.time_in_force == TimeInForce::IOC_) return;
    shapes.insert({order.flags & kDisplayFlags, order.time_in_force});
    checks_replaces |= is_strict && shapes.size() > 1;
  }

  ReadStatus translate_cancel(View token, View orig_cl_ord_id, std::string& records) {
    entered_or_canceled_tokens_.push_back(token);
    ++cancel_count;
    std::string request_id = kCancelIdPrefix + std::to_string(id) + "-" + std::to_string(cancel_count);
    CancelOrder command{
        .member_id = member_id, .order_id = 0, .cl_ord_id = request_id, .orig_cl_ord_id = orig_cl_ord_id};
    append_command(records, CommandKind::CANCEL_ORDER_, command);
    return ReadStatus::kConsumed;
  }

  ReadStatus translate_replace(View message, View token, View orig_cl_ord_id, const EnginePort::Named& order,
                               std::string& records) {
    View new_token = token_at(message, kReplaceNewTokenAt);
    uint32_t shares = ouch::big(message, kReplaceSharesAt);
    uint32_t price = ouch::big(message, kReplacePriceAt);
    if (new_token.empty() || !shares || !price || price == ouch::kMarketPrice) return ReadStatus::kNeedsPython;

    // Where Python would look the order up, it ignores a Replace whose order is gone.
    if (!order.is_open &&
        (checks_replaces || doubtful_tokens.contains(std::string(padded_token_at(message, kTokenAt))))) {
      bool may_open_in_this_entry = contains(entered_or_canceled_tokens_, token);
      return may_open_in_this_entry ? ReadStatus::kWaitsForNextEntry : ReadStatus::kConsumed;
    }
    if (is_strict && !keeps_terms(message, order)) return ReadStatus::kNeedsPython;

    std::string cl_ord_id = cl_ord_id_of(new_token);
    ReplaceOrder command{.member_id = member_id,
                         .order_id = 0,
                         .order_qty = shares,
                         .price = price * ouch::kPriceUnit,
                         .cl_ord_id = cl_ord_id,
                         .orig_cl_ord_id = orig_cl_ord_id};
    append_command(records, CommandKind::REPLACE_ORDER_, command);
    replace_tokens_.insert(replace_tokens_.end(), {token, new_token});
    mark_doubtful(padded_token_at(message, kTokenAt));
    mark_doubtful(padded_token_at(message, kReplaceNewTokenAt));
    return ReadStatus::kConsumed;
  }

  // Whether a Replace changes nothing but the shares and the price.
  static bool keeps_terms(View message, const EnginePort::Named& order) {
    std::optional<int> display_flags = OuchNames::display_flags_of(message[kReplaceDisplayAt]);
    if (!display_flags) return false;
    bool lasts_for_the_day = ouch::big(message, kReplaceTimeInForceAt) >= ouch::kMarketHours;
    if (!lasts_for_the_day || ouch::big(message, kReplaceMinQtyAt) != 0) return false;
    if (order.cl_ord_id.empty()) return true;  // There is no order to compare with.
    return order.ord_type == OrdType::LIMIT_ && order.time_in_force == TimeInForce::DAY_ &&
           (order.flags & kDisplayFlags) == *display_flags;
  }

  // --- Reports ---

  // Any member may put this login's prefix into its own ids, and that must not end the login's loan.
  bool is_of_other_member(int kind, View content) const {
    In in(as_uint8(content), as_uint8(content) + content.size());
    auto has_other_owner = [&](auto event) { return get(in, event) && event.order.member_id != member_id; };
    switch (kind) {
      case EventKind::ACCEPTED_: return has_other_owner(Accepted{});
      case EventKind::REJECTED_: return has_other_owner(Rejected{});
      case EventKind::CANCELED_: return has_other_owner(Canceled{});
      case EventKind::REPLACED_: return has_other_owner(Replaced{});
      case EventKind::EXPIRED_: return has_other_owner(Expired{});
      case EventKind::RESTATED_: return has_other_owner(Restated{});
      case EventKind::CANCEL_REJECTED_: {
        CancelRejected event;
        return get(in, event) && event.member_id != member_id;
      }
      default: return false;
    }
  }

  // Writes the reports that `ouch::Reporter` defers: Rejected, Cancel Reject and Replaced. This and the following
  // methods return false for an event that they cannot report.
  bool report_deferred(const OuchTables& tables, auto& reporter, View batch, size_t event_at, View content,
                       std::string& out) {
    In in(as_uint8(content), as_uint8(content) + content.size());
    switch (batch[event_at + kEventKindAt]) {
      case EventKind::REJECTED_: {
        Rejected event;
        if (!get(in, event)) return false;
        std::string token = padded_token_of(event.order.member_id, event.order.cl_ord_id);
        return report_rejected(tables, reporter, event.reason, token);
      }
      case EventKind::CANCEL_REJECTED_: {
        CancelRejected event;
        if (!get(in, event)) return false;
        if (!event.is_replace) return report_cancel_rejected(reporter, event);
        std::string token = padded_token_of(event.member_id, event.cl_ord_id);
        return report_rejected(tables, reporter, event.reason, token);
      }
      case EventKind::REPLACED_: {
        Replaced event;
        if (!get(in, event)) return false;
        // An order with terms has them in the next event, and Python reports it.
        size_t next_at = event_at + kRecordHead + content.size();
        if (next_at < batch.size() && batch.at(next_at + kEventKindAt) == ouch::event::terms) return false;
        return report_replaced(reporter, event, content, out);
      }
      default: return false;
    }
  }

  // Returns the start of a report's packet, up to its timestamp.
  static std::string begin_packet(char message_type, size_t packet_size, uint64_t big_endian_time) {
    std::string packet{'\0', static_cast<char>(packet_size - kLengthBytes), kSequencedData, message_type};
    append(packet, big_endian_time);
    return packet;
  }

  static bool report_rejected(const OuchTables& tables, auto& reporter, uint16_t reason, const std::string& token) {
    if (token.empty() || reason >= tables.reject_codes.size()) return false;
    char code = tables.reject_codes[reason];
    if (code) reporter.emit(begin_packet(kRejected, ouch::report::fields + sizeof code, reporter.time) + token + code);
    return true;
  }

  // A failed cancel is answered only if it came over OUCH, and failed because of a no-cancel period.
  bool report_cancel_rejected(auto& reporter, const CancelRejected& event) const {
    if (event.reason != RejectReason::NO_CANCEL_PERIOD_ || !event.cl_ord_id.starts_with(kCancelIdPrefix)) return true;
    std::string token = padded_token_of(event.member_id, event.orig_cl_ord_id);
    if (token.empty()) return false;
    reporter.emit(begin_packet(kCancelReject, ouch::report::fields, reporter.time) + token);
    return true;
  }

  // A Replaced message is an Accepted with the previous token before its last field. So this writes an Accepted, and
  // then patches it in `out`.
  bool report_replaced(auto& reporter, const Replaced& event, View content, std::string& out) {
    std::string previous_token = padded_token_of(event.order.member_id, event.orig_cl_ord_id);
    if (previous_token.empty()) return false;
    size_t packet_at = out.size();
    View order_bytes = content.substr(1);  // The event has one byte before its order.
    if (!reporter.accepted(order_bytes)) return false;
    out.insert(out.size() - 1, previous_token);
    out[packet_at + 1] = static_cast<char>(out.size() - packet_at - kLengthBytes);
    out[packet_at + ouch::kPacketHead] = kReplaced;
    mark_doubtful(previous_token);
    doubtful_tokens.erase(padded_token_of(member_id, event.order.cl_ord_id));
    return true;
  }

  // The tokens that the entry being drafted uses. They are views into `input`, and valid only during `read`.
  std::vector<View> entered_or_canceled_tokens_;
  std::vector<View> replace_tokens_;  // The old and the new token of each Replace.
};

}  // namespace lockstep::loop
