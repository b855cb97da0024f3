// Builds results and trades from event batches, as `read_result` in sim/results.py does.
#pragma once

#include "context.hpp"

namespace lockstep::sim {

// The order id and the reject reason with which an event answers a command.
struct Outcome {
  uint64_t order_id = 0;
  uint16_t reason = 0;
};

[[noreturn, gnu::cold]] inline void damaged() { py::raise(PyExc_ValueError, "the event batch is damaged"); }
template <class Event>
[[gnu::always_inline]] inline Event event_of(const Batch& batch, const Record& r) {
  Event event;
  if (!batch.read(r, event)) damaged();
  return event;
}

[[gnu::flatten]] inline Outcome outcome_of(const Batch& b, const Record& r) {
  using namespace EventKind;
  switch (r.kind) {
    case ACCEPTED_: return {event_of<Accepted>(b, r).order.order_id};
    case CANCELED_: return {event_of<Canceled>(b, r).order.order_id};
    case REPLACED_: return {event_of<Replaced>(b, r).order.order_id};
    case REJECTED_: return {0, event_of<Rejected>(b, r).reason};
    case ADMIN_REJECTED_: return {0, event_of<AdminRejected>(b, r).reason};
    case CANCEL_REJECTED_: {
      auto e = event_of<CancelRejected>(b, r);
      return {e.order_id, e.reason};
    }
    case REPEATED_:
    case RETIRED_RETRY_: {  // the same layout
      auto e = event_of<Repeated>(b, r);
      return {e.order.order_id, e.outcome == REJECTED_ || e.outcome == CANCEL_REJECTED_ ? e.reason : uint16_t{0}};
    }
  }
  return {};
}

template <class OnOutcome, class OnTrade>
void scan(PyObject* raw, OnOutcome&& on_outcome, OnTrade&& on_trade) {
  constexpr uint32_t timer = UINT32_MAX;
  Batch batch(py::view(raw));
  uint32_t command_no = timer;
  bool is_whole = batch.each([&](const Record& r) {
    if (r.command_no != command_no && r.command_no != timer)
      on_outcome(command_no = r.command_no, outcome_of(batch, r));
    if (r.kind == EventKind::TRADE_) on_trade(event_of<Trade>(batch, r), batch.ts_ns());
    return true;
  });
  if (!is_whole) damaged();
}

inline PyObject* trade_object(PyObject* context, const Trade& t, uint64_t ts_ns) {
  Ref listing(by_number(item(context, kById), t.instrument_id));
  PyObject* units = item(listing.get(), kUnits);
  Arguments<12> a;
  a.add(integer(t.trade_id));
  a.add(integer(ts_ns));
  a.add(Py_NewRef(item(listing.get(), kSymbol)));
  a.add(by_number(item(units, kShownPrice), t.price));
  a.add(id_at(units, kQtyDecimals) ? by_number(item(units, kShownQty), t.qty) : integer(t.qty));
  a.add(Py_XNewRef(PyTuple_GetItem(item(context, kSideNames), t.aggressor)));
  a.add(by_number(item(context, kMemberNames), t.buy.member_id));
  a.add(by_number(item(context, kMemberNames), t.sell.member_id));
  a.add(integer(t.buy.order_id));
  a.add(integer(t.sell.order_id));
  if (t.is_extended())
    for (const Int256* fee : {&t.buy_fee, &t.sell_fee})
      a.add(PyObject_CallFunction(item(context, kFeeOf), "y#", fee->w, Py_ssize_t{sizeof fee->w}));
  return a.pass_to(item(context, kTrade));
}

// Of one batch or a tuple of them.
inline PyObject* result_of(PyObject* context, PyObject* batches) {
  Ref trades = py::list();
  Outcome first;
  size_t commands = 0;
  bool is_one = PyBytes_Check(batches);
  for (Py_ssize_t i = 0; i < (is_one ? 1 : PyTuple_GET_SIZE(batches)); ++i)
    scan(
        is_one ? batches : item(batches, i),
        [&](uint32_t, Outcome outcome) {
          if (!commands++) first = outcome;
          if (!first.reason) first.reason = outcome.reason;
        },
        [&](const Trade& t, uint64_t ts_ns) { py::append(trades, Ref(trade_object(context, t, ts_ns))); });
  Ref order_id(integer(first.order_id));
  Ref reason(first.reason ? by_number(item(context, kReasons), first.reason) : PyUnicode_New(0, 0));
  PyObject* fields[] = {order_id.get(), reason.get(), trades.get(), batches, item(context, kDirectory)};
  return PyObject_Vectorcall(item(context, kResult), fields, std::size(fields), nullptr);
}

}  // namespace lockstep::sim
