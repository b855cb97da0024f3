// A codec for the frequent OUCH 4.2 messages: SoupBinTCP packets to command records, and events to packets.
//
// What depends on names and code tables comes from templates, which node_api/ouch or the native loop
// makes; an empty one means that there is none. This code frames and fills in token, shares, price and
// ids. It leaves all other messages to that package, which is also its specification.
#pragma once

#include <algorithm>
#include <cstring>
#include <stdexcept>
#include <string>

#include "batch_index.hpp"

namespace lockstep::ouch {

using View = std::string_view;

constexpr size_t kPacketHead = 3, kToken = 14;
constexpr int64_t kPriceUnit = 100'000;
constexpr uint32_t kMarketPrice = 0x7FFFFFFF, kMarketHours = 99'998;
constexpr uint64_t kDayNs = 86'400'000'000'000;
constexpr char kLimit = 2;
constexpr View kBlankToken = "              ";
static_assert(kBlankToken.size() == kToken);

// Byte offsets.
namespace enter {
constexpr size_t token = 1, shares = 16, price = 28, seconds = 32, min_qty = 43, size = 48;
}
namespace command {
constexpr size_t qty = 26, price = 34, id = 50;
}
namespace state {
constexpr size_t member = 8, session = 20, side = 24, type = 25, qty = 31, leaves = 47, price = 55, expiry = 63,
                 id = 87;
constexpr int inner_mark = 0xFF, inner_fixed = 12, inner_texts = 2;
}  // namespace state
namespace trade {
constexpr size_t price = 12, qty = 20, aggressor = 28, buy = 29;
}
namespace canceled {
constexpr size_t qty = 1, order = 9;
}
namespace report {
constexpr size_t time = 4, token = 12, fields = 26, shares = 27, price = 39, reference = 52;
}
namespace execution {
constexpr size_t shares = 26, price = 30, liquidity = 34, match = 35, size = 43;
}
namespace cancellation {
constexpr size_t shares = 26, reason = 30, size = 31;
}
namespace event {
constexpr char accepted = 1, trade = 3, canceled = 4, expired = 6, terms = 12;
}

template <class T>
T little(View from, size_t at) {
  static_cast<void>(from.at(at + sizeof(T) - 1));
  return load<T>(from.data() + at);
}

inline uint32_t big(View from, size_t at) { return __builtin_bswap32(little<uint32_t>(from, at)); }

// Overwrites bytes that `to` already has. This runs for every field, and std::string::replace costs far more.
inline void put_bytes(std::string& to, size_t at, View bytes) {
  if (at + bytes.size() > to.size()) throw std::out_of_range("an OUCH template is too short");
  std::memcpy(to.data() + at, bytes.data(), bytes.size());
}

template <class T>
void put(std::string& to, size_t at, T value) {
  put_bytes(to, at, {reinterpret_cast<const char*>(&value), sizeof value});
}

// Both in network order; 0 where the value does not fit.
inline uint32_t shares(int64_t qty) {
  return qty < 0 || qty > UINT32_MAX ? 0 : __builtin_bswap32(static_cast<uint32_t>(qty));
}
inline uint32_t price(int64_t units) { return units % kPriceUnit ? 0 : shares(units / kPriceUnit); }

// Appends the record of the first packet and returns the packet's size; 0 unless it is a complete
// limit order without a timeout or a minimum quantity.
template <class Template>
size_t read_order(View data, View prefix, Template& record_of, std::string& body) {
  if (data.size() < kPacketHead + enter::size || data[0] || data.substr(2, 2) != "UO") return 0;
  size_t size = 2u + static_cast<uint8_t>(data[1]), least = kPacketHead + enter::size;
  if (size > data.size() || (size != least && size != least + 1)) return 0;
  View message = data.substr(kPacketHead, enter::size), token = message.substr(enter::token, kToken);
  token = token.substr(0, token.find_last_not_of(' ') + 1);
  uint32_t limit = big(message, enter::price), seconds = big(message, enter::seconds);
  if (token.empty() || !std::ranges::all_of(token, [](char c) { return c >= ' ' && c <= '~'; }) ||
      limit == kMarketPrice || (seconds && seconds < kMarketHours) || big(message, enter::min_qty))
    return 0;
  std::string key(message);
  std::memset(key.data() + enter::token, 'x', kToken);
  put<uint32_t>(key, enter::shares, 0);
  put<uint32_t>(key, enter::price, 0);
  std::string record = record_of(key);
  if (record.empty()) return 0;
  record.resize(command::id);
  record.append(1, static_cast<char>(prefix.size() + token.size())).append(prefix).append(token);
  put(record, 0, static_cast<uint16_t>(record.size()));
  put<int64_t>(record, command::qty, big(message, enter::shares));
  put<int64_t>(record, command::price, limit * kPriceUnit);
  body += record;
  return size;
}

// Calls visit(offset, content) for each event of a batch.
template <class Visit>
void each_event(View batch, Visit&& visit) {
  for (size_t at = kBatchHead, end; at < batch.size(); at = end) {
    end = at + little<uint16_t>(batch, at);
    visit(at, batch.substr(at, end - at).substr(kRecordHead));
  }
}

// Calls visit(prefix) for whatever in an event could be the start of a login's client order ids.
template <class Visit>
void each_prefix(View content, Visit&& visit) {
  constexpr View kStart = "ouch:";
  constexpr size_t kLongest = kStart.size() + 6 + 1;
  for (size_t at = 0; (at = content.find(kStart, at)) != View::npos; ++at) {
    View longest = content.substr(at, kLongest);
    for (size_t end = kStart.size(); end < longest.size(); ++end)
      if (longest[end] == ':') visit(longest.substr(0, end + 1));
  }
}

// Encodes events as one login's OUCH reports: Accepted, Executed and Canceled. It calls emit(packet) for each, and
// defer(offset) for an event that may concern the login but is not written here.
template <class Template, class Emit, class Defer>
struct Reporter {
  uint32_t member_id;
  View prefix, cancel_codes;
  Template& accepted_of;
  Emit& emit;
  Defer& defer;
  uint64_t time = 0;

  void write(View batch) {
    each_event(batch, [&](size_t at, View content) {
      if (content.find(prefix) != View::npos) write(batch, at, content);
    });
  }

  void write(View batch, size_t at, View content) {
    time = __builtin_bswap64(little<uint64_t>(batch, 16) % kDayNs);
    size_t end = at + kRecordHead + content.size();
    char kind = batch[at + 2];
    bool has_terms = end < batch.size() && batch.at(end + 2) == event::terms;
    bool is_done = (kind == event::accepted && !has_terms && accepted(content)) ||
                   (kind == event::trade && executed(content)) ||
                   ((kind == event::canceled || kind == event::expired) && ended(content));
    if (!is_done) defer(at);
  }

  // Where an order has the length of its id: behind its inner extension, if it has one.
  static size_t id_at(View order) {
    size_t at = state::id;
    if (little<uint8_t>(order, at) != state::inner_mark) return at;
    at += 1 + state::inner_fixed;
    for (int text = 0; text < state::inner_texts; ++text) at += 1u + little<uint8_t>(order, at);
    return at;
  }
  static View id(View order) {
    size_t at = id_at(order);
    return order.substr(at + 1, little<uint8_t>(order, at));
  }
  bool owns(View order) const {
    return little<uint32_t>(order, state::member) == member_id && id(order).starts_with(prefix);
  }
  bool is_reduced(View order) const { return owns(order) && id(order).size() > prefix.size() + kToken; }

  void send(std::string& packet, char kind, View order) {
    const char head[] = {'\0', static_cast<char>(packet.size() - 2), 'S', kind};
    put_bytes(packet, 0, {head, sizeof head});
    put(packet, report::time, time);
    put_bytes(packet, report::token, kBlankToken);
    put_bytes(packet, report::token, id(order).substr(prefix.size(), kToken));
    emit(packet);
  }

  bool accepted(View order) {
    if (!owns(order) || is_reduced(order) || order[state::type] != kLimit || little<uint64_t>(order, state::expiry))
      return false;
    std::string key(order.substr(0, state::qty));
    key.resize(state::id + 1);
    put<uint64_t>(key, 0, 0);
    put<uint32_t>(key, state::session, 0);
    std::string packet = accepted_of(key);
    if (packet.empty()) return false;
    put(packet, report::shares, shares(little<int64_t>(order, state::leaves)));
    put(packet, report::price, price(little<int64_t>(order, state::price)));
    put(packet, report::reference, __builtin_bswap64(little<uint64_t>(order, 0)));
    send(packet, 'A', order);
    return true;
  }

  bool executed(View content) {
    View buy = content.substr(trade::buy), sell = buy.substr(id_at(buy) + 1 + id(buy).size());
    if (is_reduced(buy) || is_reduced(sell)) return false;
    char aggressor = content[trade::aggressor];
    for (View order : {buy, sell}) {
      if (!owns(order)) continue;
      std::string packet(execution::size, '\0');
      put(packet, execution::shares, shares(little<int64_t>(content, trade::qty)));
      put(packet, execution::price, price(little<int64_t>(content, trade::price)));
      packet[execution::liquidity] = aggressor == order[state::side] ? 'R' : aggressor ? 'A' : 'O';
      put(packet, execution::match, __builtin_bswap64(little<uint64_t>(content, 0)));
      send(packet, 'E', order);
    }
    return true;
  }

  bool ended(View content) {
    View order = content.substr(canceled::order);
    if (!owns(order) || is_reduced(order)) return false;
    std::string packet(cancellation::size, '\0');
    put(packet, cancellation::shares, shares(little<int64_t>(content, canceled::qty)));
    packet[cancellation::reason] = cancel_codes.at(little<uint8_t>(content, 0));
    send(packet, 'C', order);
    return true;
  }
};

}  // namespace lockstep::ouch
