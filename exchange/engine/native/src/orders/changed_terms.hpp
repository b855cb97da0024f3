// R4.4 for the terms of an order: what a replace may change of them, and what they become.
#pragma once

#include "orders/terms_validation.hpp"

namespace lockstep {

inline OrderTerms change_terms(const Listing& l, const Order* o, const ChangedTerms& c) {
  OrderTerms t = o->terms();
  int64_t old_stop = t.stop_price;
  if (c.stop_price) t.stop_price = c.stop_price;
  if (c.trail) t.trail = c.trail;
  if (c.peg_offset_given) t.peg_offset = c.peg_offset;
  if (c.peg_limit) t.peg_limit = c.peg_limit;
  if (c.display_qty) t.display_qty = c.display_qty;
  if (c.trail && !c.stop_price) {
    OrderTerms fresh = t;
    fresh.stop_price = 0;
    int64_t stop = first_stop_price(l, o->side, fresh);
    t.stop_price = stop ? stop : old_stop;
  }
  return t;
}
inline Reason refuse_changed_terms(const Listing& l, const Order* o, int64_t order_qty, const ChangedTerms& c) {
  const Instrument& i = l.instrument;
  if (c.stop_price) {
    if (!o->awaits_stop() || o->terms().activation_price) return R::STOP_PRICE_NOT_ALLOWED_;
    if (is_invalid_stop_price(i, c.stop_price)) return R::INVALID_STOP_PRICE_;
  }
  if (c.trail) {
    if (!(o->is_waiting || o->is_suspended()) || !is_trailing(o->ord_type)) return R::TRAIL_NOT_ALLOWED_;
    if (is_invalid_trail(i, c.trail, o->terms().trail_unit)) return R::INVALID_TRAIL_;
    int64_t stop = change_terms(l, o, c).stop_price;
    if (stop < 1 || stop > kPriceMax) return R::INVALID_TRAIL_;
  }
  if (c.peg_offset || c.peg_offset_given || c.peg_limit) {
    if (o->ord_type != OrdType::PEGGED_) return R::PEG_NOT_ALLOWED_;
    if (is_invalid_peg(i, c.peg_offset, c.peg_limit)) return R::INVALID_PEG_;
  }
  int64_t display = c.display_qty ? c.display_qty : o->terms().display_qty;
  if (!display) return 0;
  if (c.display_qty && (o->is_dark() || (is_stop(o->ord_type) && !is_priced(o->ord_type))))
    return R::INVALID_COMBINATION_;
  if (o->is_exit()) return R::INVALID_BRACKET_;
  if (is_invalid_display_qty(i, std::min(display, order_qty), order_qty)) return R::INVALID_DISPLAY_QTY_;
  return 0;
}

}  // namespace lockstep
