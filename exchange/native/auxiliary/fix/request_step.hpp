// Takes one ordinary request of a FIX session. exchange/services/fix/application/native_path has the rule.
//
// The step makes the changes that FixSession.receive, FixRequestDispatcher.on_message and FixOrderEntry.enter make, to
// the same objects. It changes nothing before it knows that it can finish.
#pragma once

#include <cmath>

#include "objects.hpp"
#include "requests.hpp"

namespace lockstep::fix {

// The scales in a RequestTemplate or ReportTemplate.
inline Units units_in(const Object& from) {
  auto decimals = [](int64_t count) {
    require(count >= 0 && count <= int64_t{kDecimalsMax}, "too many decimals");
    return static_cast<size_t>(count);
  };
  return {decimals(from.integer<"price_decimals">()), from.integer<"price_offset">(),
          decimals(from.integer<"qty_decimals">())};
}

// Drops all templates if the reference data that they were made from has changed.
inline void refresh_templates(const Object& shared) {
  Object directories = shared.get<"directories">();
  int64_t revision = 0;
  for (Py_ssize_t at = 0; at < directories.size(); ++at) revision += directories.item(at).integer<"revision">();
  if (revision != shared.integer<"revision">()) shared.call<"forget_templates">();
}

class RequestStep {
 public:
  // `path` is the session's NativeSession.
  RequestStep(PyObject* path, Request& request)
      : path_(path),
        shared_(path_.get<"shared">()),
        session_(path_.get<"session">()),
        journal_(path_.get<"journal">()),
        waiting_(path_.get<"waiting">()),
        request_(request),
        cl_ord_id_(str_of(request.cl_ord_id)) {}

  // Queues the request's command, or with `sends` puts it on the gateway link. Returns false if it is left to Python.
  bool run(bool sends) {
    if (sends && !may_overlap()) return false;
    if (!is_next_in_sequence() || !is_fresh() || !can_enter_now() || !matches_order()) return false;
    refresh_templates(shared_);
    py::Ref shape = py::bytes(request_.shape);
    template_ = path_.get<"request_templates">().find(shape);
    if (!template_) template_ = path_.call<"learn_request">(shape, str_of(request_.raw));
    if (template_.is_none()) return false;
    Object shards = template_.get<"shards">();
    if (shards.size() && shards.item(0).flag<"is_down">()) return false;
    if (sends && !find_link()) return false;
    std::optional<Amounts> amounts = amounts_of(request_, units_in(template_));
    if (!amounts) return false;

    Object message = message_of(shared_.get<"message_class">(), request_.raw, request_.fields);
    py::check(PyDict_Update(message, template_.get<"listed_symbol">()));
    receive(message);
    expect_answer(message, shards);
    Object batch = encode_command(message, *amounts);
    if (sends)
      send(batch);
    else
      template_.get<"machine">().get<"unsent">().call<"append">(batch);
    shared_.add<"native_requests">(1);
    return true;
  }

 private:
  // Only a new order goes ahead of the store, and only if all before it is stored. `lost_orders.py` relies on both.
  bool may_overlap() const {
    if (request_.msg_type != 'D' || !journal_.flag<"sends_ahead">() || !journal_.flag<"is_owned">()) return false;
    if (journal_.flag<"_entries">() || journal_.flag<"_changes">()) return false;
    return request_.seq == journal_.integer<"stored_next_in">();
  }

  // Whether the shard's order session is a lane of a gateway link, with nothing queued before this request.
  bool find_link() {
    lane_ = template_.get<"sender">().get<"link_lane">();
    return !lane_.is_none() && !lane_.flag<"is_over">() && !template_.get<"machine">().flag<"unsent">();
  }

  bool is_next_in_sequence() const {
    bool is_active = session_.get<"state">() == shared_.get<"active">();
    return is_active && !session_.flag<"_early">() && request_.seq == journal_.integer<"next_in">();
  }

  bool is_fresh() {
    now_ = py::real(session_.call<"_clock">());
    double skew_s = std::abs(static_cast<double>(request_.sending_ns) / 1e9 - now_);
    if (skew_s > shared_.real<"clock_skew_s">()) return false;
    if (request_.msg_type == 'F' || !request_.transact_ns || !path_.flag<"checks_transact_time">()) return true;
    age_s_ = static_cast<double>(std::max<int64_t>(request_.sending_ns - request_.transact_ns, 0)) / 1e9;
    return age_s_ <= path_.real<"order_age_max_s">();
  }

  bool can_enter_now() const {
    Object dispatcher = path_.get<"dispatcher">();
    if (!dispatcher.flag<"_is_idle">() || dispatcher.flag<"_queue">() || path_.flag<"parents">()) return false;
    if (waiting_.size() >= path_.integer<"in_flight_max">()) return false;
    return !waiting_.has(cl_ord_id_) && !path_.get<"live">().has(cl_ord_id_);
  }

  // A cancel or replace must name a cached order. What the translation reads of that order joins the shape.
  bool matches_order() {
    if (request_.msg_type == 'D') return true;
    orig_cl_ord_id_ = str_of(request_.orig_cl_ord_id);
    Object order = path_.get<"live">().find(orig_cl_ord_id_);
    if (!order || waiting_.has(orig_cl_ord_id_)) return false;
    int64_t order_id = order.integer<"order_id">();
    int64_t first_order_id = order.integer<"first_order_id">();
    if (request_.order_id && request_.order_id != order_id && request_.order_id != first_order_id) return false;
    if (request_.msg_type == 'G') {
      py::Ref identity = py::make(first_order_id ? first_order_id : order_id);
      if (path_.get<"terms">().has(identity) || path_.get<"adjustments">().has(identity)) return false;
      if (waiting_.has(path_.get<"orders">().get<"_terms_replace_id">())) return false;
    }
    const int64_t terms[] = {order.integer<"side">(), order.integer<"ord_type">(), order.integer<"time_in_force">(),
                             order.integer<"flags">()};
    request_.shape.append(reinterpret_cast<const char*>(terms), sizeof terms);
    (request_.shape += py::Utf8(order.get<"symbol">())) += kSoh;
    request_.shape += py::Utf8(order.get<"account">());
    return true;
  }

  void receive(const Object& message) const {
    Object raw = message.get<"raw">();
    session_.set<"_received_at">(now_);
    session_.set<"_test_sent">(false);
    journal_.get<"_entries">().append(py::tuple(interned<"in">(), raw));
    journal_.set<"next_in">(request_.seq + 1);
    journal_.get<"unanswered">().put(raw, py::make(now_ - age_s_));
  }

  void expect_answer(const Object& message, const Object& shards) const {
    waiting_.put(cl_ord_id_, message);
    if (shards.size()) path_.get<"targets">().put(cl_ord_id_, shards);
    Object askers = path_.get<"askers">();
    Object readers = askers.find(cl_ord_id_);
    if (!readers) askers.put(cl_ord_id_, readers = py::list());
    readers.append(path_.get<"tracker">());
  }

  // Returns the PendingBatch, as CommandTracker.encode and CommandTracker.add make it.
  Object encode_command(const Object& message, Amounts amounts) const {
    Object command = template_.get<"command">().call<"__copy__">();
    command.set<"cl_ord_id">(cl_ord_id_);
    int64_t order_id = template_.flag<"has_order_id">() ? request_.order_id : 0;
    if (request_.msg_type != 'D') {
      command.set<"orig_cl_ord_id">(orig_cl_ord_id_);
      command.set<"order_id">(order_id);
    }
    if (request_.msg_type != 'F') {
      command.set<"order_qty">(amounts.order_qty);
      command.set<"price">(amounts.price);
    }
    Object blank = template_.get<"record">();
    py::Ref record = py::bytes(command_record(py::view(blank), request_, order_id, amounts));
    Object machine = template_.get<"machine">();
    int64_t number = machine.integer<"_next_no">();
    py::Ref encoded = py::call(shared_.get<"command_message_class">(), record, true, number, 1);
    machine.set<"_next_no">(number + 1);
    machine.add<"unanswered">(1);
    return py::call(shared_.get<"batch_class">(), encoded, py::tuple(message, command), py::list());
  }

  // As Carrier.flush. The head of the frame is HEAD in exchange/protocols/gateway_link/frames.py.
  void send(const Object& batch) const {
    constexpr uint64_t kRecordsFrame = 2;
    Object encoded = batch.get<"message">();
    Object record = encoded.get<"raw">();
    Object number = encoded.get<"first_no">();
    const uint64_t head[] = {kRecordsFrame << 32 | py::view(record).size(),
                             static_cast<uint64_t>(lane_.integer<"number">()),
                             static_cast<uint64_t>(py::integer(number))};
    std::string frame(reinterpret_cast<const char*>(head), sizeof head);
    frame += py::view(record);
    template_.get<"machine">().get<"sent">().put(number, batch);
    lane_.set<"_has_sent">(true);
    Object channel = lane_.get<"channel">();
    if (Object frames = channel.get<"_frames">(); frames.size())
      frames.append(py::bytes(frame));
    else
      channel.call<"_send_frame">(py::bytes(frame));
  }

  Object path_, shared_, session_, journal_, waiting_;
  Request& request_;
  Object cl_ord_id_, orig_cl_ord_id_, template_, lane_;
  double now_ = 0;
  double age_s_ = 0;
};

}  // namespace lockstep::fix
