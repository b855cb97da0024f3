// The records of a batch by whose they are; the bytes of an excerpt stand in excerpt.py.
#pragma once

#include <span>
#include <unordered_map>
#include <vector>

#include "owners.hpp"

namespace lockstep::scan {

class Excerpts {
 public:
  struct Found {
    uint64_t seq;
    std::string_view record;
  };
  struct Owner {
    uint32_t id;
    bool is_wanted;
    std::vector<Found> found;
  };

  // `is_wanted` is asked once about each owner.
  template <class IsWanted>
  void add(uint32_t id, const Found& found, IsWanted&& is_wanted) {
    auto [place, is_new] = places_.try_emplace(id, owners_.size());
    if (is_new) owners_.push_back({id, is_wanted(id), {}});
    Owner& owner = owners_[place->second];
    if (owner.is_wanted) owner.found.push_back(found);
  }
  // In the order in which they came.
  const std::vector<Owner>& owners() const { return owners_; }

  static size_t bytes_of(std::span<const Found> part) {
    size_t size = 0;
    for (const Found& one : part) size += sizeof one.seq + one.record.size();
    return size;
  }
  static void write(std::span<const Found> part, Pen to) {
    for (const Found& one : part) {
      to.u64(one.seq);
      to.raw(one.record.data(), one.record.size());
    }
  }

 private:
  std::vector<Owner> owners_;
  std::unordered_map<uint32_t, size_t> places_;
};

}  // namespace lockstep::scan
