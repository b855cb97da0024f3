// Which instruments an operator's command is about: one, an asset class, or the whole market.
#pragma once

#include "control/admin.hpp"

namespace lockstep {

inline std::vector<Listing*> in_scope(const State& s, uint32_t instrument_id, int asset_class) {
  if (instrument_id) return {s.listing(instrument_id)};
  std::vector<Listing*> found;
  for (Listing* l : s.all_listings())
    if ((!asset_class || l->instrument.asset_class == asset_class) && !l->is_retired() && !l->is_expired(s.now_ns()))
      found.push_back(l);
  return found;
}
inline Verdict refuse_scope(uint32_t instrument_id, int asset_class) {
  if (asset_class && (instrument_id || !is_AssetClass(asset_class))) return refuse(R::INVALID_FIELD_, "asset_class");
  return permit();
}
inline Verdict refuse_listing(const State& s, uint32_t instrument_id) {
  Listing* l = s.listing(instrument_id);
  if (!l) return refuse(R::UNKNOWN_SYMBOL_);
  if (l->is_retired()) return refuse(l->why_gone(), l->symbol);
  if (l->is_expired(s.now_ns())) return refuse(R::INSTRUMENT_EXPIRED_, l->symbol);
  return permit(instrument_id);
}

}  // namespace lockstep
