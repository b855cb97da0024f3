// Checks of the venue's edition, the setting that selects its defaults, by rules version.
#pragma once

#include "state.hpp"

namespace lockstep {

// Whether the venue's edition is one of `values`. Rules version 11 knows only edition 0.4.
[[gnu::cold]] inline bool has_edition(const State& s, const auto& values) {
  auto record = s.records.find(kPolicies, kEditionKey);
  if (!record || s.rules_version < kRules11) return false;
  if (s.rules_version < kRules12 && record->value != R"("0.4")") return false;
  return std::ranges::count(values, record->value) > 0;
}

// Whether the venue's edition, or else a simulation's, is one of `values`. It selects trading rules of rules version
// 12, and is false before that version.
[[gnu::cold]] inline bool has_trading_edition(const State& s, const auto& values) {
  auto record = s.records.find(kPolicies, kEditionKey);
  if (!record) record = s.records.find(kSettings, kSimEditionKey);
  return record && s.rules_version >= kRules12 && std::ranges::count(values, record->value) > 0;
}

}  // namespace lockstep
