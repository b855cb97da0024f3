// Reads a NewOrderSingle, OrderCancelRequest or OrderCancelReplaceRequest, and writes its fixed command record.
//
// A request is split into its variable fields, which are checked here, and its shape: all tags, with the values of all
// other fields. Python validates and translates one request of each shape. Its record is the template for the others.
#pragma once

#include <cstring>
#include <optional>
#include <string>

#include "formats.hpp"
#include "layout.hpp"

namespace lockstep::fix {

inline constexpr size_t kRequestBytesMax = 1023;  // A longer request lowers the limit of requests in flight.

inline bool is_printable(std::string_view text) {
  return std::ranges::all_of(text, [](char c) { return c >= ' ' && c <= '~'; });
}

// The value of 1 to 18 digits.
inline std::optional<int64_t> whole_number(std::string_view text) {
  if (!digits(text, 1, 18)) return {};
  int64_t value = 0;
  for (char digit : text) value = value * 10 + (digit - '0');
  return value;
}

// Nanoseconds since the Unix epoch of a UTCTimestamp from 1971 to 2261.
inline std::optional<int64_t> timestamp_ns(std::string_view text) {
  if (!is_timestamp(text)) return {};
  auto number = [&](size_t at, size_t size) { return *whole_number(text.substr(at, size)); };
  if (number(0, 4) > 2261) return {};
  using namespace std::chrono;
  sys_days date =
      year(static_cast<int>(number(0, 4))) / static_cast<int>(number(4, 2)) / static_cast<int>(number(6, 2));
  int64_t value = ((date.time_since_epoch().count() * 24 + number(9, 2)) * 60 + number(12, 2)) * 60 + number(15, 2);
  for (size_t at = 18; at < 27; ++at) value = value * 10 + (at < text.size() ? text[at] - '0' : 0);
  return value;
}

// A decimal field in units of 10**-decimals, if that is exact and fits.
inline std::optional<int64_t> units_of(std::string_view text, size_t decimals) {
  bool is_negative = text.starts_with('-');
  if (is_negative) text.remove_prefix(1);
  size_t point = std::min(text.find('.'), text.size());
  std::string_view fraction = text.substr(std::min(point + 1, text.size()));
  if (fraction.find_first_not_of('0', decimals) != fraction.npos) return {};
  int64_t value = 0;
  for (size_t at = 0; at < point + decimals; ++at) {
    char digit = at < point ? text[at] : at - point < fraction.size() ? fraction[at - point] : '0';
    if (__builtin_mul_overflow(value, 10, &value) || __builtin_add_overflow(value, digit - '0', &value)) return {};
  }
  return is_negative ? -value : value;
}

// An order request whose frame and variable fields are well-formed. It points into the received bytes.
struct Request {
  std::string_view raw;
  std::vector<Field> fields;
  std::string shape;
  char msg_type = 0;
  int64_t seq = -1;
  int64_t sending_ns = 0;
  int64_t transact_ns = 0;
  int64_t order_id = 0;  // 0 if OrderID is absent or a placeholder such as NONE.
  std::string_view cl_ord_id;
  std::string_view orig_cl_ord_id;
  std::string_view order_qty;
  std::string_view price;

  // Reads the frame at the start of `text`. Returns false if it is incomplete, faulty or another kind of message.
  bool read(std::string_view text) {
    raw = whole_frame(text, kRequestBytesMax);
    if (raw.empty() || raw.size() > kRequestBytesMax) return false;
    fields.reserve(32);
    if (!split(raw, fields)) return false;
    std::string_view type = fields[2].value;
    if (type != "D" && type != "F" && type != "G") return false;
    msg_type = type[0];
    shape.reserve(raw.size() + 64);
    for (const Field& field : fields) {
      shape.append(reinterpret_cast<const char*>(&field.tag), sizeof field.tag);
      if (field.value.empty() || !take(field)) return false;
      shape += kSoh;
    }
    bool names_order = !orig_cl_ord_id.empty() && orig_cl_ord_id != "NONE";
    return seq >= 0 && sending_ns && !cl_ord_id.empty() && (msg_type == 'D' || names_order);
  }

 private:
  static bool assign(int64_t& to, std::optional<int64_t> value) {
    to = value.value_or(0);
    return value.has_value();
  }

  // Keeps a variable field, or adds the value of any other to the shape.
  bool take(const Field& field) {
    std::string_view value = field.value;
    switch (field.tag) {
      case 9:  // BodyLength
      case 10:  // CheckSum
      case 58: return true;  // Text
      case 11: return is_printable(cl_ord_id = value);
      case 41: return is_printable(orig_cl_ord_id = value);
      case 34: return assign(seq, whole_number(value));
      case 369: return whole_number(value).has_value();  // LastMsgSeqNumProcessed
      case 52: return assign(sending_ns, timestamp_ns(value));
      case 60: return assign(transact_ns, timestamp_ns(value));
      case 38: return is_decimal(order_qty = value);
      case 44: return is_decimal(price = value);
      case 37: order_id = whole_number(value).value_or(0); return true;
      default: shape += value; return true;
    }
  }
};

// The quantity and price of a command in the API's units. Each is 0 if the request has none.
struct Amounts {
  int64_t order_qty = 0;
  int64_t price = 0;
};

// Empty if an amount is inexact, out of range or not positive. Python then words the rejection.
inline std::optional<Amounts> amounts_of(const Request& request, const Units& units) {
  Amounts amounts;
  if (request.msg_type == 'F') return amounts;
  if (!request.order_qty.empty()) {
    amounts.order_qty = units_of(request.order_qty, units.qty_decimals).value_or(0);
    if (amounts.order_qty <= 0) return {};
  }
  if (!request.price.empty()) {
    std::optional<int64_t> price = units_of(request.price, units.price_decimals);
    if (!price || __builtin_add_overflow(*price, units.price_offset, &amounts.price) || amounts.price <= 0) return {};
  }
  return amounts;
}

// A fixed command record starts with its size and ends its head with the order id, the quantity and the price. The two
// client order ids are its first texts. See exchange/protocols/gateway_link/commands.py.
inline constexpr size_t kCommandHeadBytes = 39;

// The record of a request, from the template of its shape: a record whose two client order ids are empty.
inline std::string command_record(std::string_view blank, const Request& request, int64_t order_id, Amounts amounts) {
  std::string record(blank.substr(0, kCommandHeadBytes));
  record += request.cl_ord_id;
  record += '\0';
  if (request.msg_type != 'D') record += request.orig_cl_ord_id;
  record += blank.substr(kCommandHeadBytes + 1);
  auto size = static_cast<uint16_t>(record.size());
  const int64_t numbers[] = {order_id, amounts.order_qty, amounts.price};
  std::memcpy(record.data(), &size, sizeof size);
  std::memcpy(record.data() + kCommandHeadBytes - sizeof numbers, numbers, sizeof numbers);
  return record;
}

}  // namespace lockstep::fix
