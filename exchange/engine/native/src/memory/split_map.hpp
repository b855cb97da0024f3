// A hash map by 64-bit keys in many parts, so that no insertion rehashes millions of elements.
#pragma once

#include <array>
#include <cstdint>
#include <unordered_map>

#include "memory/lazy.hpp"

namespace lockstep {

template <class Value>
class SplitMap {
 public:
  // Null if there is none.
  const Value* find(uint64_t key) const {
    const Part& part = parts_[part_of(key)];
    auto found = part.find(key);
    return found == part.end() ? nullptr : &found->second;
  }
  Value& operator[](uint64_t key) { return parts_[part_of(key)][key]; }
  void erase(uint64_t key) { parts_[part_of(key)].erase(key); }

 private:
  using Part = Lazy<std::unordered_map<uint64_t, Value>>;
  static constexpr int kPartBits = 10;
  static size_t part_of(uint64_t key) { return key * 0x9E3779B97F4A7C15ull >> (64 - kPartBits); }

  std::array<Part, 1 << kPartBits> parts_;
};

}  // namespace lockstep
