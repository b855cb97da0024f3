// Splits the records of a batch by their owner. excerpt.py defines the bytes of an excerpt.
#pragma once

#include <span>
#include <unordered_map>
#include <vector>

#include "owners.hpp"

namespace lockstep::scan {

// Groups a batch's event records by owner, such as a member or an instrument, and writes them as excerpts.
class Excerpts {
 public:
  // The bytes of one event, with its sequence number.
  struct EventRecord {
    uint64_t seq;
    std::string_view record;
  };
  // The events of one owner. They are collected only if the caller wants that owner.
  struct Owner {
    uint32_t id;
    bool is_wanted;
    std::vector<EventRecord> found;
  };

  // `is_wanted` is asked once about each owner.
  template <class IsWanted>
  void add(uint32_t id, const EventRecord& found, IsWanted&& is_wanted) {
    auto [place, is_new] = places_.try_emplace(id, owners_.size());
    if (is_new) owners_.push_back({id, is_wanted(id), {}});
    Owner& owner = owners_[place->second];
    if (owner.is_wanted) owner.found.push_back(found);
  }
  // In the order in which they came.
  const std::vector<Owner>& owners() const { return owners_; }

  static size_t bytes_of(std::span<const EventRecord> part) {
    size_t size = 0;
    for (const EventRecord& one : part) size += sizeof one.seq + one.record.size();
    return size;
  }
  static void write(std::span<const EventRecord> part, Pen to) {
    for (const EventRecord& one : part) {
      to.u64(one.seq);
      to.raw(one.record.data(), one.record.size());
    }
  }

 private:
  std::vector<Owner> owners_;
  std::unordered_map<uint32_t, size_t> places_;
};

}  // namespace lockstep::scan
