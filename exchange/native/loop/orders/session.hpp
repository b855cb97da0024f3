// One OUCH login's frequent messages, without I/O: enter, cancel and replace, and their reports.
//
// exchange/node_api/ouch is the specification. It makes the templates, and gets the session back for
// anything else.
#pragma once

#include <unordered_map>
#include <unordered_set>
#include <vector>

#include "basics.hpp"
#include "codec/ouch.hpp"
#include "engine_port.hpp"

namespace lockstep::loop {

// Tables of exchange/node_api/ouch, one byte for each number.
struct OuchTables {
  std::string cancel_codes, reject_codes;  // by reason; reject code 0 = it is not answered
  std::string reported_kinds;  // events that can give a packet
  std::string recalling_kinds;  // events that outdate templates or concern every login
};

struct Session {
  using Templates = std::unordered_map<std::string, std::string>;
  enum class Stop { kNeedsInput, kNextEntry, kUnusual };

  uint32_t id = 0, member_id = 0;
  std::string prefix;
  bool is_strict = false;
  Templates order_templates, report_templates;
  uint64_t cancels = 0;  // numbers their request ids
  // For `Replaced` in tokens.py: those that were replaced, or offered as replacements, during a loan.
  std::unordered_set<std::string> doubtful;
  bool doubts_all = false;
  // Python would look at the order of each Replace, and log none whose order is gone. That leaves
  // the new token unused.
  bool checks_replaces = false;
  std::string input;
  std::string missing;  // the key of a report template that it lacked

  // Moves up to `limit` requests from `input` to `body`, and counts them. The engine must have
  // applied all earlier requests.
  Stop read(EnginePort& engine, size_t limit, std::string& body, uint32_t& count) {
    View rest = input;
    touched_.clear(), replaced_.clear();
    Stop stop = Stop::kNeedsInput;
    while (rest.size() >= 2 && stop == Stop::kNeedsInput) {
      size_t size = 2u + __builtin_bswap16(load<uint16_t>(rest.data())), before = body.size();
      if (size <= kLongestPacket && size > rest.size()) break;
      stop = size > kLongestPacket ? Stop::kUnusual
             : count >= limit      ? Stop::kNextEntry
                                   : translate(engine, rest.substr(0, size), body);
      if (stop == Stop::kNeedsInput) rest.remove_prefix(size);
      count += body.size() > before;
    }
    input.erase(0, input.size() - rest.size());
    return stop;
  }

  // Appends and counts the packets of the event at `at`; false if Python has to write them.
  bool report(const OuchTables& tables, View batch, size_t at, View content, std::string& out, uint32_t& count) {
    auto accepted_of = [&](const std::string& key) -> const std::string& {
      auto found = report_templates.find(key);
      if (found != report_templates.end()) return found->second;
      missing = key;
      throw NoTemplate();
    };
    auto emit = [&](View packet) { out += packet, ++count; };
    bool is_done = true;
    auto defer = [&](size_t) { is_done = false; };
    ouch::Reporter<decltype(accepted_of), decltype(emit), decltype(defer)> reporter{
        member_id, prefix, tables.cancel_codes, accepted_of, emit, defer};
    try {
      reporter.write(batch, at, content);
      return is_done || report_answer(tables, reporter, batch, at, content, out) || is_foreign(batch[at + 2], content);
    } catch (const NoTemplate&) {
      return false;
    }
  }

 private:
  struct NoTemplate {};
  static constexpr char kCancelPrefix[] = "ouch-";
  static constexpr size_t kLongestPacket = 52, kCancelSize = 19, kReplaceSize = 47, kDoubtfulMax = 100'000;

  // Without its padding; empty if it is malformed.
  static View token_at(View message, size_t at) {
    View token = message.substr(at, ouch::kToken);
    return is_printable(token.data(), token.size()) ? token.substr(0, token.find_last_not_of(' ') + 1) : View();
  }
  static bool has(const std::vector<View>& tokens, View token) { return std::ranges::count(tokens, token); }
  std::string id_of(View token) const { return std::string(prefix).append(token); }

  void doubt(View token) {
    doubts_all |= doubtful.size() >= kDoubtfulMax;
    if (!doubts_all) doubtful.emplace(token);
  }

  void put_command(std::string& body, uint8_t kind, const auto& command) const {
    uint8_t room[256];
    Out out(room, sizeof room);
    put_record(out, kind, id, command);
    body.append(reinterpret_cast<char*>(room), out.size());
  }

  // kNeedsInput if the packet is taken.
  Stop translate(EnginePort& engine, View packet, std::string& body) {
    if (packet.substr(2) == "R") return Stop::kNeedsInput;  // a heartbeat
    if (packet.size() < ouch::kPacketHead + kCancelSize || packet[2] != 'U') return Stop::kUnusual;
    View message = packet.substr(ouch::kPacketHead), token = token_at(message, 1);
    if (token.empty()) return Stop::kUnusual;
    if (message[0] == 'O') return touched_.push_back(token), enter(packet, body);
    bool is_cancel = message[0] == 'X' && message.size() == kCancelSize && !ouch::big(message, 15);
    if (!is_cancel && (message[0] != 'U' || message.size() != kReplaceSize)) return Stop::kUnusual;
    if (has(replaced_, token) || (!is_cancel && (is_strict || checks_replaces) && has(touched_, token)))
      return Stop::kNextEntry;
    std::string target = id_of(token);
    EnginePort::Named order = engine.order_named(member_id, target);
    // The engine would take an order's earlier id, while OUCH ignores a replaced token.
    if (!order.cl_ord_id.empty() && order.cl_ord_id != target) return Stop::kUnusual;
    if (!is_cancel) return replace(message, target, order, body);
    touched_.push_back(token);
    std::string request_id = kCancelPrefix + std::to_string(id) + "-" + std::to_string(++cancels);
    put_command(body, CommandKind::CANCEL_ORDER_, CancelOrder{member_id, 0, request_id, target});
    return Stop::kNeedsInput;
  }

  Stop enter(View packet, std::string& body) {
    auto record_of = [&](const std::string& key) -> const std::string& {
      auto found = order_templates.find(key);
      return found == order_templates.end() ? throw NoTemplate() : found->second;
    };
    try {
      return ouch::read_order(packet, prefix, record_of, body) ? Stop::kNeedsInput : Stop::kUnusual;
    } catch (const NoTemplate&) {
      return Stop::kUnusual;
    }
  }

  Stop replace(View message, View target, const EnginePort::Named& order, std::string& body) {
    View token = token_at(message, 15);
    uint32_t shares = ouch::big(message, 29), price = ouch::big(message, 33);
    if (token.empty() || !shares || !price || price == ouch::kMarketPrice) return Stop::kUnusual;
    if (!order.is_open && (checks_replaces || doubtful.contains(std::string(message.substr(1, ouch::kToken)))))
      return has(touched_, token_at(message, 1)) ? Stop::kNextEntry : Stop::kNeedsInput;
    if (is_strict && !keeps_terms(message, order)) return Stop::kUnusual;
    put_command(body, CommandKind::REPLACE_ORDER_,
                ReplaceOrder{member_id, 0, shares, price * ouch::kPriceUnit, id_of(token), target});
    replaced_.insert(replaced_.end(), {token_at(message, 1), token});
    doubt(message.substr(1, ouch::kToken)), doubt(message.substr(15, ouch::kToken));
    return Stop::kNeedsInput;
  }

  // Whether a Replace changes nothing but shares and price.
  static bool keeps_terms(View message, const EnginePort::Named& order) {
    char display = message[41];
    int flags = display == 'N' ? +OrderFlag::HIDDEN_ : display == 'P' ? +OrderFlag::POST_ONLY_ : 0;
    if (!flags && display != 'Y' && display != 'A') return false;
    if (ouch::big(message, 37) < ouch::kMarketHours || ouch::big(message, 43)) return false;
    return order.cl_ord_id.empty() || (order.ord_type == OrdType::LIMIT_ && order.time_in_force == TimeInForce::DAY_ &&
                                       (order.flags & (OrderFlag::HIDDEN_ | OrderFlag::POST_ONLY_)) == flags);
  }

  // The padded token of an id that is the login's prefix and a token alone; otherwise empty.
  std::string token_of(uint32_t owner, View cl_ord_id) const {
    if (owner != member_id || !cl_ord_id.starts_with(prefix) || cl_ord_id.size() > prefix.size() + ouch::kToken)
      return {};
    std::string token(cl_ord_id.substr(prefix.size()));
    token.resize(ouch::kToken, ' ');
    return token;
  }

  // Any member may put this login's prefix into its own ids, which must not cost the login its loan.
  bool is_foreign(int kind, View content) const {
    In in(raw(content), raw(content) + content.size());
    auto is_others = [&](auto event) { return get(in, event) && event.order.member_id != member_id; };
    switch (kind) {
      case EventKind::ACCEPTED_: return is_others(Accepted{});
      case EventKind::REJECTED_: return is_others(Rejected{});
      case EventKind::CANCELED_: return is_others(Canceled{});
      case EventKind::REPLACED_: return is_others(Replaced{});
      case EventKind::EXPIRED_: return is_others(Expired{});
      case EventKind::RESTATED_: return is_others(Restated{});
    }
    CancelRejected event;
    return kind == EventKind::CANCEL_REJECTED_ && get(in, event) && event.member_id != member_id;
  }

  // Replaced, Rejected and Cancel Reject.
  bool report_answer(const OuchTables& tables, auto& reporter, View batch, size_t at, View content, std::string& out) {
    In in(raw(content), raw(content) + content.size());
    auto reject = [&](uint16_t reason, const std::string& token) {
      if (token.empty() || reason >= tables.reject_codes.size()) return false;
      std::string packet{'\0', ouch::report::fields - 1, 'S', 'J'};
      append(packet, reporter.time);
      if (char code = tables.reject_codes[reason]) reporter.emit(packet + token + code);
      return true;
    };
    int kind = batch[at + 2];
    if (Rejected event; kind == EventKind::REJECTED_ && get(in, event))
      return reject(event.reason, token_of(event.order.member_id, event.order.cl_ord_id));
    if (CancelRejected event; kind == EventKind::CANCEL_REJECTED_ && get(in, event)) {
      if (event.is_replace) return reject(event.reason, token_of(event.member_id, event.cl_ord_id));
      if (event.reason != RejectReason::NO_CANCEL_PERIOD_ || !View(event.cl_ord_id).starts_with(kCancelPrefix))
        return true;
      std::string packet{'\0', ouch::report::fields - 2, 'S', 'I'},
          token = token_of(event.member_id, event.orig_cl_ord_id);
      if (token.empty()) return false;
      append(packet, reporter.time);
      reporter.emit(packet + token);
      return true;
    }
    Replaced event;
    size_t next = at + kRecordHead + content.size(), start = out.size();
    if (kind != EventKind::REPLACED_ || !get(in, event)) return false;
    if (next < batch.size() && batch.at(next + 2) == ouch::event::terms) return false;
    std::string previous = token_of(event.order.member_id, event.orig_cl_ord_id);
    if (previous.empty() || !reporter.accepted(content.substr(1))) return false;
    out.insert(out.size() - 1, previous);  // it is an Accepted with one more field before the last
    out[start + 1] = static_cast<char>(out.size() - start - 2), out[start + 3] = 'U';
    doubt(previous), doubtful.erase(token_of(member_id, event.order.cl_ord_id));
    return true;
  }

  std::vector<View> touched_, replaced_;  // tokens in this entry: entered or canceled; of replaces
};

}  // namespace lockstep::loop
