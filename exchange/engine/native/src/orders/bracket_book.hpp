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
  // Any order executed or changed; if it is part of a bracket, that must be revisited.
  [[gnu::always_inline]] void note(const Order* o, int64_t executed_qty = 0) {
    if (!exits.empty()) [[unlikely]] look_up(o, executed_qty);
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
