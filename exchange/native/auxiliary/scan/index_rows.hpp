// Builds the event index's records for a run of batches: the twin of `grouped_plain` in feeds/index/index_groups.py.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "order_marks.hpp"
#include "overview.hpp"

namespace lockstep::scan {

// Collects the event index's keys of consecutive batches, and groups them into records to store.
class IndexRows {
 public:
  // A key and value to store in the event index.
  struct IndexRecord {
    size_t batch;  // the place in the run of the batch that owns it
    std::string key, value;
  };
  std::vector<IndexRecord> stored;

  explicit IndexRows(size_t group_bytes) : group_bytes_(group_bytes) {}

  // The next batch, but for its busts and corrections. False for bytes that are no batch.
  bool add(std::string_view raw) {
    Batch batch(raw);
    Overview found;
    OrderMarks marks;
    uint64_t retired = 0;
    bool is_leading = true;
    auto take = [&](const Record& r) {
      if (is_leading && r.kind != EventKind::HISTORY_STARTED_) {
        is_leading = false;
        if (r.kind == EventKind::TRADES_RETIRED_ && r.end - r.begin >= 8)
          retired = load<uint64_t>(raw.data() + r.begin);
      }
      return found.take(batch, r);
    };
    if (!batch.each(take) || !marks.scan(batch)) return false;
    first_seq_ = load<uint64_t>(raw.data() + 24);
    for (const FirstTrade& one : found.first_trades) put('T', one.instrument_id, one.trade_id, big(one.seq));
    for (uint32_t id : found.members) put('M', id, first_seq_, "");
    for (uint32_t id : found.accounts) put('A', id, first_seq_, "");
    for (auto& [no, page] : marks.pages)
      put('O', static_cast<uint32_t>(no), first_seq_,
          {reinterpret_cast<const char*>(page.slots.data()), 2 * page.slots.size()});
    if (retired) put('X', 0, retired, big(first_seq_));
    ++batch_;
    return true;
  }

  void finish() {
    for (auto& [whose, group] : open_) close(whose, group);
  }

 private:
  using Whose = std::pair<char, uint32_t>;
  // The rows of one kind and owner that will share a record.
  struct Group {
    std::string rows;
    size_t count = 0, batch = 0;
    uint64_t number = 0;
  };
  static constexpr size_t kRowHead = 20;

  template <class T>
  static std::string big(T value) {
    std::string bytes(sizeof value, '\0');
    for (size_t at = sizeof value; at--; value >>= 8) bytes[at] = static_cast<char>(value & 0xFF);
    return bytes;
  }

  void put(char kind, uint32_t owner, uint64_t number, std::string_view value) {
    Group& group = open_[{kind, owner}];
    if (number <= group.number || group.rows.size() + kRowHead + value.size() > group_bytes_)
      close({kind, owner}, group);
    group.rows.append(big(number)).append(big(first_seq_));
    group.rows.append(big(static_cast<uint32_t>(value.size()))).append(value);
    group.number = number;
    group.batch = batch_;
    ++group.count;
  }

  void close(Whose whose, Group& group) {
    if (!group.count) return;
    bool is_single = group.count == 1;
    char kind = is_single ? whose.first : static_cast<char>(whose.first - 'A' + 'a');
    stored.push_back(
        {group.batch, kind + big(whose.second) + big(group.number), group.rows.substr(is_single ? kRowHead : 0)});
    group = {};
  }

  size_t group_bytes_, batch_ = 0;
  uint64_t first_seq_ = 0;
  std::map<Whose, Group> open_;
};

}  // namespace lockstep::scan
