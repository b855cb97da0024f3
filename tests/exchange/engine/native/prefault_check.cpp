// Checks what the prefaulter touches, and that it changes nothing. Prints nothing and returns 0, or
// names what fails.
#include <sys/wait.h>

#include <cstdio>

#include "memory/region.hpp"

namespace {

using lockstep::kHugePage, lockstep::Prefaulter, lockstep::Region;

bool is_resident(uint8_t* page) {
  unsigned char state = 0;
  return mincore(page, 1, &state) == 0 && (state & 1);
}

bool becomes_resident(uint8_t* page) {
  for (int tries = 0; tries < 30'000 && !is_resident(page); ++tries) usleep(1000);
  return is_resident(page);
}

// Requests are served in order, so the small region's would have come before the large one's.
bool touches_ahead_of_large_regions_only() {
  Region small, large;
  small.take(kHugePage / 4);
  large.take(3 * kHugePage);
  return becomes_resident(large.begin() + 4 * kHugePage) && !is_resident(large.begin() + 5 * kHugePage) &&
         !is_resident(small.begin()) && !is_resident(small.begin() + kHugePage);
}

// The writer overtakes the thread, and regions end while their pages wait for it.
bool keeps_what_is_written() {
  for (int round = 0; round < 4; ++round) {
    Region region;
    auto* at = static_cast<uint8_t*>(region.take(4 * kHugePage));
    for (size_t page = 4; page-- > 0;) at[page * kHugePage] = 7;
    if (round % 2 && !becomes_resident(at + 5 * kHugePage)) return false;
    for (size_t page = 0; page < 4; ++page)
      if (at[page * kHugePage] != 7) return false;
  }
  return true;
}

bool child_does_without() {
  auto* region = new Region;
  region->take(4 * kHugePage);
  pid_t child = fork();
  if (child == 0) {
    region->take(4 * kHugePage);
    delete region;
    _exit(Prefaulter::is_running());
  }
  delete region;
  int status = -1;
  return waitpid(child, &status, 0) == child && status == 0;
}

}  // namespace

int main() {
  Region().take(3 * kHugePage);
  if (Prefaulter::is_running()) return std::printf("it starts by itself\n");
  Prefaulter::start();
  if (!touches_ahead_of_large_regions_only()) return std::printf("touching\n");
  if (!keeps_what_is_written()) return std::printf("contents\n");
  return child_does_without() ? 0 : std::printf("fork\n");
}
