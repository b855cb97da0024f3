// The frames that one entry's events give: results of commands, and reports for tails.
#pragma once

#include <span>

#include "codec/streams.hpp"
#include "gateway_link/records.hpp"
#include "scan/owners.hpp"

namespace lockstep::loop {

// What Python has checked about a lane's caller; see `Rights` in exchange/node_api/session/lane.py.
struct Permit {
  uint32_t key, member_id, session_id, account_id;
  bool is_streamed;
  uint64_t checked_index, until_ns;
};

// The commands of one frame, while their entry is in flight.
struct Posted {
  uint32_t link;
  uint64_t lane;
  Permit permit;
  bool is_fixed;
  uint32_t first_command_no;
  std::vector<uint64_t> request_nos;
};

struct Vocabulary {
  codec::Names names;
  codec::ReasonTexts texts;
  std::string header;  // a response with only the cluster's and the node's name
  std::string source_rules;  // RULES of source_filter.py
  std::vector<std::string> forced_marks;  // likewise
};

class Answers {
 public:
  struct Found {
    uint32_t member_id;
    Record record;
  };
  using Events = std::span<const Found>;

  Answers(Vocabulary& words, View raw) : words_(words), raw_(raw), batch_(raw) {}

  // Every event that concerns a member, in order.
  const std::vector<Found>& events() {
    if (!std::exchange(is_read_, true)) {
      bool is_whole = batch_.each([&](const Record& r) {
        if (r.kind == EventKind::RETIRED_RETRY_) events_.push_back({0, r});
        return scan::each_member(batch_, r, [&](uint32_t id) { events_.push_back({id, r}); });
      });
      if (!is_whole) throw std::runtime_error("the engine gave malformed events");
    }
    return events_;
  }

  // Appends the results of a frame; false if Python has to give them.
  bool results(const Posted& posted, uint64_t epoch, std::string& out) {
    const Permit& permit = posted.permit;
    std::string records;
    bool is_plain = posted.is_fixed || permit.is_streamed;
    for (uint32_t at = 0; at < posted.request_nos.size(); ++at) {
      PlainReports reports(words_.names, batch_, permit.member_id, permit.account_id, records);
      for (const auto& [member_id, r] : of_command(posted.first_command_no + at)) {
        if (r.kind == EventKind::RETIRED_RETRY_ || has_moved<Rejected>(r, EventKind::REJECTED_) ||
            has_moved<CancelRejected>(r, EventKind::CANCEL_REJECTED_))
          return false;
        if (is_plain && member_id == permit.member_id)
          is_plain = permit.is_streamed ? r.kind != EventKind::REPEATED_ : reports.add(r);
      }
    }
    if (is_plain) return put_frame(out, FrameHead::kRecords, posted.lane, posted.request_nos[0], records), true;
    if (permit.account_id) return has_only(posted, permit.account_id) && message(posted, epoch, out);
    return message(posted, epoch, out);
  }

  // Keeps what `of_source` in source_filter.py does. Returns whether the prefix occurs in it.
  bool select(Events all, View prefix, std::vector<Found>& kept) const {
    auto has = [&](const Found& one, View text) { return batch_.bytes_of(one.record).find(text) != View::npos; };
    bool is_own = false, is_forced = false;
    for (const Found& one : all)
      for (const std::string& mark : words_.forced_marks) is_forced |= has(one, mark);
    for (const Found& one : all) {
      char rule = words_.source_rules.at(static_cast<size_t>(one.record.kind));
      bool is_of_source = is_forced || has(one, prefix);
      if (is_of_source || rule == kKeep || (rule == kKeepIfRequested && batch_.bytes_of(one.record).back()))
        kept.push_back(one);
      is_own |= is_of_source;
    }
    return is_own;
  }

  // Appends some events of one member for its tail; false if only a stream can report them.
  bool reports(uint64_t lane, Events own, std::string& out) {
    if (own.size() > PlainReports::kMost / 2) return false;
    std::string content;
    PlainReports plain(words_.names, batch_, own[0].member_id, 0, content);
    if (std::ranges::all_of(own, [&](const Found& one) { return plain.add(one.record); }))
      return put_frame(out, FrameHead::kReports, lane, own.back().record.seq, content), true;
    content.clear();
    for (const Found& one : own) append(content, one.record.seq), content += batch_.bytes_of(one.record);
    Out written;
    codec::ReportWriter writer(words_.names, words_.texts, own[0].member_id, written, UINT32_MAX);
    writer.stand_at(batch_.log_index(), batch_.ts_ns());
    if (!codec::write_executions(content, writer)) return false;
    return put_frame(out, FrameHead::kMessage, lane, own.back().record.seq, view(written)), true;
  }

  static View view(const Out& out) { return {reinterpret_cast<const char*>(out.data()), out.size()}; }

 private:
  static constexpr char kKeep = 0, kKeepIfRequested = 2;

  // Timers come first, and have the highest number.
  Events of_command(uint32_t command_no) {
    return std::ranges::equal_range(events(), command_no + 1, {},
                                    [](const Found& one) { return one.record.command_no + 1; });
  }

  template <class Event>
  bool has_moved(const Record& r, int kind) const {
    Event e;
    return r.kind == kind && batch_.read(r, e) && e.reason == RejectReason::SYMBOL_MOVED_;
  }

  bool has_only(const Posted& posted, uint32_t account_id) {
    bool is_own = true;
    for (uint32_t at = 0; at < posted.request_nos.size(); ++at)
      for (const Found& one : of_command(posted.first_command_no + at))
        scan::each_member<true>(batch_, one.record, [&](uint32_t id) { is_own &= id == account_id; });
    return is_own;
  }

  bool message(const Posted& posted, uint64_t epoch, std::string& out) {
    if (!index_ && !index_.emplace().build(raw_)) throw std::runtime_error("the engine gave malformed events");
    codec::Answer answer{
        posted.request_nos.data(), posted.request_nos.size(), {}, {}, &*index_, posted.first_command_no, SIZE_MAX};
    Out written;
    written.room(codec::kReportRoom + words_.header.size());
    written.raw(words_.header.data(), words_.header.size());
    wire::Pen pen(written.at());
    uint8_t* mark = pen.begin_message<1>();
    pen.number<3>(batch_.log_index()), pen.number<4>(epoch);
    pen.end_message(mark), written.to(pen.at());
    codec::ReportWriter writer(words_.names, words_.texts, posted.permit.member_id, written, PlainReports::kMost);
    writer.stand_at(batch_.log_index(), batch_.ts_ns());
    std::vector<size_t> ends;
    if (!codec::write_answer(answer, writer, written, ends)) return false;
    return put_frame(out, FrameHead::kMessage, posted.lane, 0, view(written)), true;
  }

  Vocabulary& words_;
  View raw_;
  Batch batch_;
  bool is_read_ = false;
  std::vector<Found> events_;
  std::optional<codec::BatchIndex> index_;
};

}  // namespace lockstep::loop
