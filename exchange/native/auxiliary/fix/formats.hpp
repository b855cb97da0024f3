// Format checks for FIX field values. `validation.py` is the specification, and judges every value that fails here.
#pragma once

#include <algorithm>
#include <chrono>

#include "frames.hpp"

namespace lockstep::fix {

// The data type of a FIX field, as `FieldFormat` in validation.py.
enum class Format : long { whole_number, date, decimal, timestamp };

inline bool digits(std::string_view text, size_t least, size_t most) {
  return text.size() >= least && text.size() <= most && std::ranges::all_of(text, is_digit);
}

inline bool is_decimal(std::string_view text) {
  if (text.starts_with('-')) text.remove_prefix(1);
  size_t point = text.find('.');
  if (point == text.npos) return digits(text, 1, 40);
  return text.size() > 1 && digits(text.substr(0, point), 0, 40) && digits(text.substr(point + 1), 0, 40);
}

inline bool is_timestamp(std::string_view text) {
  constexpr std::string_view kShape = "00000000-00:00:00";
  if (text.size() < kShape.size()) return false;
  for (size_t at = 0; at < kShape.size(); ++at)
    if (kShape[at] == '0' ? !is_digit(text[at]) : text[at] != kShape[at]) return false;
  std::string_view rest = text.substr(kShape.size());
  if (!rest.empty() && (rest[0] != '.' || !digits(rest.substr(1), 1, 12))) return false;
  auto pair = [&](size_t at) { return static_cast<unsigned>((text[at] - '0') * 10 + text[at + 1] - '0'); };
  using namespace std::chrono;
  year_month_day date{year(static_cast<int>(pair(0) * 100 + pair(2))), month(pair(4)), day(pair(6))};
  return date.ok() && date.year() > year(1970) && pair(9) < 24 && pair(12) < 60 && pair(15) <= 60;
}

inline bool has_format(std::string_view text, Format format) {
  switch (format) {
    case Format::whole_number: return digits(text, 1, 18);
    case Format::date: return digits(text, 8, 8);
    case Format::decimal: return is_decimal(text);
    case Format::timestamp: return is_timestamp(text);
  }
  return false;
}

}  // namespace lockstep::fix
