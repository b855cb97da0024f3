// The compact records of retired client order ids: one queue of chunks per member, oldest first.
//
// Expiry only moves a queue's `first` position; `collect` frees a few records per entry, which
// changes nothing that can be observed.
#pragma once

#include <deque>

#include "memory/id_pages.hpp"
#include "orders/client_ids.hpp"

namespace lockstep {

// A RetiredId. The last id of an order has no reason, and only that id has an instrument. An order
// id is kept without the shard's `id_base`.
struct [[gnu::packed]] PackedId {
  uint64_t key;
  uint64_t ref : 48, outcome : 4, ord_status : 4;
  uint32_t instrument_id : 22;  // or the reason
  uint32_t is_aged : 1, is_day_trade : 1;
  uint32_t fingerprint;

  uint16_t reason() const { return ord_status ? 0 : uint16_t(instrument_id); }
  uint64_t full_ref(uint64_t id_base) const { return ref && outcome != EventKind::REJECTED_ ? id_base + ref : ref; }
  RetiredId row(uint64_t id_base) const {
    return {key,
            fingerprint,
            uint8_t(outcome),
            reason(),
            full_ref(id_base),
            uint8_t(is_aged),
            uint8_t(ord_status),
            ord_status ? instrument_id : 0u,
            uint8_t(is_day_trade)};
  }
};
static_assert(sizeof(PackedId) == ClientIdTable::kRetiredSize);

class RetiredIds {
 public:
  uint64_t id_base = 0;
  // Under rules version 10, runs before this second may have keys of version 9; 0 = none has.
  uint64_t former_keys_before = 0;

  explicit RetiredIds(ClientIdTable& table) : index_(table) { table.retired = region_.begin(); }

  size_t size() const { return size_; }
  // Of ids with the same key the newest counts, wherever the table has put them.
  const PackedId* find(uint32_t member_id, uint64_t key) const {
    uint32_t newest = 0;
    index_.find(key, [&](uint32_t found) {
      uint32_t place = found ^ kRetired;
      if (found & kRetired && chunks_[place / kChunk].member_id == member_id &&
          (!newest || position_of(place) > position_of(newest)))
        newest = place;
      return false;
    });
    return newest && is_visible(newest, member_id) ? records_ + newest : nullptr;
  }
  // The record of the last id of a member's order.
  const PackedId* order(uint32_t member_id, uint64_t order_id) const {
    uint32_t place = by_order_.find(order_id);
    return place && is_visible(place, member_id) ? records_ + place : nullptr;
  }
  // Records of orders by order id, while `f` returns true; member 0 = any.
  template <class F>
  void each_order(uint32_t member_id, uint64_t from, F&& f) const {
    by_order_.each_from(from, member_id, [&](uint32_t place) {
      uint32_t owner = member_id ? member_id : chunks_[place / kChunk].member_id;
      return !is_visible(place, owner) || f(records_[place]);
    });
  }
  // Appends a record and returns its place, which the caller enters in the table.
  [[gnu::always_inline]] uint32_t append(uint32_t member_id, uint64_t second, const RetiredId& r,
                                         bool is_released = false, bool starts_run = false) {
    if (member_id >= queues_.size() || !queues_[member_id]) [[unlikely]]
      add_queue(member_id);
    Queue& q = *queues_[member_id];
    Run* run = q.first == q.end ? nullptr : &q.runs.back();
    if (starts_run || !run || run->second != second || run->count == kRunMax || (q.released == q.end) != is_released)
        [[unlikely]]
      run = &q.runs.emplace_back(second, 0);
    ++run->count;
    if (q.end % kChunk == 0) [[unlikely]]
      add_chunk(q, member_id);
    auto place = static_cast<uint32_t>(q.tail * kChunk + q.end++ % kChunk);
    if (is_released) q.released = q.end;
    lockstep::prefetch(records_ + place + 8);
    records_[place] = {r.key,
                       r.ref & ~0ull >> 16,
                       r.outcome & 15u,
                       r.ord_status & 15u,
                       (r.ord_status ? r.instrument_id : r.reason) & 0x3FFFFFu,
                       r.is_aged & 1u,
                       r.is_day_trade & 1u,
                       r.fingerprint};
    ++size_;
    if (r.ord_status) by_order_.put(r.ref, place, member_id);
    return place | kRetired;
  }
  // Appends a record of a snapshot, which can be found by its key after `flush`.
  void add(uint32_t member_id, uint64_t second, const RetiredId& r, bool is_released = false, bool starts_run = false) {
    uint32_t place = append(member_id, second, r, is_released, starts_run);
    index_.prefetch(r.key);
    enter(std::exchange(pending_[size_ % kAhead], place));
  }
  // When a visible record was last active.
  uint64_t second_of(uint32_t member_id, const PackedId* record) const {
    const Queue& q = *queues_[member_id];
    uint64_t position = position_of(static_cast<uint32_t>(record - records_)), start = q.end;
    auto run = q.runs.rbegin();
    while ((start -= run->count) > position) ++run;
    return run->second;
  }
  // Frees an id for another order. Its record stays, under an unused key.
  void hide(uint32_t member_id, uint64_t key) {
    const PackedId* found = find(member_id, key);
    if (!found) return;
    auto place = static_cast<uint32_t>(found - records_);
    index_.erase(found->key, place | kRetired);
    records_[place].key = ~(found->key ^ found->full_ref(id_base));
    enter(place | kRetired);
  }
  // Calls `f(member_id, record)` for the runs since a second, while it returns true.
  template <class F>
  void each_since(uint64_t second, F&& f) const {
    bool goes_on = true;
    each_run([&](const RunRow& run, size_t count, auto& next) {
      for (; count && goes_on; --count)
        if (RetiredId record = next(); run.second >= second) goes_on = f(run.member_id, record);
    });
  }
  void flush() {
    for (uint32_t& place : pending_) enter(std::exchange(place, 0));
  }
  // Expires the runs before a second, but leaves each member at least `keep` ids.
  void expire(uint64_t before_second, uint64_t keep) {
    for (auto& q : queues_)
      while (q && !q->runs.empty()) {
        Run run = q->runs.front();
        if (run.second >= before_second || q->end - q->first - run.count < keep) break;
        if (q->collected == q->first) expired_.push_back(q.get());
        q->first += run.count;
        size_ -= run.count;
        q->runs.pop_front();
      }
    auto is_former = [&](auto& q) { return q && !q->runs.empty() && q->runs.front().second < former_keys_before; };
    if (former_keys_before && std::ranges::none_of(queues_, is_former)) former_keys_before = 0;
  }
  // Frees the aged ids up to a second for reuse.
  void release_aged(uint64_t through_second) {
    for (auto& q : queues_) {
      if (!q) continue;
      q->released = q->first;
      for (Run run : q->runs)
        if (run.second <= through_second) q->released += run.count;
    }
  }
  // The member with the most ids since a second, and their number.
  std::pair<uint32_t, uint64_t> busiest(uint64_t since_second) const {
    std::pair<uint32_t, uint64_t> most;
    for (uint32_t id = 0; id < queues_.size(); ++id) {
      if (!queues_[id]) continue;
      auto& runs = queues_[id]->runs;
      uint64_t count = 0;
      for (auto run = runs.rbegin(); run != runs.rend() && run->second >= since_second; ++run) count += run->count;
      if (count > most.second) most = {id, count};
    }
    return most;
  }
  // Frees up to `budget` expired records.
  void collect(size_t budget) {
    for (; budget && !expired_.empty(); --budget) {
      Queue& q = *expired_.back();
      auto place = static_cast<uint32_t>(q.head * kChunk + q.collected++ % kChunk);
      if (place % kChunk + kAhead < kChunk) index_.prefetch(records_[place + kAhead].key);
      index_.erase(records_[place].key, place | kRetired);
      if (records_[place].ord_status) by_order_.erase(id_base + records_[place].ref);
      if (q.collected % kChunk == 0) free_.push_back(std::exchange(q.head, chunks_[q.head].next));
      if (q.collected == q.first) expired_.pop_back();
    }
  }
  // Calls `f(run, count, next)` for each run; `f` calls `next()` once per record. No allocation.
  template <class F>
  void each_run(F&& f) const {
    for (uint32_t id = 0; id < queues_.size(); ++id) {
      if (!queues_[id]) continue;
      const Queue& q = *queues_[id];
      uint32_t chunk = q.head;
      uint64_t at = q.first;
      auto next = [&] {
        while (chunks_[chunk].position + kChunk <= at) chunk = chunks_[chunk].next;
        return records_[chunk * kChunk + at++ % kChunk].row(id_base);
      };
      for (Run run : q.runs) f(RunRow{id, run.second, at < q.released, {}}, uint16_t(run.count), next);
    }
  }

 private:
  static constexpr uint32_t kRetired = ClientIdTable::kRetired;
  static constexpr size_t kChunk = 256, kAhead = 16;
  struct Run {
    uint64_t second : 48, count : 16;
    Run(uint64_t when, uint64_t records) : second(when & ~0ull >> 16), count(records & 0xFFFF) {}
  };
  struct Chunk {
    uint64_t position;  // of its first record in the queue
    uint32_t member_id, next;
  };
  struct Queue {
    uint64_t collected = 0, first = 0, end = 0;  // positions, in this order
    uint64_t released = 0;  // aged ids before it are free again
    uint32_t head = 0, tail = 0;  // chunks; head 0 = none
    std::deque<Run> runs;
  };

  void enter(uint32_t place) {
    if (place) index_.put(records_[place ^ kRetired].key, place);
  }
  uint64_t position_of(uint32_t place) const { return chunks_[place / kChunk].position + place % kChunk; }
  bool is_visible(uint32_t place, uint32_t member_id) const {
    if (chunks_[place / kChunk].member_id != member_id) return false;
    const Queue& q = *queues_[member_id];
    uint64_t position = position_of(place);
    return position >= q.first && !(position < q.released && records_[place].is_aged);
  }
  [[gnu::noinline]] void add_queue(uint32_t member_id) {
    if (member_id >= queues_.size()) queues_.resize(member_id + 1);
    queues_[member_id] = std::make_unique<Queue>();
  }
  [[gnu::noinline]] void add_chunk(Queue& q, uint32_t member_id) {
    while (free_.empty()) {
      if (chunks_.size() == kRetired / kChunk) throw std::bad_alloc();
      region_.take(kChunk * sizeof(PackedId));
      if (!chunks_.empty()) free_.push_back(static_cast<uint32_t>(chunks_.size()));  // 0 = none
      chunks_.emplace_back();
    }
    uint32_t chunk = free_.back();
    free_.pop_back();
    chunks_[chunk] = {q.end, member_id, 0};
    (q.head ? chunks_[q.tail].next : q.head) = chunk;
    q.tail = chunk;
  }

  Region region_;
  PackedId* records_ = reinterpret_cast<PackedId*>(region_.begin());
  size_t size_ = 0;
  uint32_t pending_[kAhead] = {};  // not indexed yet: their buckets are being fetched
  std::vector<Chunk> chunks_;
  std::vector<uint32_t> free_;
  std::vector<std::unique_ptr<Queue>> queues_;  // by member id
  std::vector<Queue*> expired_;  // that have records to collect
  IdPages by_order_;
  ClientIdTable& index_;
};

}  // namespace lockstep
