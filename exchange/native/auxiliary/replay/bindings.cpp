// The Python bindings that replay blocks of a backtest's events through the engine: the twin of Player in
// backtest/replay/player.py. That class is the only caller, and passes checked blocks.
#include "topics.hpp"

#include <memory>

#include "mirror.hpp"

namespace lockstep::replay {
namespace {

// The columns of a row in a block of recorded events.
enum Column { kTs, kKind, kOrder, kSide, kPrice, kQty, kLine, kScale, kArrival, kSource, kWidth };

constexpr size_t kStep = 4;  // rows between the stages of prefetching

// The replay state of one instrument: its recorded book, its orders in the engine, and its latest times.
struct Instrument {
  Venue venue;
  Mirror mirror;
  Ref waiting;  // the orders that wait for a trade
  Ref depth_query;
  int64_t lot, latest_ns = 0, arrival_ns = 0, lag_ns = 0;

  Instrument(Venue&& made, int64_t tick, int64_t block_lot, PyObject* orders, PyObject* query)
      : venue(std::move(made)),
        mirror(venue, tick),
        waiting(py::make(orders)),
        depth_query(py::make(query)),
        lot(block_lot) {}
};

// The state of a native backtest replay: its instruments, and when Python next has to run.
struct Player {
  RunContext host;
  std::vector<std::unique_ptr<Instrument>> instruments;
  std::vector<DepthLevel> entered;
  int64_t due_ns = 0;

  bool needs_python_before(int64_t ts_ns) {
    if (ts_ns >= due_ns || (host.has_changed && py::size(host.watchers))) return true;
    return py::size(host.queue) && py::integer(sim::item(py::item(host.queue, 0), 0)) < ts_ns;
  }
};

Ref attach(Player& player, PyObject* port, PyObject* context, PyObject* venue, uint32_t maker, uint32_t taker,
           uint32_t taker_account) {
  auto* engine = static_cast<EnginePort*>(PyCapsule_GetPointer(port, EnginePort::kCapsule));
  if (!engine) throw py::Raised();
  Ref clock = py::attribute(venue, "clock"), queue = py::attribute(clock, "queue");
  player.host = {engine,
                 py::make(context),
                 std::move(clock),
                 std::move(queue),
                 py::attribute(venue, "watchers"),
                 py::attribute(venue, "listeners"),
                 maker,
                 taker,
                 taker_account};
  return py::none();
}

// The garbage collector cannot see what a player holds.
Ref detach(Player& player) {
  player = {};
  return py::none();
}

Ref add(Player& player, PyObject* twin, PyObject* depth_query, uint32_t instrument, uint32_t account, int64_t tick,
        int64_t lot, int64_t lot_size) {
  Venue venue(player.host, twin, instrument, account, lot_size);
  player.instruments.push_back(
      std::make_unique<Instrument>(std::move(venue), tick, lot, py::attribute(twin, "waiting"), depth_query));
  return py::none();
}

Ref play(Player& player, py::Buffer block, PyObject* move_to) {
  RunContext& host = player.host;
  size_t count = block.bytes().size() / sizeof(int64_t) / kWidth;
  for (size_t row = 0; row < count; ++row) {
    auto at = [&](size_t column, size_t ahead = 0) {
      return load<int64_t>(block.bytes().data() + (column * count + row + ahead) * sizeof(int64_t));
    };
    for (size_t steps = 1, ahead = kStep; steps <= 3 && row + ahead < count; ++steps, ahead += kStep) {
      const Mirror& later = player.instruments.at(size_t(at(kSource, ahead)))->mirror;
      __builtin_prefetch(later.needed(int(at(kSide, ahead)), at(kPrice, ahead), steps));
    }
    Instrument& one = *player.instruments.at(size_t(at(kSource)));
    if (at(kSide) < 0 || at(kSide) > kAsk) py::raise(PyExc_ValueError, "an event's side is not 0, 1 or 2");
    if (int64_t ts_ns = at(kTs); ts_ns != host.now_ns) {
      if (player.needs_python_before(ts_ns)) {
        if (host.now_ns) host.show_time();
        ++host.calls;
        player.due_ns = py::integer(py::call(move_to, ts_ns, std::exchange(host.has_changed, false)));
      }
      host.now_ns = ts_ns;
    }
    Message m{at(kKind), at(kOrder), at(kPrice), one.lot == 1 ? at(kQty) : at(kQty) / one.lot, int(at(kSide))};
    if (at(kArrival) && m.kind < kOpen) {
      one.latest_ns = std::max(one.latest_ns, one.arrival_ns = at(kArrival));
      one.lag_ns = one.arrival_ns - host.now_ns;
    }
    if (m.kind >= kOpen || (m.is_trade() && py::size(one.waiting))) one.venue.follow(m.kind, m.price, m.qty);
    one.mirror.apply(m);
  }
  if (count) host.show_time();
  return py::none();
}

Ref prices(Player& player, size_t number) {
  const Mirror& mirror = player.instruments.at(number)->mirror;
  return py::tuple(mirror.midpoint(), mirror.last_price, mirror.lone_price());
}

Ref arrivals(Player& player, size_t number) {
  const Instrument& one = *player.instruments.at(number);
  return py::tuple(one.latest_ns, one.arrival_ns, one.lag_ns);
}

Ref unknown(Player& player, size_t number) { return py::make(player.instruments.at(number)->mirror.unknown); }

Ref watch(Player& player, size_t number, int64_t bid, int64_t ask) {
  Venue& venue = player.instruments.at(number)->venue;
  venue.watch(kBid, bid);
  venue.watch(kAsk, ask);
  return py::none();
}

Ref prepare(Player& player, size_t number, bool is_buy, int64_t price) {
  player.instruments.at(number)->mirror.prepare(is_buy ? kBid : kAsk, price);
  return py::none();
}

Ref depth(Player& player, size_t number, size_t count) {
  constexpr size_t kRowSide = 2, kRowPrice = 3, kRowQty = 11, kRowOrders = 19, kRowSize = 23;  // LEVEL_VIEW
  const Instrument& one = *player.instruments.at(number);
  Ref answer = py::call(one.depth_query, int64_t(count));
  auto levels = [&](int side) {
    player.entered.clear();
    for (std::string_view rows = py::view(answer); rows.size() >= kRowSize; rows.remove_prefix(kRowSize))
      if (const char* row = rows.data(); row[kRowSide] == side)
        player.entered.push_back(
            {load<int64_t>(row + kRowPrice), load<int64_t>(row + kRowQty), load<uint32_t>(row + kRowOrders)});
    Ref list(PyList_New(0));
    one.mirror.view(side, player.entered, count ? count : SIZE_MAX, [&](const DepthLevel& level) {
      py::append(list, py::tuple(level.price, level.qty, level.orders));
    });
    return list;
  };
  return py::tuple(levels(kBid).get(), levels(kAsk).get());
}

Ref stop_deferring(Player& player) {
  for (auto& one : player.instruments) one->mirror.stop_deferring();
  return py::none();
}

PyMethodDef methods[] = {
    py::def<prepare>("prepare"),   py::def<depth>("depth"),     py::def<stop_deferring>("stop_deferring"),
    py::def<attach>("attach"),     py::def<detach>("close"),    py::def<add>("add"),
    py::def<play>("play"),         py::def<prices>("prices"),   py::def<watch>("watch"),
    py::def<arrivals>("arrivals"), py::def<unknown>("unknown"), {}};

}  // namespace
}  // namespace lockstep::replay

void lockstep::bind_replay(PyObject* module) {
  py::add_class<replay::Player>(module, "exchange.native.replay.Player", replay::methods);
}
