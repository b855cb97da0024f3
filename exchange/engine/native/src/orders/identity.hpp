// R10.3, R10.4: the scope of a command's client order id, and the order that an id names. The
// reference engine's orders/identity.py describes the rules.
#pragma once

#include "state.hpp"

namespace lockstep {

inline constexpr uint64_t kAmbiguous = ~0ull;

// The scope of a command that names none, where some account is independent.
[[gnu::noinline]] inline uint32_t implied_scope(State& s, const NameKey& name, uint32_t account_id, u128 fingerprint) {
  const AccountEntry* a = s.account(account_id);
  if (!a || !a->row.independent || a->row.member_id != name.member_id) return 0;
  const Remembered* known = s.known_id(name);
  if (!known) return account_id;
  bool is_retry = known == &kRetiredName ? s.retired_id(name)->fingerprint == static_cast<uint32_t>(fingerprint)
                                         : known->fingerprint() == fingerprint || known->orig() == name.text;
  return is_retry ? 0 : account_id;
}

[[gnu::noinline]] inline Order* last_arrival(const State& s, uint64_t order_id, Order* o) {
  uint64_t first = o ? o->name->identity().first_order_id : 0;
  if (!first) first = order_id;
  for (auto at = s.moved_orders.upper_bound({first, ~0ull}); at != s.moved_orders.begin() && (--at)->first == first;)
    if (Order* arrived = s.orders.find(at->second)) return arrived;
  return o;
}
// The order of an id; if it has moved here, as it last arrived.
[[gnu::always_inline]] inline Order* current(const State& s, uint64_t order_id) {
  Order* o = s.orders.find(order_id);
  if ((o && o->leaves_qty) || s.moved_orders.empty()) [[likely]]
    return o;
  return last_arrival(s, order_id, o);
}

// The order that an id is about within its own scope; 0 if there is none.
inline uint64_t own_order_id(const State& s, const NameKey& name) {
  const Remembered* known = s.names->find(name);
  if (s.rules_version < kRules10 || (known && known->order_id)) return known ? known->order_id : 0;
  const PackedId* record = known ? nullptr : s.retired_id(name);
  if (record && record->ref && record->outcome != EventKind::REJECTED_) return record->full_ref(s.retired.id_base);
  uint64_t order_id = s.earlier_ids.order_id(name.key);
  const Order* o = s.orders.find(order_id ? order_id : s.earlier_ids.order_id(name.former_key()));
  return o && o->member_id == name.member_id ? o->order_id : 0;
}
// The order that an id names: an order id, 0 or kAmbiguous.
inline uint64_t resolve(const State& s, const NameKey& name, uint32_t account_id) {
  if (name.text.empty()) return 0;
  if (uint64_t order_id = own_order_id(s, name); order_id || s.known_id(name)) return order_id;
  auto permitted = [&](uint64_t order_id) -> uint64_t {
    const Order* o = s.orders.find(order_id);
    return o && (!account_id || o->account_id == account_id) ? order_id : 0;
  };
  if (uint64_t order_id = name.scope ? permitted(own_order_id(s, {name.member_id, name.text})) : 0) return order_id;
  auto [count, only] = s.names->in_scopes(name.member_id, name.text);
  if (count > 1) return account_id ? 0 : kAmbiguous;
  return only ? permitted(only->order_id) : 0;
}

// The order that a new one names as its OCO partner or its bracket's entry.
inline Order* linked_order(const State& s, const NewOrder& c, std::string_view name) {
  return name.empty() ? nullptr : current(s, resolve(s, {c.member_id, name, c.id_scope}, c.account_id));
}
inline Order* linked_order(const State& s, const Order& o, std::string_view name) {
  return name.empty() ? nullptr : current(s, resolve(s, {o.member_id, name, o.name->scope()}, o.account_id));
}

}  // namespace lockstep
