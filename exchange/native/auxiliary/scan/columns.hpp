// Copies fields of event records into columns, by a plan made from the layout tables.
#pragma once

#include <algorithm>
#include <array>
#include <string>
#include <utility>
#include <vector>

#include "event_batch.hpp"

namespace lockstep::scan {

// One step of a scan's plan, which copies a field of an event into a column: `_STEP` in event_columns.py.
struct ColumnStep {
  enum Source : uint16_t { kFixed, kString, kHead, kAbsent, kInner, kInnerEnd };
  static constexpr uint16_t kSkip = 0xFFFF;
  uint16_t kind, source, offset, size, column;
};

// A growing column of fixed-width values, or of strings with their offsets.
class Column {
 public:
  size_t width = 0;  // 0 = strings
  std::vector<int64_t> offsets{0};

  std::string_view data() const { return {buffer_.data(), used_}; }

  // A value narrower than the column is padded with zeros.
  void put(const char* from, size_t size) {
    size_t end = used_ + std::max(size, width);
    if (end > buffer_.size()) buffer_.resize(2 * end);
    char* to = buffer_.data() + std::exchange(used_, end);
    if (size == 8)
      std::memcpy(to, from, 8);  // a constant size needs no call
    else if (size == 4)
      std::memcpy(to, from, 4);
    else if (size == 1)
      *to = *from;
    else if (size)
      std::memcpy(to, from, size);
    if (!width) offsets.push_back(static_cast<int64_t>(end));
  }

 private:
  std::string buffer_;
  size_t used_ = 0;
};

// Converts event records into columns by following a plan.
class ColumnScan {
 public:
  std::vector<Column> columns;

  bool plan(std::string_view steps, std::string_view widths) {
    for (char width : widths) columns.emplace_back().width = static_cast<uint8_t>(width);
    for (; steps.size() >= sizeof(ColumnStep); steps.remove_prefix(sizeof(ColumnStep))) {
      ColumnStep step;
      std::memcpy(&step, steps.data(), sizeof step);
      if (step.kind >= steps_.size()) return false;
      if (step.column != ColumnStep::kSkip && step.column >= columns.size()) return false;
      steps_[step.kind].push_back(step);
    }
    return steps.empty();
  }

  bool scan(std::string_view raw) {
    Batch batch(raw);
    return batch.each([&](const Record& r) {
      const auto& steps = steps_[static_cast<size_t>(r.kind)];
      if (steps.empty()) return true;
      const uint64_t head[] = {r.seq, batch.ts_ns(), batch.log_index(), r.command_no, static_cast<uint64_t>(r.kind)};
      size_t base = r.begin;  // offsets count from the end of the previous string
      bool is_absent = false;  // the steps are of an inner extension that the record lacks
      for (const ColumnStep& step : steps) {
        const char* from = "";
        size_t at = base + step.offset, size = step.size;
        if (step.source == ColumnStep::kHead) {
          if (step.offset + size > sizeof head) return false;
          from = reinterpret_cast<const char*>(head) + step.offset;
        } else if (step.source == ColumnStep::kInner) {
          if (at >= r.end) return false;
          is_absent = static_cast<uint8_t>(raw[at]) != kExtensionMark;
          base = at + !is_absent;
        } else if (step.source == ColumnStep::kInnerEnd) {
          if (!std::exchange(is_absent, false)) base = at;
        } else if (step.source == ColumnStep::kAbsent || is_absent) {
          size = 0;
        } else {
          if (step.source == ColumnStep::kString) {
            if (at >= r.end) return false;
            size = static_cast<uint8_t>(raw[at++]);
            base = at + size;
          }
          if (at + size > r.end) return false;
          from = raw.data() + at;
        }
        if (step.column != ColumnStep::kSkip) columns[step.column].put(from, size);
      }
      return true;
    });
  }

 private:
  std::array<std::vector<ColumnStep>, 256> steps_;
};

}  // namespace lockstep::scan
