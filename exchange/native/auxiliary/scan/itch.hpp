// Encodes book changes as ITCH 5.0 messages, each preceded by its length as in MoldUDP64.
#pragma once

#include <set>
#include <string>

#include "order_queues.hpp"

namespace lockstep::scan {

// Writes order book changes as ITCH 5.0 messages, and lists the instruments whose values do not fit.
class ItchEncoder {
 public:
  // As `Encoding` in exchange/services/itch/feed.py.
  enum Option { kOmitUnfit = 1, kOrderIds = 2, kNoCrosses = 4 };

  std::string out;
  std::set<int64_t> unfit;  // instruments with a value that the format cannot hold

  // `symbols` has eight bytes per instrument id; zeros for an instrument that is not on the feed.
  ItchEncoder(std::string_view symbols, int options) : symbols_(symbols), options_(options) {}

  void put(const BookChange& c) {
    auto id = static_cast<size_t>(c.instrument_id);
    if (id >= symbols_.size() / 8 || !symbols_[id * 8]) return;
    if (c.action == BookChange::kCross && options_ & kNoCrosses) return;
    bool omits = options_ & kOmitUnfit;
    int64_t largest = omits && c.action != BookChange::kAdd ? c.qty + c.remaining : c.qty;
    if (fits(c.price) && fits(c.trade_price) && largest <= UINT32_MAX) return write(c);
    unfit.insert(c.instrument_id);
    if (omits) write_what_fits(c, largest);
  }

 private:
  static constexpr int64_t kPriceUnit = 100'000, kDayNs = 86'400'000'000'000;

  // Receivers hold an order exactly while its price and displayed quantity fit.
  void write_what_fits(BookChange c, int64_t former_qty) {
    auto write_as = [&](BookChange::Action action) {
      c.action = action;
      write(c);
    };
    if (!c.reference) {
      if (c.action == BookChange::kCross && fits(c.trade_price)) write(c);  // it has 64 bits
      return;
    }
    if (fits(c.price) && former_qty <= UINT32_MAX) return write_as(BookChange::kCancel);
    if (c.action == BookChange::kExecute && fits(c.trade_price) && c.qty <= UINT32_MAX) write_as(BookChange::kPrint);
    c.qty = c.remaining;
    if (fits(c.price) && c.qty && c.qty <= UINT32_MAX) write_as(BookChange::kAdd);
  }

  void write(const BookChange& c) {
    uint64_t stock =
        __builtin_bswap64(load<uint64_t>(reinterpret_cast<const uint8_t*>(symbols_.data()) + c.instrument_id * 8));
    int64_t price = c.price / kPriceUnit, traded = c.trade_price / kPriceUnit;
    int64_t reference = options_ & kOrderIds ? c.order_id : c.reference;
    switch (c.action) {
      case BookChange::kAdd:
        return message<8, 1, 4, 8, 4>('A', c, reference, c.side == Side::BUY_ ? 'B' : 'S', c.qty, stock, price);
      case BookChange::kExecute: return message<8, 4, 8>('E', c, reference, c.qty, c.trade_id);
      case BookChange::kCancel:
        return c.remaining ? message<8, 4>('X', c, reference, c.qty) : message<8>('D', c, reference);
      case BookChange::kCrossExecute: return message<8, 4, 8, 1, 4>('C', c, reference, c.qty, c.trade_id, 'N', traded);
      case BookChange::kPrint: return message<8, 1, 4, 8, 4, 8>('P', c, 0, 'B', c.qty, stock, traded, c.trade_id);
      case BookChange::kCross: return message<8, 8, 4, 8, 1>('Q', c, c.qty, stock, traded, c.trade_id, cross_type(c));
      default: return message<8>('B', c, c.trade_id);
    }
  }

  static bool fits(int64_t price) { return price >= 0 && price % kPriceUnit == 0 && price / kPriceUnit <= UINT32_MAX; }
  static char cross_type(const BookChange& c) {
    if (c.phase == Phase::CLOSING_AUCTION_) return 'C';
    return c.phase == Phase::OPENING_AUCTION_ || c.phase == Phase::PRE_OPEN_ ? 'O' : 'H';
  }
  template <size_t... sizes>
  void message(char type, const BookChange& c, auto... values) {
    constexpr size_t length = (11 + ... + sizes);
    char bytes[2 + length], *at = bytes;
    auto big_endian = [&](size_t size, auto value) {
      while (size--) *at++ = static_cast<char>(static_cast<uint64_t>(value) >> size * 8);
    };
    big_endian(2, length);
    big_endian(1, type);
    big_endian(2, c.instrument_id);
    big_endian(2, 0);
    big_endian(6, c.ts_ns % kDayNs);
    (big_endian(sizes, values), ...);
    out.append(bytes, sizeof bytes);
  }

  std::string_view symbols_;
  int options_;
};

}  // namespace lockstep::scan
