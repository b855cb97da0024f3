// Exchange rates between the assets that spot pairs connect (R13.3). Connected assets form one margin pool, which is
// valued in its root currency.
#pragma once

#include "risk/account_value/valuation.hpp"

namespace lockstep {

// These two bounds keep converted amounts, their sums and their margins within 256 bits.
inline constexpr Int256 kAssetRateMax(i128{1} << 110), kAmountMax(i128{1} << 125);

// Finds the pair that values each pooled asset. The root is the first quote currency that is no pair's base. Every
// other asset is valued along the shortest chain of pairs to it, older pairs first.
[[gnu::noinline]] inline AssetLinks link_assets(State& s) {
  std::map<uint32_t, std::vector<std::pair<uint32_t, Listing*>>> neighbours;
  std::set<uint32_t> bases;
  std::vector<uint32_t> roots;
  for (Listing* l : s.all_listings()) {
    if (!l->is_pair || l->is_retired()) continue;
    neighbours[l->base_id].push_back({l->currency_id, l});
    neighbours[l->currency_id].push_back({l->base_id, l});
    bases.insert(l->base_id);
    roots.push_back(l->currency_id);
  }
  std::stable_partition(roots.begin(), roots.end(), [&](uint32_t id) { return !bases.contains(id); });
  AssetLinks links;
  auto add = [&](uint32_t asset, AssetLink link) {
    if (links.by_asset.try_emplace(asset, link).second) links.order.push_back(asset);
  };
  size_t next = 0;
  for (uint32_t root : roots) {
    add(root, {root, root, nullptr});
    while (next < links.order.size()) {
      uint32_t parent = links.order[next++];
      for (auto [asset, pair] : neighbours[parent]) add(asset, {root, parent, pair});
    }
  }
  return links;
}

// The pair that values each pooled asset, cached in the state.
inline const AssetLinks& asset_links(State& s) {
  if (!s.asset_links) s.asset_links = link_assets(s);
  return *s.asset_links;
}

// How an asset is valued in its pool; null if it is in no pool.
inline const AssetLink* link_of(State& s, uint32_t asset) {
  if (!s.has_cross_margin) return nullptr;
  auto& links = asset_links(s).by_asset;
  auto found = links.find(asset);
  return found == links.end() ? nullptr : &found->second;
}

// The currency in which an asset's margin is computed: its pool's root, or else itself.
inline uint32_t root_currency(State& s, uint32_t asset) {
  const AssetLink* link = link_of(s, asset);
  return link ? link->root : asset;
}

// The valuation price in cash units per displayed unit; 0 if it is missing or not positive.
inline u128 display_unit_price(const Listing& l) {
  int64_t mark = std::max<int64_t>(l.valuation_price() - l.instrument.price_offset, 0);
  return static_cast<u128>(mark) * power_of_ten(18 - l.instrument.price_decimals);
}

inline Int256 bounded(const Int256& amount) { return max(-kAmountMax, min(amount, kAmountMax)); }

// Converts an amount of an asset to the root currency at `rate`, rounded down.
inline Int256 to_root(const Int256& amount, u128 rate) {
  if (!amount || rate == kCashScale) return bounded(amount);
  return floor_div(bounded(amount) * Int256(rate), kCashScale);
}

// Converts an amount of the root currency to an asset, rounded down; 0 without a rate.
inline Int256 from_root(const Int256& amount, u128 rate) {
  return rate ? floor_div(times(bounded(amount), kCashScale), rate) : Int256();
}

// A pooled asset's exchange rate, in the root's cash units per whole unit; 0 = it has none.
inline u128 asset_rate(State& s, uint32_t asset) {
  Int256 rate(kCashScale);
  for (const AssetLink* link; (link = link_of(s, asset))->pair; asset = link->parent) {
    u128 price = display_unit_price(*link->pair);
    rate = asset == link->pair->base_id ? to_root(price, rate.low()) : from_root(rate, price);
    if (rate > kAssetRateMax) return 0;
  }
  return rate.low();
}

// Converts an amount to the currency in which its margin is computed, at the current rate.
inline Int256 value_in_root(State& s, const Int256& amount, uint32_t currency) {
  return link_of(s, currency) ? to_root(amount, asset_rate(s, currency)) : bounded(amount);
}

// Whether an asset's exchange rate depends on a pair's price.
inline bool rate_depends_on(State& s, uint32_t asset, const Listing& pair) {
  for (const AssetLink* link = link_of(s, asset); link && link->pair; link = link_of(s, link->parent))
    if (link->pair == &pair) return true;
  return false;
}

}  // namespace lockstep
