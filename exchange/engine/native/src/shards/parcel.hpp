// A symbol in transit. The reference engine's shards/parcel.py describes its bytes.
#pragma once

#include "shards/funds.hpp"

namespace lockstep {

inline constexpr std::string_view kParcels = "shard.parcel";

struct Parcel {
  std::vector<MovedSymbol> head;
  std::vector<TrailRow> trail;
  std::vector<LateMinuteRow> late;
  std::vector<ScheduleStep> schedule;
  std::vector<FeeSchedule> fees;
  std::vector<Restriction> restrictions;
  std::vector<QuoteProtection> protections;
  std::vector<MovedAccount> accounts;
  std::vector<MovedOrder> orders;
  std::vector<QueueRow> places;
  std::vector<TriggeredRow> triggered;
  std::vector<BracketExit> exits;
  std::vector<UsedId> used_ids;
  // From rules version 10 on:
  std::vector<MarginTerms> margins;
  std::vector<MatchingRules> matching;
  std::vector<PositionLimitAdjusted> position_limits;
  std::vector<PairRow> earlier_ids;
  std::vector<ValuationChanged> valuations;  // from rules version 11 on, unless it is empty
  // From rules version 12 on, unless all are empty:
  std::vector<TradingHours> hours;
  std::vector<PriceDiscovery> discovery;
  std::vector<MovedAccount> credit;  // see moved_credit.hpp

  [[gnu::cold]] void pack(Out& out, uint32_t rules_version) {
    auto write = [&](const auto& rows) {
      out.room(8);
      out.u64(rows.size());
      for (const auto& row : rows) put_row(out, row);
      return true;
    };
    each(write);
    if (rules_version >= kRules10) each_newer(write);
    bool has_annex = !hours.empty() || !discovery.empty() || !credit.empty();
    if (!valuations.empty() || has_annex) write(valuations);
    if (has_annex) {
      write(hours);
      write(discovery);
      write(credit);
    }
    out.room(16);
    xxh3::digest_bytes(xxh3::hash128(out.data(), out.size()), out.at());
    out.skip(16);
  }
  // False if the bytes are damaged, incomplete or of newer rules. The rows point into them.
  [[gnu::cold]] bool unpack(const std::string& data, uint32_t rules_version) {
    if (data.size() < 16) return false;
    auto* begin = reinterpret_cast<const uint8_t*>(data.data());
    size_t size = data.size() - 16;
    uint8_t digest[16];
    xxh3::digest_bytes(xxh3::hash128(begin, size), digest);
    if (std::memcmp(digest, begin + size, 16)) return false;
    In in(begin, begin + size);
    auto read = [&](auto& rows) {
      if (in.left() < 8) return false;
      for (uint64_t count = in.u64(); count; --count) {
        if (in.left() < 2) return false;
        size_t length = in.u16();
        if (in.left() < length) return false;
        In row(in.at(), in.at() + length);
        row.rules_version = std::max(rules_version, kRules10);
        if (!get(row, rows.emplace_back()) || !row.at_end("row")) return false;
        in.skip(length);
      }
      return true;
    };
    auto read_newer = [&](auto& rows, uint32_t since = kRules10) {
      return !in.left() || (rules_version >= since && read(rows));
    };
    return each(read) && each_newer(read_newer) && read_newer(valuations, kRules11) && read_newer(hours, kRules12) &&
           read_newer(discovery, kRules12) && read_newer(credit, kRules12) && head.size() == 1;
  }

 private:
  template <class F>
  bool each(F&& f) {
    return f(head) && f(trail) && f(late) && f(schedule) && f(fees) && f(restrictions) && f(protections) &&
           f(accounts) && f(orders) && f(places) && f(triggered) && f(exits) && f(used_ids);
  }
  template <class F>
  bool each_newer(F&& f) {
    return f(margins) && f(matching) && f(position_limits) && f(earlier_ids);
  }
};

inline std::vector<Listing*> active_listings(const State& s) {
  std::vector<Listing*> found = s.all_listings();
  std::erase_if(found, [](Listing* l) { return l->is_retired(); });
  return found;
}

}  // namespace lockstep
