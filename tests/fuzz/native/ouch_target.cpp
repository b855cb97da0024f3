// libFuzzer target of lent OUCH sessions: clients' bytes through `OuchSession` and `OrderEntryMachine`.
//
// The input is a byte of settings, then steps (u8 kind, u8 length, bytes), where the kind's lowest
// bit picks one of two members. Nothing may throw, since that would stop the node; entries must
// decode and keep their bounds; and the ring must count the packets that were sent.
#include "orders/order_entry_machine.hpp"
#include "steps.hpp"

using namespace lockstep;
using namespace lockstep::loop;

namespace {

enum Step { kInput, kTurn, kRecall, kLend, kSteps };
const std::string kPrefixes[] = {"ouch:member:", "ouch:b:"};

// Decodes strictly, and answers with events that carry the clients' ids. `apply` fuzzes the real one.
class Desk final : public EnginePort {
 public:
  uint64_t next_timer_ns() override { return kNoTimer; }
  Named order_named(uint32_t, View id) override {
    OrderState* order = find(id);
    return order ? Named{order->cl_ord_id, 0, order->ord_type, TimeInForce::DAY_, order->leaves_qty > 0} : Named{};
  }
  bool has_order(uint32_t, uint32_t, uint64_t, View id) override { return find(id) != nullptr; }
  Result apply(View given) override {
    View entry = entries_.emplace_back(given);
    batch_.assign(kBatchHead, '\0').replace(8, 8, entry.substr(8, 8));
    uint32_t count = 0;
    ouch::each_event(entry, [&](size_t at, View content) {  // commands are framed as events are
      auto take = [&](auto command) {
        In in(as_uint8(content), as_uint8(content) + content.size());
        require(get(in, command) && !in.left(), "a malformed command");
        require(kRecordHead + content.size() <= OrderEntryMachine::kCommandBytesMax, "a command is too long");
        require(command.member_id == ouch::little<uint32_t>(entry, at + 4), "a command of another member");
        answer(command), ++count;
      };
      if (entry[at + 2] == CommandKind::NEW_ORDER_) take(NewOrder{});
      if (entry[at + 2] == CommandKind::CANCEL_ORDER_) take(CancelOrder{});
      if (entry[at + 2] == CommandKind::REPLACE_ORDER_) take(ReplaceOrder{});
    });
    require(count == ouch::little<uint32_t>(entry, 32), "an entry miscounts its commands");
    return {batch_, "0123456789abcdef", 0};
  }

  static std::string record(uint8_t kind, uint32_t tag, const auto& content) {
    uint8_t room[1024];
    Out out(room, sizeof room);
    put_record(out, kind, tag, content);
    return {reinterpret_cast<char*>(room), out.size()};
  }

 private:
  OrderState* find(View id) { return by_id_.contains(id) ? by_id_[id] : nullptr; }
  void emit(uint8_t kind, const auto& event) { batch_ += record(kind, 0, event); }

  void answer(const NewOrder& m) {
    OrderState order{.member_id = m.member_id,
                     .account_id = m.account_id,
                     .instrument_id = m.instrument_id,
                     .side = m.side,
                     .ord_type = OrdType::LIMIT_,
                     .time_in_force = m.time_in_force,
                     .flags = m.flags,
                     .leaves_qty = m.order_qty,
                     .price = m.price,
                     .cl_ord_id = m.cl_ord_id};
    if (!m.price || find(m.cl_ord_id))
      return emit(EventKind::REJECTED_, Rejected{static_cast<uint16_t>(m.order_qty), order});
    emit(EventKind::ACCEPTED_, Accepted{order});
    if (!orders_.empty() && orders_.back().price == m.price)
      emit(EventKind::TRADE_, Trade{1, 1, m.price, m.order_qty, 1, order, orders_.back()});
    by_id_[m.cl_ord_id] = &orders_.emplace_back(order);
  }
  void answer(const CancelOrder& m) {
    if (OrderState* order = target_of(m, false))
      emit(EventKind::CANCELED_, Canceled{1, std::exchange(order->leaves_qty, 0), *order, m.cl_ord_id});
  }
  void answer(const ReplaceOrder& m) {
    OrderState* order = target_of(m, true);
    if (!order) return;
    order->cl_ord_id = m.cl_ord_id, order->leaves_qty = m.order_qty, order->price = m.price;
    by_id_[m.cl_ord_id] = order;
    emit(EventKind::REPLACED_, Replaced{0, *order, m.orig_cl_ord_id});
  }
  OrderState* target_of(const auto& m, bool is_replace) {
    require(m.orig_cl_ord_id.starts_with(kPrefixes[m.member_id - 1]), "a request about another login's order");
    if (OrderState* order = find(m.orig_cl_ord_id); order && order->leaves_qty) return order;
    emit(EventKind::CANCEL_REJECTED_,
         CancelRejected{1, is_replace, 0, m.member_id, 0, 0, m.cl_ord_id, m.orig_cl_ord_id});
    return nullptr;
  }

  std::deque<std::string> entries_;  // the ids are views of these
  std::deque<OrderState> orders_;
  std::map<View, OrderState*> by_id_;
  std::string batch_;
};

// Python's part: it takes the packet that the loop stopped at, unless that is an order for the loop.
void serve_in_python(OuchSession& one) {
  auto template_of = [&](View message) {
    auto order = one.names->order_of(message, one.member_id, one.is_strict);
    return order ? Desk::record(CommandKind::NEW_ORDER_, one.id, *order) : std::string();
  };
  std::string body;
  if (one.input.size() >= 2 && !ouch::read_order(one.input, one.prefix, template_of, body))
    one.input.erase(0, 2u + static_cast<uint8_t>(one.input[1]));
}

uint64_t count_packets(View packets) {
  static const std::map<char, size_t> kSizes{{'A', 69}, {'U', 83}, {'C', 31}, {'E', 43}, {'J', 27}};
  uint64_t count = 0;
  for (; !packets.empty(); ++count) {
    size_t size = kSizes.at(packets.at(3));
    require(size <= packets.size() && packets.starts_with(std::string{'\0', static_cast<char>(size - 2), 'S'}),
            "a malformed report");
    packets.remove_prefix(size);
  }
  return count;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  if (!size) return 0;
  Desk desk;
  MarketContext market{.engine = &desk,
                       .entry_commands_max = 6,
                       .entry_bytes_max = data[0] & 4 ? 200u : 4096u,
                       .session_commands_max = 4,
                       .ring_entries_max = 1024,
                       .ring_bytes_max = 4 << 20};
  market.order_flow_kinds = std::string(256, 1);
  market.tables = {std::string(256, 'U'), {'\0', 'O', 'Z'}, std::string(256, 1), std::string(256, 0)};
  market.command_cost_s = data[0] & 8 ? 0.1 : 0, market.burst_s = 1;
  OrderEntryMachine orders(market, 1, 0);
  std::shared_ptr<OuchSession> sessions[2];
  auto names = std::make_shared<OuchNames>();
  names->set_instrument(1, "ABC", false);
  for (uint32_t at : {0u, 1u}) {
    OuchSession& one = *(sessions[at] = std::make_shared<OuchSession>());
    names->set_account(at + 1, at + 1, "main", false);
    one.names = names;
    one.id = one.member_id = at + 1, one.prefix = kPrefixes[at], one.is_strict = data[0] & 1,
    one.checks_replaces = data[0] & 2;
  }
  uint64_t index = 0, uncounted[3] = {};
  auto take_page = [&] {
    for (auto [id, count] : orders.take_page().packets_sent) uncounted[id] -= count;
    require(!uncounted[1] && !uncounted[2], "the ring miscounts packets");
  };
  each_step(data + 1, size - 1, [&](int kind, View bytes) {
    const auto& session = sessions[kind & 1];
    OrderEntryMachine::LentSession* lent = orders.find(session->id);
    int step = kind / 2 % kSteps;
    if (step == kInput) session->input += bytes;
    if (step == kInput && lent && !lent->has_input) orders.on_input(*lent, 0);
    if (step == kRecall && lent) orders.give_back(*lent);
    if (step == kLend && !lent)
      take_page(), serve_in_python(*session), require(orders.lend(session, 0), "a loan is refused");
    if (step != kTurn) return;
    if (const auto& draft = orders.in_flight()) {
      require(draft->command_count <= market.entry_commands_max &&
                  draft->entry.size() <= kBatchHead + market.entry_bytes_max,
              "an entry is too large");
      auto send = [&](uint32_t id, View packets) {
        uncounted[id] += count_packets(packets);
        return bytes.size();  // Any unsent byte makes it a slow reader.
      };
      orders.answer(desk.apply(draft->entry), send, [] { return uint64_t{0}; });
    }
    auto no_gateways = [](auto&, uint64_t) {};
    require(orders.draft_entry(++index, /*bytes_max*/ 1 << 20, 0, 0, no_gateways) || !orders.has_work(),
            "the loop would spin");
  });
  orders.give_back_all(), take_page();
  return 0;
}
