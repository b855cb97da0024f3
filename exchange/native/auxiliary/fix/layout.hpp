// Writes FIX fields from the fields of a protobuf message, by a table that `layout.py` describes.
#pragma once

#include <algorithm>
#include <array>
#include <charconv>
#include <chrono>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

namespace lockstep::fix {

// The way in which a step of a layout formats its value, as `TemplateFieldKind` in layout.py.
enum class Kind : long { literal, argument, number, text, code, quantity, price, time };

inline constexpr size_t kFields = 64;  // a message with a higher field number is not written here
inline constexpr size_t kDecimalsMax = 38;

// One row of a FIX layout: which field to write, in what format, and with what text around it.
struct Step {
  Kind kind{};
  size_t field = 0;
  std::string before, after;
  std::optional<std::string> absent;
  std::unordered_map<uint64_t, std::string> codes;
};

// An instrument's scaling of prices and quantities, for writing them as decimals.
struct Units {
  size_t price_decimals;
  int64_t price_offset;
  size_t qty_decimals;
};

// The value of one protobuf field: a varint, or length-delimited bytes.
struct Value {
  uint64_t number = 0;
  std::string_view bytes;
};
using Values = std::array<Value, kFields>;

inline bool take_varint(std::string_view& raw, uint64_t& number) {
  number = 0;
  for (unsigned shift = 0; shift < 64 && !raw.empty(); shift += 7) {
    auto byte = static_cast<unsigned char>(raw[0]);
    raw.remove_prefix(1);
    number |= uint64_t{byte & 127u} << shift;
    if (byte < 128) return true;
  }
  return false;
}

// False for a field whose bit is not in `known`. `values` has a place for each bit that is.
inline bool read_fields(std::string_view raw, uint64_t known, std::span<Value> values) {
  while (!raw.empty()) {
    uint64_t key, number;
    if (!take_varint(raw, key) || !take_varint(raw, number)) return false;
    uint64_t field = key >> 3;
    if (field >= kFields || !(known >> field & 1)) return false;
    if ((key & 7) == 0) {
      values[field] = {number, {}};
    } else if ((key & 7) == 2 && number <= raw.size()) {
      values[field] = {0, raw.substr(0, number)};
      raw.remove_prefix(number);
    } else {
      return false;
    }
  }
  return true;
}

inline void add_number(std::string& out, uint64_t number, size_t width = 0) {
  char digits[20];
  auto size = static_cast<size_t>(std::to_chars(digits, digits + sizeof digits, number).ptr - digits);
  if (size < width) out.append(width - size, '0');
  out.append(digits, size);
}

// Without exponent or trailing zeros.
inline void add_decimal(std::string& out, int64_t units, size_t decimals) {
  auto size = static_cast<uint64_t>(units);
  if (units < 0) {
    out += '-';
    size = 0 - size;
  }
  add_number(out, size, decimals + 1);
  for (; decimals && out.back() == '0'; --decimals) out.pop_back();
  if (decimals) out.insert(out.size() - decimals, 1, '.');
}

// Nanoseconds, or a google.protobuf.Timestamp, as a UTCTimestamp with milliseconds.
inline bool add_time(std::string& out, const Value& time) {
  constexpr uint64_t kYear10000 = 253'402'300'800, kDay = 86'400;
  std::array<Value, 3> parts{{{}, {time.number / 1'000'000'000, {}}, {time.number % 1'000'000'000, {}}}};
  if (!read_fields(time.bytes, 0b110, parts)) return false;
  uint64_t seconds = parts[1].number, nanos = parts[2].number;
  if (seconds >= kYear10000 || nanos >= 1'000'000'000) return false;
  std::chrono::year_month_day date{std::chrono::sys_days(std::chrono::days(seconds / kDay))};
  add_number(out, static_cast<uint64_t>(static_cast<int>(date.year())), 4);
  add_number(out, static_cast<unsigned>(date.month()), 2);
  add_number(out, static_cast<unsigned>(date.day()), 2);
  add_number(out += '-', seconds % kDay / 3600, 2);
  add_number(out += ':', seconds / 60 % 60, 2);
  add_number(out += ':', seconds % 60, 2);
  add_number(out += '.', nanos / 1'000'000, 3);
  return true;
}

// The steps that turn one kind of protobuf message into FIX fields.
struct Layout {
  std::vector<Step> steps;  // each field is below kFields
  uint64_t known = 0;  // a bit for each field that a message may have

  // False if the message is not one for this layout.
  bool write(const Values& values, const Units& units, std::span<const std::string_view> arguments,
             std::string& out) const {
    if (units.price_decimals > kDecimalsMax || units.qty_decimals > kDecimalsMax) return false;
    for (const Step& step : steps) {
      const Value& value = values[step.field];
      if (step.kind > Kind::argument && !value.number && value.bytes.empty()) {
        if (!step.absent) return false;
        out += *step.absent;
        continue;
      }
      out += step.before;
      if (!add(step, value, units, arguments, out)) return false;
      out += step.after;
    }
    return true;
  }

 private:
  static bool add(const Step& step, const Value& value, const Units& units, std::span<const std::string_view> arguments,
                  std::string& out) {
    auto amount = static_cast<int64_t>(value.number);
    switch (step.kind) {
      case Kind::literal: return true;
      case Kind::argument:
        if (step.field >= arguments.size()) return false;
        out += arguments[step.field];
        return true;
      case Kind::number: add_number(out, value.number); return true;
      case Kind::text:
        out += value.bytes;
        return std::ranges::all_of(value.bytes, [](char c) { return c >= ' ' && c <= '~'; });
      case Kind::code: {
        auto found = step.codes.find(value.number);
        if (found == step.codes.end()) return false;
        out += found->second;
        return true;
      }
      case Kind::quantity: add_decimal(out, amount, units.qty_decimals); return true;
      case Kind::price:
        if (__builtin_sub_overflow(amount, units.price_offset, &amount)) return false;
        add_decimal(out, amount, units.price_decimals);
        return true;
      case Kind::time: return add_time(out, value);
    }
    return false;
  }
};

}  // namespace lockstep::fix
