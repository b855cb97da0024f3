// Compares Ring and IdPages with standard containers while they grow and shrink. Prints nothing and
// returns 0, or names the one that fails.
#include <cstdio>
#include <deque>
#include <random>

#include "memory/id_pages.hpp"
#include "memory/ring.hpp"

namespace {

std::mt19937_64 chance(7);

bool is_ring_sound() {
  lockstep::Ring<uint64_t> ring;
  std::deque<uint64_t> model;
  for (int step = 0; step < 400'000; ++step) {
    bool grows = step / 20'000 % 2 == 0;
    if (model.empty() || chance() % 4 < (grows ? 3u : 1u)) {
      ring.push_back(model.emplace_back(chance()));
    } else {
      if (ring[0] != model.front()) return false;
      ring.drop_front(1);
      model.pop_front();
    }
  }
  return ring.size() == model.size();
}

bool are_pages_sound() {
  lockstep::IdPages pages;
  std::map<uint64_t, uint32_t> model;
  for (uint32_t round = 1; round < 400; ++round) {
    for (uint64_t left = chance() % 1'200; left; --left)
      if (uint64_t id = chance() % 16'384; model.emplace(id, round + left).second) pages.put(id, model[id], 1);
    if (round % 2) {
      auto next = model.begin();
      pages.each_from(0, 0,
                      [&](uint32_t value) { return next != model.end() && value == next->second && (++next, true); });
      if (next != model.end()) return false;
    }
    for (auto [id, value] : std::map(model)) {
      if (pages.find(id) != value) return false;
      if (chance() % 2) continue;
      pages.erase(id);
      model.erase(id);
      if (pages.find(id)) return false;
    }
  }
  return pages.size() == model.size();
}

}  // namespace

int main() {
  if (!is_ring_sound()) return std::printf("Ring\n");
  return are_pages_sound() ? 0 : std::printf("IdPages\n");
}
