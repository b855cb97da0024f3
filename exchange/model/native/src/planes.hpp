// Event batches as byte planes; exchange/services/history/event_planes.py is the specification.
#pragma once

#include <string>
#include <unordered_map>
#include <vector>

#include "event_batch.hpp"

namespace lockstep {

class Planes {
 public:
  std::vector<std::vector<std::string>> groups;

  // The batch must stay alive until `finish`.
  bool add(std::string_view raw) {
    Batch batch(raw);
    rows_[0].push_back(raw.substr(0, kBatchHead));
    return batch.each([&](const Record& r) {
      std::string_view row = batch.bytes_of(r);
      auto [at, is_new] =
          numbers_.try_emplace(row.size() << 8 | static_cast<size_t>(r.kind), rows_.size());
      if (is_new) rows_.emplace_back();
      rows_[1].emplace_back(reinterpret_cast<const char*>(&at->second), 3);
      rows_[at->second].push_back(row);
      return true;
    });
  }

  void finish() {
    constexpr size_t kRowsInCache = 128;
    for (const auto& rows : rows_) {
      auto& planes = groups.emplace_back(rows.empty() ? 3 : rows[0].size());
      for (std::string& plane : planes) plane.resize(rows.size());
      const std::string_view* row = rows.data();
      for (size_t first = 0; first < rows.size(); first += kRowsInCache)
        for (size_t n = 0, end = std::min(first + kRowsInCache, rows.size()); n < planes.size(); ++n) {
          char* plane = planes[n].data();
          for (size_t i = first; i < end; ++i) plane[i] = row[i][n];
        }
    }
  }

 private:
  std::unordered_map<size_t, size_t> numbers_;
  std::vector<std::vector<std::string_view>> rows_{2};
};

}  // namespace lockstep
