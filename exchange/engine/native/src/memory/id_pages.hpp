// 32-bit values by an id that counts up. A page of ids is an array while it is well filled and a
// sorted list otherwise, so a few long-lived values do not hold much memory. Pages are in one table;
// those far below it, as from before a fork of the history, are in a map.
#pragma once

#include <algorithm>
#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "load.hpp"

namespace lockstep {

// Which members occur in a page of orders, by the last bits of their ids: none is missed, and up to
// 1024 members are told apart. Whoever looks for the orders of one passes over the other pages.
class MemberMarks {
 public:
  void add(uint32_t member_id) { word(member_id) |= bit(member_id); }
  bool may_have(uint32_t member_id) const { return !member_id || (words_[member_id / 64 % kWords] & bit(member_id)); }

 private:
  static constexpr size_t kWords = 16;
  static uint64_t bit(uint32_t member_id) { return uint64_t{1} << member_id % 64; }
  uint64_t& word(uint32_t member_id) { return words_[member_id / 64 % kWords]; }
  uint64_t words_[kWords] = {};
};

class IdPages {
 public:
  size_t size() const { return size_; }
  // 0 = none.
  [[gnu::always_inline]] uint32_t find(uint64_t id) const {
    Page* page = page_of(id);
    if (!page) return 0;
    return page->dense ? page->dense[id & kMask] : page->find_listed(id & kMask);
  }
  void prefetch(uint64_t id) const {
    if (Page* page = page_of(id); page && page->dense) lockstep::prefetch(&page->dense[id & kMask]);
  }
  // Under an id that has no value.
  [[gnu::always_inline]] void put(uint64_t id, uint32_t value, uint32_t member_id) {
    Page* page = page_of(id);
    if (!page) [[unlikely]]
      page = open(id >> kShift);
    if (page->dense) [[likely]]
      page->dense[id & kMask] = value;
    else
      page->put_listed(id & kMask, value);
    page->members.add(member_id);
    ++page->count;
    ++size_;
  }
  // An id that has a value.
  [[gnu::always_inline]] void erase(uint64_t id) {
    Page& page = *page_of(id);
    (page.dense ? page.dense[id & kMask] : page.place_of(id & kMask)->value) = 0;
    --size_;
    if (--page.count <= kFew) [[unlikely]]
      shrink(id >> kShift);
  }
  // By id, while `f` returns true. Pages without values of the member (0 = any) are skipped.
  template <class F>
  void each_from(uint64_t id, uint32_t member_id, F&& f) const {
    auto goes_on = [&](uint64_t no, Page* page) {
      if (!page || !page->members.may_have(member_id)) return true;
      uint32_t from = no == id >> kShift ? id & kMask : 0;
      for (uint32_t at = from; page->dense && at <= kMask; ++at)
        if (page->dense[at] && !f(page->dense[at])) return false;
      for (const Listed& one : page->in_order())
        if (one.at >= from && one.value && !f(one.value)) return false;
      return true;
    };
    for (auto far = far_.lower_bound(id >> kShift); far != far_.end(); ++far)
      if (!goes_on(far->first, far->second.get())) return;
    for (uint64_t no = std::max(id >> kShift, first_); no - first_ < table_.size(); ++no)
      if (!goes_on(no, table_[no - first_].get())) return;
  }

 private:
  static constexpr int kShift = 12;
  static constexpr uint32_t kMask = (1 << kShift) - 1, kFew = 256, kMany = 384;
  static constexpr uint64_t kGapMax = 1 << 12;  // pages
  struct Listed {
    uint32_t at, value;  // value 0 = erased
  };
  struct Page {
    std::unique_ptr<uint32_t[]> dense;
    uint32_t count = 0;
    std::vector<Listed> listed;
    uint32_t sorted = 0;  // of `listed`; the rest waits for a reader, as most pages turn dense before
    MemberMarks members;

    std::vector<Listed>& in_order() {
      for (; sorted < listed.size(); ++sorted) {
        auto end = listed.begin() + sorted;
        Listed one = *end;
        auto place = std::ranges::lower_bound(listed.begin(), end, one.at, {}, &Listed::at);
        std::move_backward(place, end, end + 1);
        *place = one;
      }
      return listed;
    }
    [[gnu::noinline]] std::vector<Listed>::iterator place_of(uint32_t at) {
      return std::ranges::lower_bound(in_order(), at, {}, &Listed::at);
    }
    [[gnu::noinline]] uint32_t find_listed(uint32_t at) {
      auto found = place_of(at);
      return found != listed.end() && found->at == at ? found->value : 0;
    }
    [[gnu::noinline]] void put_listed(uint32_t at, uint32_t value) {
      listed.push_back({at, value});
      if (listed.size() > kMany) make_dense();
    }
    void make_dense() {
      dense = std::make_unique<uint32_t[]>(kMask + 1);
      for (const Listed& one : std::exchange(listed, {}))
        if (one.value) dense[one.at] = one.value;
      sorted = 0;
    }
    void make_listed() {
      std::erase_if(in_order(), [](const Listed& one) { return !one.value; });
      for (uint32_t at = 0; dense && at <= kMask; ++at)
        if (dense[at]) listed.push_back({at, dense[at]});
      dense.reset();
      listed.shrink_to_fit();
      sorted = static_cast<uint32_t>(listed.size());
    }
  };

  [[gnu::always_inline]] Page* page_of(uint64_t id) const {
    uint64_t no = (id >> kShift) - first_;
    if (no < table_.size()) [[likely]]
      return table_[no].get();
    return far_page(id >> kShift);
  }
  [[gnu::noinline]] Page* far_page(uint64_t no) const {
    auto found = far_.find(no);
    return found == far_.end() ? nullptr : found->second.get();
  }
  [[gnu::noinline]] Page* open(uint64_t no) {
    if (no > first_ + table_.size() + kGapMax) {
      for (auto& page : std::exchange(table_, {}))
        if (uint64_t at = first_++; page && page->count) far_[at] = std::move(page);
    }
    if (table_.empty()) first_ = no;
    uint64_t apart = no < first_ ? first_ - no : no - first_;
    if (no < first_ && (apart > kGapMax || (!far_.empty() && no <= far_.rbegin()->first)))
      return (far_[no] = std::make_unique<Page>()).get();
    size_t pages = table_.size();
    bool is_newest = no >= first_ + pages;
    if (is_newest) table_.resize(apart + 1);
    if (no < first_) {
      table_.resize(pages + apart);
      std::rotate(table_.begin(), table_.begin() + static_cast<ptrdiff_t>(pages), table_.end());
      first_ = no;
    }
    Page* page = (table_[no - first_] = std::make_unique<Page>()).get();
    if (is_newest) page->make_dense();
    if (is_newest && pages && table_[pages - 1]->count <= kFew) shrink(first_ + pages - 1);
    return page;
  }
  [[gnu::noinline]] void shrink(uint64_t no) {
    if (no + 1 == first_ + table_.size()) return;  // the newest page is still filling
    Page& page = *page_of(no << kShift);
    if (page.count) {
      if (page.dense || page.count <= page.listed.size() / 4) page.make_listed();
      return;
    }
    if (far_.erase(no)) return;
    table_[no - first_].reset();
    auto used = std::ranges::find_if(table_, [](auto& one) { return one != nullptr; });
    first_ += static_cast<uint64_t>(used - table_.begin());
    table_.erase(table_.begin(), used);
  }

  std::vector<std::unique_ptr<Page>> table_;
  std::map<uint64_t, std::unique_ptr<Page>> far_;  // by page number, all below first_
  uint64_t first_ = 0;
  size_t size_ = 0;
};

}  // namespace lockstep
