// The names that members give: used cl_ord_ids of the day and what came of each (R10.1).
#pragma once

#include "memory/arena.hpp"
#include "memory/split_map.hpp"
#include "orders/client_id_table.hpp"
#include "records.gen.hpp"

namespace lockstep {

// A member's name for a command, with the hash of both.
struct NameKey {
  std::string_view text;
  uint64_t key = 0;  // part of the snapshot format: `id_key` of the reference engine
  uint32_t member_id = 0, scope = 0;

  NameKey() = default;
  // `known` is the key where somebody made it already, else 0.
  [[gnu::always_inline]] NameKey(uint32_t member, std::string_view name, uint32_t of = 0, uint64_t known = 0)
      : text(name.data(), name.size()),  // word by word: a wide load would wait for their stores
        key(known ? known : key_of<true>(member, name, of)),
        member_id(member),
        scope(of) {}

  // The key under rules version 9.
  uint64_t former_key() const { return key_of<false>(member_id, text, scope); }

 private:
  static uint64_t fold(uint64_t a, uint64_t b) {
    u128 m = static_cast<u128>(a) * b;
    return static_cast<uint64_t>(m) ^ static_cast<uint64_t>(m >> 64);
  }
  // Up to 8 bytes at the end of a text.
  [[gnu::always_inline]] static uint64_t tail(const char* p, size_t n) {
    if (n >= 8) return load<uint64_t>(p + n - 8);
    if (n >= 4) return load<uint32_t>(p) | static_cast<uint64_t>(load<uint32_t>(p + n - 4)) << 32;
    if (!n) return 0;
    auto byte = [p](size_t i) { return static_cast<uint64_t>(static_cast<unsigned char>(p[i])); };
    return byte(0) | byte(n >> 1) << 8 | byte(n - 1) << 16;
  }
  template <bool groups>
  [[gnu::always_inline]] static uint64_t key_of(uint32_t member, std::string_view name, uint32_t scope) {
    const char* p = name.data();
    size_t n = name.size();
    uint64_t h = (uint64_t{member} << 8 | n) * 0x9E3779B97F4A7C15ull + scope * 0xD6E8FEB86659FD93ull;
    for (size_t at = 0; at + 8 < n; at += 8) h = fold(h ^ load<uint64_t>(p + at), 0xC2B2AE3D27D4EB4Full);
    uint64_t last = tail(p, n), low = groups && n > 4 ? last >> 56 & 0xF : 0;
    return fold(h ^ last ^ low << 56, 0x165667B19E3779F9ull) ^ low << 36;
  }
};

// Whether an id with this outcome became the id of an order.
constexpr bool is_naming(int outcome) { return outcome == EventKind::ACCEPTED_ || outcome == EventKind::REPLACED_; }

// The inner extension of an OrderState. An order keeps it in the record of its name.
struct Identity {
  uint32_t scope = 0;
  uint64_t first_order_id = 0;
  std::string_view source{}, tags{};

  [[gnu::always_inline]] explicit operator bool() const { return scope | first_order_id | source.size() | tags.size(); }
};
inline Identity identity_of(const OrderState& o) { return {o.id_scope, o.first_order_id, o.source, o.tags}; }
[[gnu::always_inline]] inline Identity identity_of(const NewOrder& c) { return {c.id_scope, 0, c.source, c.tags}; }

// A used cl_ord_id and what came of it; an order's name is one of these. Behind it in memory stand
// the text, then what few have: the name that a request referred to, the order that was refused, and
// an Identity.
class Remembered {
 public:
  uint64_t key = 0;  // while it is in the table; the newest kind of key under any rules
  uint64_t order_id = 0;
  uint64_t ts_ns = 0;
  uint32_t member_id = 0;
  uint16_t reason : 15 = 0, has_identity : 1 = 0;
  uint8_t outcome = 0;  // 0 = not in the table

  constexpr Remembered() : size_(0), has_orig_(false), is_refused_(false) {}

  std::string_view name() const { return {text(), size_}; }
  std::string_view orig() const {
    if (!has_orig_) return {};
    const char* at = text() + size_;
    return {at + 1, static_cast<uint8_t>(*at)};
  }
  bool is_refused() const { return is_refused_; }
  [[gnu::always_inline]] uint32_t scope() const { return has_identity ? load<uint32_t>(identity_at()) : 0; }
  NameKey name_key() const { return {member_id, name(), scope()}; }
  [[gnu::noinline]] Identity identity() const {
    if (!has_identity) return {};
    const char* at = identity_at();
    std::string_view source{at + kIdentityHead, static_cast<uint8_t>(at[12])};
    return {load<uint32_t>(at), load<uint64_t>(at + 4), source, {source.end(), static_cast<uint8_t>(at[13])}};
  }
  [[gnu::always_inline]] void add_identity_to(OrderState& o) const {
    if (!has_identity) [[likely]]
      return;
    Identity i = identity();
    o.id_scope = i.scope, o.first_order_id = i.first_order_id, o.source = i.source, o.tags = i.tags;
  }
  OrderState refused() const {
    auto r = load<Refused>(text() + size_ + (has_orig_ ? 1 + orig().size() : 0));
    OrderState o;
    o.member_id = member_id;
    o.account_id = r.account_id;
    o.instrument_id = r.instrument_id;
    o.session_id = r.session_id;
    o.side = r.side;
    o.ord_type = r.ord_type;
    o.time_in_force = r.time_in_force;
    o.stp = r.stp;
    o.ord_status = OrdStatus::REJECTED_;
    o.flags = r.flags;
    o.order_qty = r.order_qty;
    o.price = r.price;
    o.expire_ts_ns = r.expire_ts_ns;
    o.cl_ord_id = name();
    add_identity_to(o);
    return o;
  }
  void set_fingerprint(u128 v) {
    fingerprint_low_ = static_cast<uint64_t>(v);
    fingerprint_high_ = static_cast<uint64_t>(v >> 64);
  }
  u128 fingerprint() const { return static_cast<u128>(fingerprint_high_) << 64 | fingerprint_low_; }

 private:
  friend class Names;
  // What an order that was refused has of its own.
  struct Refused {
    int64_t order_qty, price;
    uint64_t expire_ts_ns;
    uint32_t account_id, instrument_id, session_id;
    uint16_t flags;
    uint8_t side, ord_type, time_in_force, stp;
  };

  [[gnu::always_inline]] Remembered(uint32_t member, std::string_view name, std::string_view orig,
                                    const OrderState* refused)
      : member_id(member), size_(name.size() & 63), has_orig_(!orig.empty()), is_refused_(refused != nullptr) {
    char* at = reinterpret_cast<char*>(this + 1);
    copy_text(at, name.data(), name.size());
    at += name.size();
    if (!orig.empty()) {
      *at++ = static_cast<char>(orig.size());
      copy_text(at, orig.data(), orig.size());
      at += orig.size();
    }
    if (!refused) return;
    Refused r{refused->order_qty,     refused->price,         refused->expire_ts_ns, refused->account_id,
              refused->instrument_id, refused->session_id,    refused->flags,        refused->side,
              refused->ord_type,      refused->time_in_force, refused->stp};
    std::memcpy(at, &r, sizeof r);
  }
  static size_t bytes(size_t name, size_t orig, bool is_refused) {
    return sizeof(Remembered) + name + (orig ? 1 + orig : 0) + (is_refused ? sizeof(Refused) : 0);
  }
  static constexpr size_t kIdentityHead = 14;  // scope, first order id, two lengths
  static size_t bytes(const Identity& i) { return kIdentityHead + i.source.size() + i.tags.size(); }
  size_t plain_bytes() const { return bytes(size_, orig().size(), is_refused_); }
  [[gnu::always_inline]] size_t bytes() const { return plain_bytes() + (has_identity ? bytes(identity()) : 0); }
  const char* identity_at() const { return reinterpret_cast<const char*>(this) + plain_bytes(); }
  void set_identity(const Identity& i) {
    has_identity = 1;
    char* at = const_cast<char*>(identity_at());
    std::memcpy(at, &i.scope, 4);
    std::memcpy(at + 4, &i.first_order_id, 8);
    at[12] = static_cast<char>(i.source.size());
    at[13] = static_cast<char>(i.tags.size());
    std::ranges::copy(i.tags, std::ranges::copy(i.source, at + kIdentityHead).out);
  }
  const char* text() const { return reinterpret_cast<const char*>(this + 1); }

  uint8_t size_ : 6;
  bool has_orig_ : 1, is_refused_ : 1;
  uint64_t fingerprint_low_ = 0, fingerprint_high_ = 0;
};

static_assert(sizeof(Remembered) == 48 && alignof(Remembered) == ClientIdTable::kFullUnit);

// Stands for an id of which only the compact record is left.
inline constexpr Remembered kRetiredName;

// Memories by name, one behind the other, and a table that tells where.
class Names {
 public:
  explicit Names(ClientIdTable& table) : table_(table) { table.full = memories_.begin(); }

  [[gnu::always_inline]] Remembered* find(const NameKey& key) const {
    uint32_t place = table_.find(key.key, [&](uint32_t at) {
      if (at & ClientIdTable::kRetired) return false;
      const Remembered* found = memory(at);
      return found->member_id == key.member_id && found->name() == key.text && found->scope() == key.scope;
    });
    return place ? memory(place) : nullptr;
  }
  // How many scopes other than 0 have this name for an order, and its record if one has.
  std::pair<size_t, const Remembered*> in_scopes(uint32_t member_id, std::string_view name) const {
    const Scoped* found = scoped_.find(NameKey(member_id, name).key);
    if (!found) return {};
    auto [count, places] = *found;
    const Remembered* only = count == 1 ? memory(places) : nullptr;
    if (only && (only->member_id != member_id || only->name() != name)) return {};
    return {count, only};
  }
  // A memory under a name; `put` makes it one that can be found.
  [[gnu::always_inline]] Remembered* make(uint32_t member_id, std::string_view name, const Identity& identity,
                                          std::string_view orig = {}, const OrderState* refused = nullptr) {
    if (identity) [[unlikely]]  // field by field, or every caller would build it in memory
      return make_with(member_id, name, {identity.scope, identity.first_order_id, identity.source, identity.tags}, orig,
                       refused);
    void* place = room(Remembered::bytes(name.size(), orig.size(), refused != nullptr));
    return new (place) Remembered(member_id, name, orig, refused);
  }
  [[gnu::always_inline]] void put(Remembered* r, uint64_t key) {
    ++size_;
    r->key = key;
    if (r->has_identity) [[unlikely]]
      count_scoped(r, 1);
    table_.put(key, static_cast<uint32_t>(place_of(r)));
  }
  void put(Remembered* r) { put(r, r->name_key().key); }
  void erase(const Remembered* r) {
    --size_;
    if (r->has_identity) count_scoped(r, -1);
    table_.erase(r->key, static_cast<uint32_t>(place_of(r)));
    forget(r);
  }
  // Frees a record and leaves its slot in the table to the compact one at `place`.
  [[gnu::always_inline]] void retire(const Remembered* r, uint32_t place) {
    --size_;
    if (r->has_identity) [[unlikely]]
      count_scoped(r, -1);
    table_.move(r->key, static_cast<uint32_t>(place_of(r)), place);
    forget(r);
  }
  // The same for a compact record with another key.
  [[gnu::noinline]] void retire(const Remembered* r, uint32_t place, uint64_t key) {
    erase(r);
    table_.put(key, place);
  }
  // Frees a record that is not in the table. It keeps its size, which `each` steps over.
  [[gnu::always_inline]] void forget(const Remembered* r) {
    auto* freed = const_cast<Remembered*>(r);
    freed->outcome = 0;
    freed->order_id = std::exchange(free_[whole_units(r->bytes()) / kUnit], place_of(r));
  }
  size_t size() const { return size_; }
  // All that are in the table, in no particular order; `f` may erase the one that it gets.
  template <class F>
  void each(F&& f) const {
    if (!size()) return;
    for (const uint8_t* at = memories_.begin() + kUnit; at < memories_.end();) {
      auto* r = reinterpret_cast<const Remembered*>(at);
      if (r->outcome) f(r);
      at += whole_units(r->bytes());
    }
  }

 private:
  static constexpr size_t kUnit = alignof(Remembered);
  Remembered* memory(uint32_t place) const { return reinterpret_cast<Remembered*>(memories_.begin() + place * kUnit); }
  [[gnu::noinline]] Remembered* make_with(uint32_t member_id, std::string_view name, Identity identity,
                                          std::string_view orig, const OrderState* refused) {
    void* place = room(Remembered::bytes(name.size(), orig.size(), refused != nullptr) + Remembered::bytes(identity));
    auto* r = new (place) Remembered(member_id, name, orig, refused);
    r->set_identity(identity);
    return r;
  }
  [[gnu::noinline]] void count_scoped(const Remembered* r, int more) {
    if (!r->scope() || !is_naming(r->outcome)) return;
    uint64_t key = NameKey(r->member_id, r->name()).key;
    Scoped& scoped = scoped_[key];
    scoped.places ^= static_cast<uint32_t>(place_of(r));
    scoped.count += static_cast<uint32_t>(more);
    if (!scoped.count) scoped_.erase(key);
  }
  static size_t whole_units(size_t size) { return (size + kUnit - 1) / kUnit * kUnit; }
  [[gnu::always_inline]] void* room(size_t size) {
    if (uint64_t& first = free_[whole_units(size) / kUnit]) {
      Remembered* again = memory(static_cast<uint32_t>(first));
      first = again->order_id;
      lockstep::prefetch(memory(static_cast<uint32_t>(first)));
      lockstep::prefetch(memory(static_cast<uint32_t>(first)) + 1);
      return again;
    }
    if (memories_.end() == memories_.begin()) [[unlikely]]
      memories_.take(kUnit);  // no memory has place 0
    void* at = memories_.take(whole_units(size));
    if (place_of(at) >= ClientIdTable::kRetired) throw std::bad_alloc();
    return at;
  }
  size_t place_of(const void* at) const {
    return static_cast<size_t>(static_cast<const uint8_t*>(at) - memories_.begin()) / kUnit;
  }

  Arena memories_;
  ClientIdTable& table_;
  size_t size_ = 0;
  struct Scoped {
    uint32_t count, places;  // the exclusive or of the places, which is the place if there is one
  };
  SplitMap<Scoped> scoped_;  // by the key of the name in scope 0
  uint64_t free_[64] = {};  // lists of free places by size in units, linked through order_id
};

}  // namespace lockstep
