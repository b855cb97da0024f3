// The parts of OUCH orders and acknowledgements that depend on names, for all lent sessions.
//
// `_enter` in exchange/node_api/ouch/requests.py and `_order` in reports.py are the specification.
#pragma once

#include <mutex>
#include <optional>

#include "byte_strings.hpp"
#include "codec/names.hpp"
#include "codec/ouch.hpp"

namespace lockstep::loop {

// The venue's symbols and account names, which loop_names.py keeps current. Thread-safe.
class OuchNames {
 public:
  // Python handles every order and acknowledgement of an instrument or account with `needs_python`.
  void set_instrument(uint32_t id, View symbol, bool needs_python) {
    std::lock_guard guard(mutex_);
    names_.instrument(id, symbol);
    set_flag(python_instruments_, id, needs_python);
  }
  void set_account(uint32_t id, uint32_t member_id, View name, bool needs_python) {
    std::lock_guard guard(mutex_);
    names_.account(id, member_id, name);
    set_flag(python_accounts_, id, needs_python);
  }

  // The command for an Enter Order that `ouch::read_order` accepts, without its id, shares and price. There is none if
  // Python has to translate the message.
  std::optional<NewOrder> order_of(View message, uint32_t member_id, bool is_strict) const {
    const SideCode* side = find_code(kSides, message[kSideAt]);
    const Code* display = find_code(kDisplays, message[kDisplayAt]);
    const Code* capacity = find_code(kCapacities, message[kCapacityAt]);
    uint8_t time_in_force = time_in_force_of(message, is_strict);
    View symbol = unpadded(message.substr(kSymbolAt, kSymbolBytes));
    View firm = unpadded(message.substr(kFirmAt, kFirmBytes));
    if (!side || !display || !time_in_force) return {};
    if (!is_printable(symbol.data(), symbol.size()) || !is_printable(firm.data(), firm.size())) return {};

    std::lock_guard guard(mutex_);
    uint32_t instrument_id = names_.instrument_id(symbol);
    uint32_t account_id = names_.accounts_of(member_id).id(firm);
    if (!instrument_id || !account_id || needs_python(instrument_id, account_id)) return {};
    return NewOrder{.member_id = member_id,
                    .account_id = account_id,
                    .instrument_id = instrument_id,
                    .side = side->side,
                    .ord_type = OrdType::LIMIT_,
                    .time_in_force = time_in_force,
                    .flags = static_cast<uint16_t>(side->mark | display->value | (capacity ? capacity->value : 0))};
  }

  // The Accepted packet of a limit order without an expiry, in which `ouch::Reporter` fills in the rest. It is empty if
  // Python has to report the order.
  std::string accepted_of(const OrderState& order, bool is_strict) const {
    auto is_side = [&](const SideCode& one) { return one.side == order.side && (order.flags & one.mark) == one.mark; };
    const SideCode* side = std::ranges::find_if(kSides, is_side);
    const Code* cross = std::ranges::find(kCrosses, order.time_in_force, &Code::value);
    bool is_cross = cross != std::end(kCrosses);
    bool is_immediate = order.time_in_force == TimeInForce::IOC_ || (is_strict && is_cross);

    std::lock_guard guard(mutex_);
    View symbol = names_.symbol(order.instrument_id);
    View account = names_.account_name(order.account_id);
    if (side == std::end(kSides) || symbol.empty() || account.empty()) return {};
    if (needs_python(order.instrument_id, order.account_id)) return {};

    std::string packet;
    packet.reserve(kAcceptedBytes);
    packet.resize(ouch::report::fields);
    append(packet, side->code, /*shares*/ uint32_t{0});
    append_padded(packet, symbol, kSymbolBytes);
    append(packet, /*price*/ uint32_t{0}, __builtin_bswap32(is_immediate ? 0 : ouch::kMarketHours));
    append_padded(packet, account.size() <= kFirmBytes ? account : "", kFirmBytes);
    append(packet, code_of_flags(kDisplays, order.flags, 'Y'), /*order reference*/ uint64_t{0});
    append(packet, code_of_flags(kCapacities, order.flags, 'O'), /*sweep*/ 'N', /*minimum quantity*/ uint32_t{0});
    append(packet, is_cross ? cross->code : 'N', /*live*/ 'L', /*BBO weight*/ ' ');
    return packet;
  }

  // The flags for a display code; none if it is unknown.
  static std::optional<int> display_flags_of(char code) {
    const Code* display = find_code(kDisplays, code);
    return display ? std::optional(display->value) : std::nullopt;
  }

 private:
  struct Code {
    char code;
    int value;
  };
  struct SideCode {
    char code;
    uint8_t side;
    int mark;
  };

  // The tables of exchange/protocols/ouch.py, in their order.
  static constexpr SideCode kSides[] = {{'T', Side::SELL_, OrderFlag::SHORT_SELL_},
                                        {'E', Side::SELL_, OrderFlag::SHORT_EXEMPT_},
                                        {'B', Side::BUY_, 0},
                                        {'S', Side::SELL_, 0}};
  static constexpr Code kDisplays[] = {{'N', OrderFlag::HIDDEN_}, {'P', OrderFlag::POST_ONLY_}, {'Y', 0}, {'A', 0}};
  static constexpr Code kCapacities[] = {
      {'A', OrderFlag::AGENCY_}, {'P', OrderFlag::PRINCIPAL_}, {'R', OrderFlag::RISKLESS_PRINCIPAL_}};
  static constexpr Code kCrosses[] = {{'O', TimeInForce::AT_THE_OPENING_}, {'C', TimeInForce::AT_THE_CLOSE_}};

  static constexpr size_t kAcceptedBytes = 69;

  // Offsets and sizes in an Enter Order.
  static constexpr size_t kSideAt = 15;
  static constexpr size_t kSymbolAt = 20;
  static constexpr size_t kSymbolBytes = 8;
  static constexpr size_t kFirmAt = 36;
  static constexpr size_t kFirmBytes = 4;
  static constexpr size_t kDisplayAt = 40;
  static constexpr size_t kCapacityAt = 41;
  static constexpr size_t kCrossAt = 47;

  template <class Row, size_t kCount>
  static const Row* find_code(const Row (&table)[kCount], char code) {
    const Row* found = std::ranges::find(table, code, &Row::code);
    return found == std::end(table) ? nullptr : found;
  }

  static char code_of_flags(const auto& table, int flags, char otherwise) {
    for (const Code& row : table) {
      if (flags & row.value) return row.code;
    }
    return otherwise;
  }

  // Returns 0 for what the engine has to reject.
  static uint8_t time_in_force_of(View message, bool is_strict) {
    bool is_immediate = ouch::big(message, ouch::enter::seconds) == 0;
    char code = message[kCrossAt];
    if (code == 'N' || code == ' ') return is_immediate ? TimeInForce::IOC_ : TimeInForce::DAY_;
    const Code* cross = find_code(kCrosses, code);
    if (!cross || (is_strict && !is_immediate)) return 0;
    return static_cast<uint8_t>(cross->value);
  }

  static View unpadded(View field) {
    constexpr View kPadding(" \0", 2);
    field = field.substr(0, field.find_last_not_of(kPadding) + 1);
    return field.empty() ? field : field.substr(field.find_first_not_of(kPadding));
  }

  static void append_padded(std::string& packet, View text, size_t size) {
    size_t end = packet.size() + size;
    packet.append(text).resize(end, ' ');
  }

  static void set_flag(std::unordered_set<uint32_t>& ids, uint32_t id, bool is_set) {
    if (is_set)
      ids.insert(id);
    else
      ids.erase(id);
  }

  bool needs_python(uint32_t instrument_id, uint32_t account_id) const {
    return python_instruments_.contains(instrument_id) || python_accounts_.contains(account_id);
  }

  mutable std::mutex mutex_;
  codec::Names names_;
  std::unordered_set<uint32_t> python_instruments_;
  std::unordered_set<uint32_t> python_accounts_;
};

}  // namespace lockstep::loop
