// A map or set that takes one pointer until its first element. Most accounts never fill theirs.
#pragma once

#include <memory>
#include <utility>

namespace lockstep {

// The first insertion invalidates `end()`.
template <class Table>
class Lazy {
  using Key = typename Table::key_type;

 public:
  bool empty() const { return !table_ || table_->empty(); }
  bool contains(const Key& key) const { return table_ && table_->contains(key); }
  auto begin() const { return existing().begin(); }
  auto end() const { return existing().end(); }
  auto find(const Key& key) const { return existing().find(key); }
  auto lower_bound(const Key& key) const { return existing().lower_bound(key); }

  auto& operator[](const Key& key) { return created()[key]; }
  auto insert(const Key& key) { return created().insert(key); }
  template <class... Arguments>
  auto try_emplace(const Key& key, Arguments&&... arguments) {
    return created().try_emplace(key, std::forward<Arguments>(arguments)...);
  }
  void erase(const auto& key_or_place) {
    if (table_) table_->erase(key_or_place);
  }
  void clear() {
    if (table_) table_->clear();
  }

 private:
  Table& existing() const { return table_ ? *table_ : none_; }
  Table& created() { return *(table_ ? table_ : table_ = std::make_unique<Table>()); }

  static inline Table none_;  // never changed
  std::unique_ptr<Table> table_;
};

}  // namespace lockstep
