// Transposes event batches into byte planes. `to_planes_plain` in event_planes.py is the specification.
#pragma once

#include <string_view>
#include <unordered_map>
#include <vector>

#include "event_batch.hpp"
#include "vectors.hpp"

namespace lockstep::history {

// Rows of equal size that are transposed together. Plane n holds byte n of each row.
struct Group {
  size_t size;
  std::vector<const char*> rows;

  // `planes` has `size` buffers of `rows.size()` bytes.
  void transpose(char* const* planes) const {
    constexpr size_t kTile = 16, kStripe = 256;
    size_t tiled = size >= kTile ? rows.size() / kTile * kTile : 0;
    for (size_t first = 0; first < tiled; first += kStripe)
      for (size_t column = 0; column < size; column += kTile)
        for (size_t row = first; row < std::min(first + kStripe, tiled); row += kTile)
          transpose_tile(row, std::min(column, size - kTile), planes);
    for (size_t column = 0; column < size; ++column)
      for (size_t row = tiled; row < rows.size(); ++row) planes[column][row] = rows[row][column];
  }

 private:
  // Four perfect shuffles transpose 16 by 16 bytes.
  void transpose_tile(size_t row, size_t column, char* const* planes) const {
    using Bytes = uint8_t __attribute__((vector_size(16)));
    Bytes tile[16], mixed[16];
    for (size_t n = 0; n < 16; ++n) std::memcpy(&tile[n], rows[row + n] + column, 16);
    for (size_t pass = 0; pass < 4; ++pass) {
      for (size_t n = 0; n < 8; ++n) {
        mixed[2 * n] =
            LOCKSTEP_SHUFFLE(Bytes, tile[n], tile[n + 8], 0, 16, 1, 17, 2, 18, 3, 19, 4, 20, 5, 21, 6, 22, 7, 23);
        mixed[2 * n + 1] =
            LOCKSTEP_SHUFFLE(Bytes, tile[n], tile[n + 8], 8, 24, 9, 25, 10, 26, 11, 27, 12, 28, 13, 29, 14, 30, 15, 31);
      }
      std::memcpy(tile, mixed, sizeof tile);
    }
    for (size_t n = 0; n < 16; ++n) std::memcpy(planes[column + n] + row, &tile[n], 16);
  }
};

// Sorts event batches into groups of rows: the batch heads, each record's group number, and then the records by length
// and kind.
class BytePlanes {
 public:
  std::vector<Group> groups{{kBatchHead, {}}, {kNumberBytes, {}}};

  // False if a batch is damaged.
  bool sort(const std::vector<std::string_view>& batches) {
    for (std::string_view raw : batches) {
      Batch batch(raw);
      groups[0].rows.push_back(raw.data());
      bool fine = batch.each([&](const Record& r) {
        std::string_view record = batch.bytes_of(r);
        auto key = static_cast<uint32_t>(record.size() << 8 | static_cast<size_t>(r.kind));
        auto [found, is_new] = numbers_.try_emplace(key, static_cast<uint32_t>(groups.size()));
        if (is_new) groups.push_back({record.size(), {}});
        groups[1].rows.push_back(reinterpret_cast<const char*>(&found->second));
        groups[found->second].rows.push_back(record.data());
        return true;
      });
      if (!fine) return false;
    }
    return true;
  }

 private:
  static constexpr size_t kNumberBytes = 3;
  std::unordered_map<uint32_t, uint32_t> numbers_;  // its values keep their addresses
};

}  // namespace lockstep::history
