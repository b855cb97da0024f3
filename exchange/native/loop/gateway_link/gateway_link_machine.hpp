// The state machine for the node's side of all gateway links. No I/O.
//
//     input ─┬▶ a lane with a permit ─▶ entry ─▶ answer ─▶ output
//            └▶ everything else ─▶ passed to Python's lanes ─▶ output
//
// Every entry is answered once and in log order, by the loop or else by Python. A lane loses its permit when one of
// its frames is passed to Python, and Python gives it a new one only after answering that frame.
#pragma once

#include <bitset>

#include "gateway_link/answer_writer.hpp"
#include "orders/order_entry_machine.hpp"

namespace lockstep::loop {

// The protocol state of a node's gateway links: their buffers, permits and tails, and the commands in flight.
// It outlasts grants. Not thread-safe.
class GatewayLinkMachine {
 public:
  // A gateway's frame that the loop has passed to Python.
  struct PassedFrame {
    FrameHead head;
    std::string content;
  };

  // The buffers, permits and flow control flags of one gateway link.
  struct Link {
    std::string input;
    std::string output;
    std::deque<PassedFrame> passed_frames;
    std::unordered_map<uint64_t, size_t> passed_count_by_lane;
    size_t passed_bytes = 0;
    std::unordered_map<uint64_t, Permit> permits;  // By lane.
    std::unordered_map<uint64_t, Permit> held_permits;  // By lane. These wait for `take_back_passed`.
    std::vector<uint64_t> ended_tails;  // The machine has ended these lanes, and Python does not know yet.
    uint64_t arrived_ns = 0;  // When the input was last read, on the monotonic clock.
    bool may_have_frames = false;  // `input` may hold a complete frame.
    bool is_flush_due = false;  // Somebody waits for `output`. Otherwise it can stay until the next flush.
    bool is_slow = false;  // The gateway does not keep up with the output.
    bool is_stopped = false;  // No further frame is taken.
    bool needs_python = false;  // The driver has to notify Python about this link.
  };

  ReferenceData reference;
  std::map<uint32_t, Link> links;  // By link id.
  std::vector<AccessLogRow> access_rows;  // These are answered. Their `session_id` holds the key of a permit.
  std::vector<PendingFrame> in_flight;
  std::vector<std::string> routine_namespaces;  // A change to a record in these does not end the permits.
  size_t frame_bytes_max = 0;
  uint64_t answered_index = 0;  // The last entry that was answered.
  uint64_t answered_seq = 0;  // The last event up to that entry.

  bool has_work() const {
    return std::ranges::any_of(links, [](const auto& id_and_link) { return id_and_link.second.may_have_frames; });
  }

  void remove(uint32_t link_id) {
    links.erase(link_id);
    std::erase_if(tails_, [&](const auto& member_and_tail) { return member_and_tail.second.link_id == link_id; });
  }

  // The permit is held while the lane has a frame that waits for Python, since later ones would overtake it.
  void set_permit(Link& link, uint64_t lane, const Permit& permit) {
    auto& permits = link.passed_count_by_lane.contains(lane) ? link.held_permits : link.permits;
    permits[lane] = permit;
  }

  void revoke_permit(Link& link, uint64_t lane) {
    link.permits.erase(lane);
    link.held_permits.erase(lane);
  }

  // Puts the frames that Python has not taken back before the input, and puts the held permits in force. Without
  // this, a lane that always has a frame waiting would stay in Python. Returns false if no permit was held.
  bool take_back_passed(Link& link) {
    if (link.held_permits.empty() || link.is_stopped) return false;
    std::string frames;
    for (const PassedFrame& frame : std::exchange(link.passed_frames, {})) {
      append(frames, frame.head);
      frames += frame.content;
    }
    link.input.insert(0, frames);
    link.may_have_frames = true;
    link.passed_count_by_lane.clear();
    link.passed_bytes = 0;
    for (const auto& [lane, permit] : std::exchange(link.held_permits, {})) link.permits[lane] = permit;
    return true;
  }

  // Opens a tail for a member's events after `answered_seq`. Its first frame gives that number to the gateway.
  void follow(uint32_t link_id, uint64_t lane, uint32_t member_id, View source_prefix) {
    auto it =
        tails_.emplace(member_id, Tail{.link_id = link_id, .lane = lane, .source_prefix = std::string(source_prefix)});
    send_position(it->second);
  }

  void unfollow(uint32_t link_id, uint64_t lane, uint32_t member_id) {
    auto [first, last] = tails_.equal_range(member_id);
    for (auto it = first; it != last; ++it) {
      const Tail& tail = it->second;
      if (tail.link_id != link_id || tail.lane != lane) continue;
      tails_.erase(it);
      return;
    }
  }

  // Sends each tail of a link its heartbeat.
  void send_positions(uint32_t link_id) {
    for (const auto& [member_id, tail] : tails_) {
      if (tail.link_id == link_id && !links.at(link_id).is_slow) send_position(tail);
    }
  }

  // Passes every complete frame to Python.
  void pass_all() {
    for (auto& [link_id, link] : links) {
      consume_frames(link, [&](const FrameHead& head, View content) {
        pass_to_python(link, head, content);
        return true;
      });
    }
  }

  // Returns a link's passed frames in order. It stops at a frame whose lane has commands in flight, because Python's
  // answer must not overtake their results.
  std::vector<PassedFrame> take_passed(uint32_t link_id) {
    Link& link = links.at(link_id);
    std::unordered_set<uint64_t> busy_lanes;
    for (const PendingFrame& frame : in_flight) {
      if (frame.link_id == link_id) busy_lanes.insert(frame.lane);
    }
    std::vector<PassedFrame> frames;
    while (!link.passed_frames.empty()) {
      uint64_t lane = link.passed_frames.front().head.lane;
      if (busy_lanes.contains(lane)) break;
      const PassedFrame& frame = frames.emplace_back(std::move(link.passed_frames.front()));
      link.passed_frames.pop_front();
      link.held_permits.erase(lane);
      link.passed_bytes -= sizeof frame + frame.content.size();
      size_t& passed_count = link.passed_count_by_lane[lane];
      --passed_count;
      if (passed_count == 0) link.passed_count_by_lane.erase(lane);
    }
    return frames;
  }

  // Adds the links' commands to a draft. The links take turns to be first, and leave half of the room to OUCH.
  void admit(MarketContext& market, OrderEntryMachine::Draft& draft, uint64_t epoch, uint64_t unix_ns,
             uint64_t now_ns) {
    if (!has_work()) return;
    // While an earlier entry is unanswered, the names and permits may be out of date.
    if (answered_index + 1 != draft.index || !in_flight.empty()) {
      pass_all();
      return;
    }
    epoch_ = epoch;
    in_flight_access_rows_.clear();
    const Admission admission{.market = market,
                              .draft = draft,
                              .commands_max = (draft.command_count + market.entry_commands_max + 1) / 2,
                              .bytes_max = (draft.entry.size() + draft.bytes_max) / 2,
                              .unix_ns = unix_ns,
                              .now_ns = now_ns,
                              .now_s = static_cast<double>(now_ns) / 1e9};
    auto it = std::next(links.begin(), static_cast<ptrdiff_t>(draft.index % links.size()));
    for (size_t turns_left = links.size(); turns_left > 0; --turns_left) {
      uint32_t link_id = it->first;
      Link& link = it->second;
      consume_frames(link, [&](const FrameHead& head, View content) {
        Verdict verdict = admit_frame(admission, link_id, link, head, content);
        if (verdict == Verdict::kNeedsPython) pass_to_python(link, head, content);
        return verdict != Verdict::kWaitsForNextEntry;
      });
      ++it;
      if (it == links.end()) it = links.begin();
    }
  }

  // Answers the entry after `answered_index`.
  //
  // When Python calls this, it has brought the names up to date, and it answers the frames that are put into
  // `left_to_python`. The loop passes null. It gets false if the entry needs Python, and then nothing was answered.
  bool answer(View batch_bytes, std::vector<PendingFrame>* left_to_python) {
    Batch batch(batch_bytes);
    uint64_t first_seq = ouch::little<uint64_t>(batch_bytes, kBatchFirstSeqAt);
    uint32_t event_count = ouch::little<uint32_t>(batch_bytes, kBatchEventCountAt);
    if (!links.empty() || !in_flight.empty()) {
      bool is_answered = write_answers(batch, batch_bytes, left_to_python);
      if (!is_answered) return false;
    }
    answered_index = batch.log_index();
    answered_seq = first_seq + event_count - 1;
    return true;
  }

  // Gives up on the entry in flight, which may never be committed on this node. Returns its frames.
  std::vector<PendingFrame> abandon() {
    for (const PendingFrame& frame : in_flight) finish_frame(frame, /*is_answered=*/false);
    return std::exchange(in_flight, {});
  }

 private:
  // A lane's subscription to one member's execution reports.
  struct Tail {
    uint32_t link_id;
    uint64_t lane;
    std::string source_prefix;
  };
  using TailsByMember = std::unordered_multimap<uint32_t, Tail>;

  // The draft that the links are filling, with the sizes up to which they may and the present time.
  struct Admission {
    MarketContext& market;
    OrderEntryMachine::Draft& draft;
    size_t commands_max;
    size_t bytes_max;
    uint64_t unix_ns;
    uint64_t now_ns;
    double now_s;
  };

  // The outcome of trying to add a frame's commands to a draft.
  enum class Verdict { kAdmitted, kWaitsForNextEntry, kNeedsPython };

  // Python handles batches and frames that are larger than these.
  static constexpr size_t kBatchBytesMax = 2 << 20;
  static constexpr size_t kTranslatedBytesMax = 64 << 10;

  // --- Commands ---

  // Calls `consume(head, content)` for each complete frame of the input. If that returns false, the frame stays.
  void consume_frames(Link& link, auto&& consume) {
    View rest = link.input;
    link.may_have_frames = false;
    while (rest.size() >= sizeof(FrameHead) && !link.is_stopped) {
      auto head = load<FrameHead>(rest.data());
      if (head.content_size > frame_bytes_max) {
        // Python needs only the head to refuse the frame and end the link.
        pass_to_python(link, head, {});
        link.is_stopped = true;
        break;
      }
      if (head.content_size > rest.size() - sizeof head) break;
      bool is_consumed = consume(head, rest.substr(sizeof head, head.content_size));
      if (!is_consumed) {
        link.may_have_frames = true;
        break;
      }
      rest.remove_prefix(sizeof head + head.content_size);
    }
    link.input.erase(0, link.input.size() - rest.size());
  }

  static void pass_to_python(Link& link, const FrameHead& head, View content) {
    link.permits.erase(head.lane);
    link.passed_frames.push_back({.head = head, .content = std::string(content)});
    ++link.passed_count_by_lane[head.lane];
    link.passed_bytes += sizeof(PassedFrame) + content.size();
    link.needs_python = true;
  }

  // Returns null unless the lane has a permit that is still valid.
  const Permit* valid_permit(const Link& link, uint64_t lane, uint64_t now_ns) const {
    auto it = link.permits.find(lane);
    if (it == link.permits.end()) return nullptr;
    const Permit& permit = it->second;
    if (permit.checked_index < rights_changed_index_ || now_ns >= permit.until_ns) return nullptr;
    return &permit;
  }

  Verdict admit_frame(const Admission& admission, uint32_t link_id, const Link& link, const FrameHead& head,
                      View content) {
    MarketContext& market = admission.market;
    OrderEntryMachine::Draft& draft = admission.draft;
    const Permit* permit = valid_permit(link, head.lane, admission.now_ns);
    if (!permit) return Verdict::kNeedsPython;
    if (!translate(*market.engine, head, content, *permit)) return Verdict::kNeedsPython;
    uint32_t count = request_.record_count;
    if (count > market.session_commands_max) return Verdict::kNeedsPython;
    if (draft.command_count + count > admission.commands_max ||
        draft.entry.size() + records_.size() > admission.bytes_max) {
      // A frame that does not fit even as the first might wait forever.
      return in_flight.empty() ? Verdict::kNeedsPython : Verdict::kWaitsForNextEntry;
    }
    int64_t meter = permit->account_id ? -int64_t{permit->account_id} : permit->member_id;
    if (market.is_over_rate(meter, admission.now_s)) return Verdict::kNeedsPython;
    market.charge(meter, admission.now_s, count);

    // The draft's row has no session and serves only the latencies. The access log gets a copy with the permit's key.
    uint64_t arrived_ns = std::min(link.arrived_ns, admission.now_ns);
    AccessLogRow row{.log_index = draft.index,
                     .ts_ns = draft.ts_ns,
                     .arrival_ts_ns = admission.unix_ns - (admission.now_ns - arrived_ns),
                     .session_id = 0,
                     .member_id = permit->member_id,
                     .first_command_no = draft.command_count,
                     .command_count = count};
    draft.access_rows.push_back(row);
    draft.arrived_ns.push_back(arrived_ns);
    row.session_id = permit->key;
    in_flight_access_rows_.push_back(row);

    in_flight.push_back({.link_id = link_id,
                         .lane = head.lane,
                         .permit = *permit,
                         .has_fixed_records = head.kind == FrameHead::kRecords,
                         .first_command_no = draft.command_count,
                         .request_nos = request_.request_nos});
    draft.entry += view_of(records_);
    draft.command_count += count;
    return Verdict::kAdmitted;
  }

  // Translates a frame into `request_` and `records_`. Returns false if the frame needs Python.
  bool translate(EnginePort& engine, const FrameHead& head, View content, const Permit& permit) {
    request_ = {};
    records_.clear();
    codec::RequestReader reader(reference.names, permit.member_id, permit.session_id, records_);
    reader.refers_unknown_symbols = true;
    reader.refers_unscaled_prices = permit.session_id == 0;
    View own_account = reference.names.account_name(permit.account_id);
    if (content.size() > kTranslatedBytesMax) return false;
    if (permit.account_id && own_account.empty()) return false;

    const AccountScope scope{
        .engine = engine, .member_id = permit.member_id, .account_id = permit.account_id, .account_name = own_account};
    bool is_read = false;
    if (head.kind == FrameHead::kRecords)
      is_read = read_fixed_commands(content, head.number, scope, reader, request_);
    else if (head.kind == FrameHead::kMessage)
      is_read = reader.read(content, request_, scope);
    if (!is_read || request_.record_count == 0) return false;
    return !request_.has_logon && request_.invalid_commands.empty() && request_.mass_cancels.empty();
  }

  // --- Results and reports ---

  bool write_answers(const Batch& batch, View batch_bytes, std::vector<PendingFrame>* left_to_python) {
    bool is_called_by_loop = left_to_python == nullptr;
    bool is_too_large = batch_bytes.size() > kBatchBytesMax;
    if (is_too_large && is_called_by_loop) return false;

    std::bitset<256> has_kind;
    batch.each([&](const Record& record) {
      // Keys, rights, leases and shards are all records, so any change but a routine one ends all permits.
      if (record.kind == EventKind::RECORD_CHANGED_ && !is_routine_change(batch, record))
        rights_changed_index_ = batch.log_index();
      has_kind[static_cast<size_t>(record.kind)] = true;
      return true;
    });
    // Only Python can bring the names and limits up to date.
    bool changes_instrument = has_kind[EventKind::INSTRUMENT_CHANGED_];
    if (is_called_by_loop && (changes_instrument || has_kind[EventKind::ACCOUNT_CHANGED_])) return false;

    AnswerWriter writer(reference, batch_bytes);
    if (!write_results(batch, is_too_large ? nullptr : &writer, left_to_python)) return false;
    if (is_too_large) {
      while (!tails_.empty()) end_tail(tails_.begin());
    }
    if (!tails_.empty()) write_reports(writer, changes_instrument);
    return true;
  }

  bool is_routine_change(const Batch& batch, const Record& record) const {
    RecordChanged event;
    return batch.read(record, event) && std::ranges::count(routine_namespaces, event.record.namespace_) > 0;
  }

  // Answers the frames in flight. Without a `writer`, all are left to Python.
  bool write_results(const Batch& batch, AnswerWriter* writer, std::vector<PendingFrame>* left_to_python) {
    if (in_flight.empty()) return true;
    // Another primary's entry may have taken the place of the one in flight. Then `abandon` follows.
    const AccessLogRow& first_row = in_flight_access_rows_[0];
    if (first_row.log_index != batch.log_index() || first_row.ts_ns != batch.ts_ns()) return true;

    // Once a frame is left to Python, so are all later ones. That keeps each lane's results in order.
    std::vector<std::string> results(in_flight.size());
    bool are_all_written = writer != nullptr;
    for (size_t i = 0; i < results.size() && are_all_written; ++i)
      are_all_written = writer->append_results(in_flight[i], epoch_, results[i]);
    if (!are_all_written && !left_to_python) return false;

    for (size_t i = 0; i < results.size(); ++i) {
      bool is_answered = !results[i].empty();
      Link* link = finish_frame(in_flight[i], is_answered);
      if (!is_answered) {
        left_to_python->push_back(std::move(in_flight[i]));
      } else if (link) {
        link->output += results[i];
        link->is_flush_due = true;
      }
    }
    access_rows.insert(access_rows.end(), in_flight_access_rows_.begin(), in_flight_access_rows_.end());
    in_flight.clear();
    return true;
  }

  // Updates the link of a frame that is no longer in flight. Returns that link, or null if it was removed.
  Link* finish_frame(const PendingFrame& frame, bool is_answered) {
    auto it = links.find(frame.link_id);
    if (it == links.end()) return nullptr;
    Link& link = it->second;
    if (!is_answered) revoke_permit(link, frame.lane);
    // Python may be waiting for this frame, to close the link or to take the frames behind it.
    link.needs_python |= link.is_stopped || !link.passed_frames.empty();
    return &link;
  }

  // Reports the batch to the tails, and ends those that cannot have it. A change of an instrument ends them because
  // only a stream marks the reports whose instrument has had other terms.
  void write_reports(AnswerWriter& writer, bool changes_instrument) {
    std::vector<MemberEvent> followed_events;
    std::ranges::copy_if(writer.events(), std::back_inserter(followed_events),
                         [&](const MemberEvent& event) { return tails_.contains(event.member_id); });
    std::ranges::stable_sort(followed_events, {}, &MemberEvent::member_id);

    std::vector<MemberEvent> selected;
    MemberEvents rest = followed_events;
    while (!rest.empty()) {
      uint32_t member_id = rest[0].member_id;
      MemberEvents member_events = std::ranges::equal_range(rest, member_id, {}, &MemberEvent::member_id);
      auto [it, last] = tails_.equal_range(member_id);
      while (it != last) {
        const Tail& tail = it->second;
        Link& link = links.at(tail.link_id);
        selected.clear();
        bool concerns_gateway = writer.select_for_source(member_events, tail.source_prefix, selected);
        link.is_flush_due |= concerns_gateway;
        bool is_up_to_date = selected.empty();
        if (!is_up_to_date && !changes_instrument && !link.is_slow)
          is_up_to_date = writer.append_reports(tail.lane, selected, link.output);
        if (is_up_to_date)
          ++it;
        else
          it = end_tail(it);
      }
      rest = rest.subspan(member_events.size());
    }
  }

  // Returns the next tail.
  TailsByMember::iterator end_tail(TailsByMember::iterator it) {
    const Tail& tail = it->second;
    Link& link = links.at(tail.link_id);
    link.ended_tails.push_back(tail.lane);
    link.needs_python = true;
    return tails_.erase(it);
  }

  // Sends a frame without reports, which says that the tail is complete up to `answered_seq`.
  void send_position(const Tail& tail) {
    constexpr View kZeroReportCount("\0\0", 2);
    Link& link = links.at(tail.link_id);
    append_frame(link.output, FrameHead::kReports, tail.lane, answered_seq, kZeroReportCount);
    link.is_flush_due = true;
  }

  TailsByMember tails_;
  std::vector<AccessLogRow> in_flight_access_rows_;  // One for each frame in flight.
  uint64_t epoch_ = 0;  // Of the entry in flight.
  uint64_t rights_changed_index_ = 0;  // A permit that was checked before this entry is invalid.
  // The output of `translate`.
  codec::Request request_;
  Out records_;
};

}  // namespace lockstep::loop
