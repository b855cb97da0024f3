// Takes one frame of a member's reports, if all are ordinary. exchange/services/fix/application/native_path has the
// rule.
//
// The step makes the changes that SharedReportFeed._hand_over, ExecutionTracker.take_now and FixSession.send make, to
// the same objects. It changes nothing before it has written the body of every report.
#pragma once

#include "reports.hpp"
#include "request_step.hpp"

namespace lockstep::fix {

class ReportStep {
 public:
  // `shared` is the gateway's NativePath, and `feed` a SharedReportFeed.
  ReportStep(PyObject* shared, PyObject* feed)
      : shared_(shared),
        feed_(feed),
        owners_(feed_.get<"_member">().get<"owners">()),
        askers_(feed_.get<"_member">().get<"askers">()),
        shard_(feed_.get<"shard">()),
        id_base_(static_cast<uint64_t>(shard_.integer<"id_base">())) {}

  // Returns false if the frame is left to Python.
  bool run(std::vector<Report>& reports) {
    refresh_templates(shared_);
    auto reported_seq = static_cast<uint64_t>(feed_.integer<"seq">());
    for (Report& report : reports)
      if (report.exec_id <= reported_seq || !prepare(report)) return false;
    for (const Prepared& one : prepared_) {
      answer(one);
      update_cache(one);
      send(one);
    }
    shared_.add<"native_reports">(std::ssize(prepared_));
    return true;
  }

 private:
  // A report with its session and its body.
  struct Prepared {
    const Report& report;
    Object tracker, path, cl_ord_id, form;
    std::string body;
    bool is_answer = false;
  };

  bool prepare(Report& report) {
    if (report.cancel_reason == shared_.integer<"replaced_to_cum_qty">() || !report.is_writable()) return false;
    if (shared_.get<"forced_sources">().has(str_of(report.source))) return false;
    Object cl_ord_id = str_of(report.cl_ord_id);
    py::Ref session_id = py::make(report.session_id);
    Object owners = owners_.find(session_id);
    if (!owners) return !askers_.has(cl_ord_id);  // The order came through another interface or gateway.
    if (owners.size() != 1) return false;
    Object tracker = owners.item(0);
    Object subscription = feed_.get<"_subscriptions">().find(tracker);
    if (!subscription) return !askers_.has(cl_ord_id);
    Object path = tracker.get<"native">();
    if (path.is_none() || !subscription.flag<"_is_caught_up">() || !can_send(path, report)) return false;
    if (!path.get<"order_sessions">().has(session_id)) return false;
    Prepared& one = prepared_.emplace_back(report, std::move(tracker), std::move(path), std::move(cl_ord_id));
    report.exec_id += id_base_;
    return write_body(one) && match_request(one);
  }

  bool can_send(const Object& path, const Report& report) const {
    if (path.get<"session">().get<"state">() != shared_.get<"active">()) return false;
    if (!py::is_true(path.get<"connection">().get<"writable">().call<"is_set">())) return false;
    if (report.id_scope != path.get<"naming">().integer<"scope">()) return false;
    py::Ref identity = py::make(report.identity());
    if (path.get<"terms">().has(identity) || path.get<"adjustments">().has(identity)) return false;
    Object journal = path.get<"journal">();
    Object number = shard_.get<"number">();
    Object position = py::is_true(number) ? journal.get<"_positions">().find(number) : journal.get<"event_seq">();
    return position && report.exec_id > static_cast<uint64_t>(py::integer(position));
  }

  bool write_body(Prepared& one) const {
    std::string key = one.report.shape();
    add_number(key, id_base_);
    py::Ref shape = py::bytes(key);
    Object templates = one.path.get<"report_templates">();
    one.form = templates.find(shape);
    bool is_new = !one.form;
    if (is_new) one.form = one.path.call<"learn_report">(shard_, py::bytes(one.report.raw));
    if (one.form.is_none()) return false;
    Object sample = one.form.get<"body">();
    one.body.reserve(py::view(sample).size() + 64);
    auto time_decimals = static_cast<size_t>(one.path.integer<"time_digits">());
    if (!add_body(one.body, py::view(sample), one.report, units_in(one.form), time_decimals)) return false;
    if (is_new && one.body != py::view(sample)) return false;
    if (is_new) shared_.call<"keep">(templates, shape, one.form);
    return true;
  }

  // Finds out whether the report answers a waiting request. Returns false if that takes Python's judgement.
  bool match_request(Prepared& one) const {
    const Report& report = one.report;
    if (!one.form.flag<"is_for_owner_only">()) {
      Object askers = askers_.find(one.cl_ord_id);
      if (askers && (askers.size() != 1 || askers.item(0) != one.tracker)) return false;
    }
    Object answered_type = one.form.get<"answered_type">();
    Object request = one.path.get<"waiting">().find(one.cl_ord_id);
    if (!request || answered_type.text().empty()) return true;
    if (request.find(py::make(35)).text() != answered_type.text()) return false;
    one.is_answer = true;
    if (answered_type.text() != "F") return true;
    Object stated_id = request.find(py::make(37));
    auto order_id = static_cast<uint64_t>(stated_id ? whole_number(stated_id.text()).value_or(0) : 0);
    if (order_id) return order_id == report.order_id || order_id == report.first_order_id;
    Object orig_cl_ord_id = request.find(py::make(41));
    return orig_cl_ord_id && orig_cl_ord_id.text() == report.orig_cl_ord_id;
  }

  void answer(const Prepared& one) const {
    Object waiting = one.path.get<"waiting">();
    Object request = one.is_answer ? waiting.find(one.cl_ord_id) : Object();
    if (!request) return;
    waiting.discard(one.cl_ord_id);
    one.path.get<"targets">().discard(one.cl_ord_id);
    one.path.get<"journal">().get<"unanswered">().discard(request.get<"raw">());
    if (askers_.find(one.cl_ord_id).size() == 1)
      askers_.discard(one.cl_ord_id);
    else
      askers_.call<"remove">(one.cl_ord_id, one.tracker);
    if (one.path.get<"orders">().flag<"answer_waiters">()) one.tracker.get<"answered">().call<"set">();
  }

  void update_cache(const Prepared& one) const {
    const Report& report = one.report;
    Object live = one.path.get<"live">();
    bool is_cached = false;
    if (!report.orig_cl_ord_id.empty())
      live.discard(str_of(report.orig_cl_ord_id));
    else if (!report.leaves_qty)
      live.discard(one.cl_ord_id);
    else
      is_cached = live.has(one.cl_ord_id);
    bool is_added = one.form.flag<"is_acknowledgement">() && live.size() < one.path.integer<"live_orders_max">();
    if (!is_cached && !is_added) return;
    live.put(one.cl_ord_id, py::call(shared_.get<"live_order_class">(), +report.order_id, one.form.get<"symbol">(),
                                     +report.side, +report.ord_type, +report.time_in_force, +report.flags,
                                     one.form.get<"account">(), +report.ord_status, +report.first_order_id));
  }

  static Object sending_time(const Object& session) {
    double now = py::real(session.call<"_clock">());
    double passed_s = now - session.real<"_sent_at">();
    if (passed_s < 0 || passed_s >= session.real<"_resolution_s">()) {
      std::string text;
      add_timestamp(text, static_cast<uint64_t>(now * 1e6) * 1000, static_cast<size_t>(session.integer<"_digits">()));
      session.set<"_sent_at">(now);
      session.set<"_sending_time">(str_of(text));
    }
    return session.get<"_sending_time">();
  }

  static void send(const Prepared& one) {
    Object session = one.path.get<"session">();
    Object journal = one.path.get<"journal">();
    int64_t seq = journal.integer<"next_out">();
    std::string content;
    content.reserve(one.body.size() + 192);
    content.append("35=8") += kSoh;
    add_number(content += "34=", static_cast<uint64_t>(seq));
    (content += kSoh).append("49=").append(session.get<"_local">().text());
    (content += kSoh).append("52=").append(sending_time(session).text());
    (content += kSoh).append("56=").append(session.get<"_remote">().text());
    (content += kSoh) += one.body;
    py::Ref frame = str_of(framed(session.get<"_version">().text(), content));
    journal.set<"next_out">(seq + 1);
    journal.get<"_entries">().append(py::tuple(seq, frame));
    Object output = session.get<"_output">();
    if (!output.size()) session.call<"on_output">();
    output.append(frame);
  }

  Object shared_, feed_, owners_, askers_, shard_;
  uint64_t id_base_;
  std::vector<Prepared> prepared_;
};

}  // namespace lockstep::fix
