// R14.5: links options with the further shares that their records say they deliver.
#pragma once

#include "risk/margin_requirements/position_margin.hpp"
#include "state.hpp"

namespace lockstep {

// The option that the key of such a record names.
[[gnu::cold]] inline Listing* option_named(State& s, std::string_view key) {
  uint64_t id = key.starts_with('0') ? 0 : number_in(key);
  Listing* found = id > UINT32_MAX ? nullptr : s.listing(static_cast<uint32_t>(id));
  return found && found->underlying ? found : nullptr;
}

// Empty unless the record names an option, and other shares in its currency by ascending id.
[[gnu::cold]] inline std::vector<Extra> stated_extras(State& s, std::string_view key, std::string_view value) {
  std::vector<uint64_t> numbers;
  for (size_t at = 0, end = 0; end != value.npos; at = end + 1) {
    end = value.find(' ', at);
    numbers.push_back(number_in(value.substr(at, end - at)));
  }
  const Listing* option = option_named(s, key);
  if (!option || numbers.size() % 2) return {};
  std::vector<Extra> found;
  for (size_t at = 0; at < numbers.size(); at += 2) {
    uint64_t id = numbers[at], qty = numbers[at + 1];
    Listing* share = id > UINT32_MAX ? nullptr : s.listing(static_cast<uint32_t>(id));
    if (!share || share == option->underlying || (at && id <= numbers[at - 2])) return {};
    int kind = share->instrument.asset_class;
    if ((kind != AssetClass::EQUITY_ && kind != AssetClass::CRYPTO_) || share->currency_id != option->currency_id)
      return {};
    if (!qty || qty > static_cast<uint64_t>(kPositionMax)) return {};
    found.push_back({share, static_cast<int64_t>(qty)});
  }
  return found;
}

// Derives the links again, after a record or an instrument has changed.
[[gnu::cold, gnu::noinline]] inline void link_extras(State& s) {
  for (Listing* option : std::exchange(s.with_extras, {})) {
    for (auto [share, qty] : std::exchange(option->extras, {})) {
      share->extra_of.clear();
      if (share != option->underlying) share->options.erase(option->id());
      share->derive_flags();
    }
    option->extras_kind = 0;
    option->derive_flags();
    s.note_halt(*option);
  }
  if (s.rules_version < kRules12) return;
  s.records.each(kDeliverables, "", 0, [&](const StoredRecord& record) {
    std::vector<Extra> extras = stated_extras(s, record.key, record.value);
    if (extras.empty()) return;
    Listing& option = *option_named(s, record.key);
    option.extras = extras;
    s.with_extras.push_back(&option);
    option.extras_kind = (*std::ranges::find(s.with_extras, extras, &Listing::extras))->id();
    option.derive_flags();
    s.note_halt(option);
    for (auto [share, qty] : extras) {
      share->options[option.id()] = &option;
      share->extra_of.push_back(&option);
      share->derive_flags();
    }
  });
}

}  // namespace lockstep
