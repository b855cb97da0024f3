// Holds NameTable against a map: hashes of all kinds, among them more equal ones than a part has room
// for. Prints nothing and returns 0, or says which name is not found.
#include <cstdio>
#include <random>
#include <unordered_map>

#include "orders/client_id_table.hpp"

namespace {

using lockstep::NameTable;

struct Kind {
  const char* name;
  uint32_t keep, set;  // of a random hash: the bits that stay, and those that all have
  int count;
};

// Every place is found under its hash, also where others have the same one; no other place is.
bool is_sound(const Kind& kind) {
  std::mt19937 chance(7);
  NameTable table;
  std::unordered_map<uint32_t, uint32_t> hash_of;  // by place
  for (uint32_t place = 1; place <= static_cast<uint32_t>(kind.count); ++place) {
    uint32_t hash = (static_cast<uint32_t>(chance()) & kind.keep) | kind.set;
    table.prefetch(hash);
    table.put({hash, place});
    hash_of[place] = hash;
  }
  for (auto [place, hash] : hash_of) {
    uint32_t wanted = place;
    if (table.find(hash, [&](uint32_t at) { return at == wanted; }) != place ||
        table.find(~hash, [&](uint32_t at) { return at == wanted; }) != 0) {
      std::printf("%s: place %u, hash %08x of %zu\n", kind.name, place, hash, table.size());
      return false;
    }
  }
  return table.size() == hash_of.size();
}

}  // namespace

int main() {
  const Kind kinds[] = {
      {"none", 0, 0, 0},           {"one", ~0u, 0, 1},
      {"many", ~0u, 0, 1'000'000}, {"equal", 0, 0x12345678, 6'000},
      {"first bits equal", 0xFFF, 0xABCDE000, 6'000},
      {"last bits equal", 0xFFFF0000, 0x1234, 20'000},
  };
  for (const Kind& kind : kinds)
    if (!is_sound(kind)) return 1;
  return 0;
}
