// The bracket exits that still follow their entries (R3.7); the rules are in brackets.hpp.
#pragma once

#include <map>

#include "book/order.hpp"

namespace lockstep {

struct BracketBook {
  std::map<uint64_t, std::vector<BracketExit>> exits;  // by entry
  std::map<uint64_t, bool> touched;  // entries to revisit, and whether an exit has executed

  void add(Extras& of_order, const BracketExit& row) {
    of_order.parent_id = row.parent_id;
    exits[row.parent_id].push_back(row);
  }
  // The row of an exit that follows its entry.
  BracketExit* row_of(const Order* o) {
    auto found = exits.find(o->extras().parent_id);
    if (found == exits.end()) return nullptr;
    auto row = std::ranges::find(found->second, o->order_id, &BracketExit::order_id);
    return row == found->second.end() ? nullptr : &*row;
  }

  // The bracket's position has shrunk; returns how much of that an exit had covered.
  int64_t take_due(const Order* o, int64_t qty) {
    BracketExit* row = row_of(o);
    if (!row) return qty;
    int64_t taken = std::min(row->due_qty, qty);
    row->due_qty -= taken;
    return qty - taken;
  }

  // Any order executed or changed; if it is part of a bracket, that must be revisited.
  [[gnu::always_inline]] void note(const Order* o, int64_t executed_qty = 0) {
    if (!exits.empty()) [[unlikely]]
      look_up(o, executed_qty);
  }

 private:
  [[gnu::noinline]] void look_up(const Order* o, int64_t executed_qty) {
    if (uint64_t parent_id = o->extras().parent_id) touched[parent_id] |= executed_qty > 0;
    auto found = exits.find(o->order_id);
    if (found == exits.end()) return;
    for (BracketExit& row : found->second) row.due_qty += executed_qty;
    touched.try_emplace(o->order_id, false);
  }
};

}  // namespace lockstep
