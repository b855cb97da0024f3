// The replicated records, sorted by namespace and key.
#pragma once

#include <map>
#include <optional>

#include "records.gen.hpp"

namespace lockstep {

// The decimal number in a record's key or value; 0 if it is anything else.
inline uint64_t number_in(std::string_view text) {
  if (text.size() > kDigitsMax || text.find_first_not_of("0123456789") != text.npos) return 0;
  uint64_t number = 0;
  for (char digit : text) number = 10 * number + static_cast<uint64_t>(digit - '0');
  return number;
}

class RecordTable {
 public:
  size_t size() const { return rows_.size(); }
  size_t bytes() const { return bytes_; }

  // The views in the result are valid until that record changes.
  std::optional<StoredRecord> find(std::string_view space, std::string_view key) const {
    auto found = rows_.find(Name(space, key));
    return found == rows_.end() ? std::nullopt : std::optional(view(*found));
  }
  void put(const StoredRecord& r) {
    erase(r.namespace_, r.key);
    rows_[Name(r.namespace_, r.key)] = {r.version, r.ts_ns, std::string(r.value), std::string(r.request_id),
                                        std::string(r.operator_)};
    bytes_ += r.key.size() + r.value.size();
  }
  void erase(std::string_view space, std::string_view key) {
    if (auto node = rows_.extract(Name(space, key))) bytes_ -= key.size() + node.mapped().value.size();
  }
  // An empty namespace stands for all, a limit of 0 for no limit.
  template <class F>
  void each(std::string_view space, std::string_view start_key, int64_t limit, F&& f) const {
    for (auto at = rows_.lower_bound(Name(space, start_key)); at != rows_.end(); ++at) {
      if (!space.empty() && at->first.first != space) return;
      f(view(*at));
      if (--limit == 0) return;
    }
  }

 private:
  using Name = std::pair<std::string, std::string>;
  struct Row {
    uint64_t version, ts_ns;
    std::string value, request_id, operator_;
  };
  static StoredRecord view(const std::pair<const Name, Row>& entry) {
    auto& [name, r] = entry;
    return {r.version, r.ts_ns, name.first, name.second, r.value, r.request_id, r.operator_};
  }

  std::map<Name, Row> rows_;
  size_t bytes_ = 0;
};

}  // namespace lockstep
