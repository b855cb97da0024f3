// The fences that are up, and the accounts behind each.
#pragma once

#include <cstdint>
#include <map>
#include <set>

namespace lockstep {

// A fence is named by its instrument. An account stays behind it after its position has gone.
struct FenceBook {
  std::map<uint32_t, std::set<uint32_t>> accounts;  // those behind each fence
  std::map<uint32_t, std::set<uint32_t>> of_account;  // the reverse index
  std::set<uint32_t> in_the_money;  // the options that were so at their expiry, until they are retired

  // Removes a fence that is up.
  [[gnu::cold]] void lift(uint32_t instrument_id) {
    for (uint32_t account_id : accounts.at(instrument_id)) {
      auto fences = of_account.find(account_id);
      fences->second.erase(instrument_id);
      if (fences->second.empty()) of_account.erase(fences);
    }
    accounts.erase(instrument_id);
  }
};

}  // namespace lockstep
