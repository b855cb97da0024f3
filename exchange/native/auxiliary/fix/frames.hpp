// Framing and splitting of FIX tag=value messages. `codec.py` is the specification.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

namespace lockstep::fix {

inline constexpr char kSoh = '\x01';
inline constexpr size_t kTrailerBytes = 7;  // 10=NNN and its delimiter

// One tag=value pair of a FIX message.
struct Field {
  uint32_t tag;
  std::string_view value;
};

inline bool is_digit(char c) { return c >= '0' && c <= '9'; }

inline unsigned checksum(std::string_view text) {
  unsigned sum = 0;
  for (char c : text) sum += static_cast<unsigned char>(c);
  return sum & 255;
}

inline void write_trailer(unsigned sum, char* to) {
  const char trailer[] = {'1',
                          '0',
                          '=',
                          static_cast<char>('0' + sum / 100),
                          static_cast<char>('0' + sum / 10 % 10),
                          static_cast<char>('0' + sum % 10),
                          kSoh};
  std::string_view(trailer, kTrailerBytes).copy(to, kTrailerBytes);
}

// Takes 1 to 9 digits and `end` from the front of `text`.
inline bool take_number(std::string_view& text, char end, uint32_t& number) {
  size_t at = 0;
  for (number = 0; at < text.size() && at < 9 && is_digit(text[at]); ++at)
    number = number * 10 + static_cast<uint32_t>(text[at] - '0');
  if (!at || at == text.size() || text[at] != end) return false;
  text.remove_prefix(at + 1);
  return true;
}

// The frame at the very start of `text`; empty unless it is complete and without any fault.
inline std::string_view whole_frame(std::string_view text, size_t body_max) {
  constexpr size_t kVersionAt = 5, kVersionMax = 8;
  if (!text.starts_with("8=FIX")) return {};
  size_t at = text.substr(0, kVersionAt + kVersionMax + 1).find_first_of("\x01=", kVersionAt);
  if (at == text.npos || at == kVersionAt ||
      !text.substr(at).starts_with("\x01"
                                   "9="))
    return {};
  std::string_view rest = text.substr(at + 3);
  uint32_t length;
  if (!take_number(rest, kSoh, length) || length > body_max || length < 4) return {};
  if (rest.size() < length + kTrailerBytes || !rest.starts_with("35=") || rest[length - 1] != kSoh) return {};
  size_t end = text.size() - rest.size() + length;
  char trailer[kTrailerBytes];
  write_trailer(checksum(text.substr(0, end)), trailer);
  if (text.substr(end, kTrailerBytes) != std::string_view(trailer, kTrailerBytes)) return {};
  return text.substr(0, end + kTrailerBytes);
}

// False if a field has no tag number. It knows nothing of data fields, which may hold delimiters.
inline bool split(std::string_view frame, std::vector<Field>& fields) {
  fields.clear();
  while (!frame.empty()) {
    uint32_t tag;
    if (!take_number(frame, '=', tag)) return false;
    size_t end = frame.find(kSoh);
    if (end == frame.npos) return false;
    fields.push_back({tag, frame.substr(0, end)});
    frame.remove_prefix(end + 1);
  }
  return true;
}

}  // namespace lockstep::fix
