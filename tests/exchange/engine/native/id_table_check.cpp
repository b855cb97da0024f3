// Puts, retires and erases records of ClientIdTable with keys of all kinds, among them more equal
// ones than a bucket holds. Prints nothing and returns 0, or names the kind that fails.
#include <cstdio>
#include <random>
#include <vector>

#include "orders/client_id_table.hpp"

namespace {

using Table = lockstep::ClientIdTable;

struct Kind {
  const char* name;
  uint64_t keep, set;  // of a random key: the bits that stay, and those that all have
  uint32_t count;
};

// Of every three records one stays, one is retired and one is erased. At last all are.
bool is_sound(const Kind& kind) {
  std::mt19937_64 chance(7);
  std::vector<uint64_t> keys(kind.count + 1);
  std::vector<uint8_t> retired(keys.size() * Table::kRetiredSize);
  auto table = std::make_unique<Table>();
  table->full = reinterpret_cast<const uint8_t*>(keys.data());
  table->retired = retired.data();
  for (uint32_t place = 1; place <= kind.count; ++place) {
    uint64_t key = keys[place] = (chance() & kind.keep) | kind.set;
    std::memcpy(&retired[place * Table::kRetiredSize], &key, sizeof key);
    // A put may follow a search for its own key, one for another, or none; and an erase may come between.
    if (uint64_t asked = keys[place - chance() % 2]; chance() % 4)
      if (table->contains(asked) != (table->find(asked, [](uint32_t) { return true; }) != 0)) return false;
    if (place % 3 == 0) table->erase(keys[place - 1], place - 1);
    table->put(key, place);
    if (place % 3) continue;
    table->move(keys[place - 2], place - 2, (place - 2) | Table::kRetired);
  }
  auto has = [&](uint64_t key, uint32_t place) {
    return table->find(key, [&](uint32_t at) { return at == place; }) == place;
  };
  for (uint32_t place = 1; place <= kind.count; ++place)
    if (has(keys[place], place) != (place % 3 == 0) || has(keys[place] ^ 1, place) ||
        has(keys[place], place | Table::kRetired) != (place % 3 == 1))
      return false;
  for (uint32_t place = 1; place <= kind.count; ++place)
    if (place % 3 != 2) table->erase(keys[place], place % 3 ? place | Table::kRetired : place);
  return std::ranges::none_of(keys, [&](uint64_t key) { return table->find(key, [](uint32_t) { return true; }); });
}

}  // namespace

int main() {
  const Kind kinds[] = {
      {"few", ~0ull, 0, 3},
      {"many", ~0ull, 0, 900'000},
      {"few of each stem", 0xFFC0'00F0'0000'003Full, 0, 390'000},
      {"many of each stem", 0xFFC0'00F0'0000'0001ull, 0, 90'000},
      {"equal", 0, 0x123456789ABCDEF0, 3'000},
      {"first bits equal", 0xFFF, 0xABCDEull << 44, 3'000},
      {"last bits equal", ~0ull << 32, 0xFFFFFFFF, 21'000},
  };
  for (const Kind& kind : kinds)
    if (!is_sound(kind)) return std::printf("%s\n", kind.name);
  return 0;
}
