// The node's side of all gateway links, without I/O. It outlasts grants.
//
//     input ─┬▶ a lane with a permit ─▶ entry ─▶ answer ─▶ output
//            └▶ everything else ─▶ passed ─▶ Python's lanes ─▶ output
//
// Every entry is answered once and in order, by the loop or else by Python. A lane loses its permit
// when one of its frames is passed, and Python gives a new one only after it has answered that frame.
#pragma once

#include <bitset>

#include "gateway_link/answers.hpp"
#include "orders/machine.hpp"

namespace lockstep::loop {

class LinkMachine {
 public:
  struct Frame {
    FrameHead head;
    std::string content;
  };
  struct Link {
    std::string input, output;
    std::deque<Frame> passed;
    std::unordered_map<uint64_t, size_t> passed_of;  // by lane
    size_t passed_bytes = 0;
    std::unordered_map<uint64_t, Permit> permits;
    std::vector<uint64_t> cut_tails;
    uint64_t arrived_ns = 0;
    bool has_frames = false;  // `input` may hold a whole one
    bool is_due = false;  // somebody waits for `output`
    bool is_slow = false, is_stopped = false;
    bool has_news = false;  // for Python
  };

  Vocabulary words;
  std::map<uint32_t, Link> links;
  std::vector<Origin> origins;  // with a permit's key for the session
  std::vector<Posted> in_flight;
  std::vector<std::string> routine_namespaces;
  size_t frame_bytes_max = 0;
  uint64_t answered_index = 0, answered_seq = 0;

  bool has_work() const {
    return std::ranges::any_of(links, [](const auto& pair) { return pair.second.has_frames; });
  }

  void remove(uint32_t id) {
    links.erase(id);
    std::erase_if(tails_, [&](const auto& pair) { return pair.second.link == id; });
  }

  void permit(Link& link, uint64_t lane, const Permit& given) {
    if (!link.passed_of.contains(lane)) link.permits[lane] = given;
  }

  // Reports a member's events after `answered_seq`, which the first frame gives.
  void follow(uint32_t id, uint64_t lane, uint32_t member_id, View prefix) {
    tell_position(tails_.emplace(member_id, Tail{id, lane, std::string(prefix)})->second);
  }
  void unfollow(uint32_t id, uint64_t lane, uint32_t member_id) {
    for (auto [at, end] = tails_.equal_range(member_id); at != end; ++at)
      if (at->second.link == id && at->second.lane == lane) return void(tails_.erase(at));
  }
  void tell_positions(uint32_t id) {
    for (const auto& [_, tail] : tails_)
      if (tail.link == id && !links.at(id).is_slow) tell_position(tail);
  }

  void pass_all() {
    for (auto& [_, link] : links)
      each_frame(link, [&](const FrameHead& head, View content) { return pass(link, head, content); });
  }

  // A frame waits for the results of its lane's earlier ones, which Python's answer must not overtake.
  std::vector<Frame> take_passed(uint32_t id) {
    Link& link = links.at(id);
    std::unordered_set<uint64_t> busy;
    for (const Posted& one : in_flight)
      if (one.link == id) busy.insert(one.lane);
    std::vector<Frame> taken;
    for (; !link.passed.empty() && !busy.contains(link.passed.front().head.lane); link.passed.pop_front()) {
      const Frame& frame = taken.emplace_back(std::move(link.passed.front()));
      link.passed_bytes -= sizeof frame + frame.content.size();
      if (!--link.passed_of[frame.head.lane]) link.passed_of.erase(frame.head.lane);
    }
    return taken;
  }

  // The links take turns to be first, and leave half of the room to OUCH.
  void admit(Market& market, OrderMachine::Draft& next, uint64_t epoch, uint64_t unix_ns, uint64_t now_ns) {
    if (!has_work()) return;
    if (answered_index + 1 != next.index || !in_flight.empty()) return pass_all();
    epoch_ = epoch, flight_origins_.clear();
    size_t commands_end = (next.count + market.entry_commands + 1) / 2,
           bytes_end = (next.entry.size() + market.entry_bytes) / 2;
    double now_s = static_cast<double>(now_ns) / 1e9;
    auto at = std::next(links.begin(), static_cast<ptrdiff_t>(next.index % links.size()));
    for (size_t turns = links.size(); turns--; at = ++at == links.end() ? links.begin() : at) {
      Link& link = at->second;
      each_frame(link, [&](const FrameHead& head, View content) {
        const Permit* permit = permit_of(link, head.lane, now_ns);
        if (!permit || !translate(head, content, *permit) || request_.record_count > market.session_commands)
          return pass(link, head, content);
        uint32_t count = request_.record_count;
        if (next.count + count > commands_end || next.entry.size() + body_.size() > bytes_end)
          return in_flight.empty() && pass(link, head, content);
        int64_t meter = permit->account_id ? -int64_t{permit->account_id} : permit->member_id;
        if (market.command_s && market.meters.charge(meter, now_s, 0) >= market.burst_s)
          return pass(link, head, content);
        market.meters.charge(meter, now_s, count * market.command_s);
        uint64_t arrived_ns = std::min(link.arrived_ns, now_ns);
        Origin origin{next.index, next.ts_ns, unix_ns - (now_ns - arrived_ns), 0, permit->member_id, next.count, count};
        next.origins.push_back(origin), next.arrived_ns.push_back(arrived_ns);
        flight_origins_.emplace_back(origin).session_id = permit->key;
        in_flight.push_back(
            {at->first, head.lane, *permit, head.kind == FrameHead::kRecords, next.count, request_.request_nos});
        next.entry += Answers::view(body_), next.count += count;
        return true;
      });
    }
  }

  // Answers the entry after `answered_index`. Python has brought the names up to date, and gives the
  // results that are put into `left`. The loop has no `left`: false then means that nothing was done.
  bool answer(View raw, std::vector<Posted>* left) {
    Batch batch(raw);
    uint64_t last_seq = ouch::little<uint64_t>(raw, 24) + ouch::little<uint32_t>(raw, 4) - 1;
    if (!links.empty() || !in_flight.empty()) {
      bool is_large = raw.size() > kLargeBytes;
      if (is_large && !left) return false;
      std::bitset<256> kinds;
      batch.each([&](const Record& r) {
        if (r.kind == EventKind::RECORD_CHANGED_ && !is_routine(batch, r)) changed_index_ = batch.log_index();
        return kinds[static_cast<size_t>(r.kind)] = true;
      });
      if (!left && (kinds[EventKind::INSTRUMENT_CHANGED_] || kinds[EventKind::ACCOUNT_CHANGED_])) return false;
      Answers answers(words, raw);
      if (!give_results(batch, is_large ? nullptr : &answers, left)) return false;
      if (is_large)
        while (!tails_.empty()) cut(tails_.begin());
      if (!tails_.empty()) give_reports(answers, kinds[EventKind::INSTRUMENT_CHANGED_]);
    }
    answered_index = batch.log_index(), answered_seq = last_seq;
    return true;
  }

  // The entry in flight may never be committed here.
  std::vector<Posted> abandon() {
    for (const Posted& one : in_flight) landed(one, false);
    return std::exchange(in_flight, {});
  }

 private:
  struct Tail {
    uint32_t link;
    uint64_t lane;
    std::string prefix;
  };
  using Tails = std::unordered_multimap<uint32_t, Tail>;  // by member
  static constexpr size_t kLargeBytes = 2 << 20, kTranslatedBytesMax = 64 << 10;

  // Until `take` is false. A frame above the limit is passed without its content, and is the last.
  void each_frame(Link& link, auto&& take) {
    View rest = link.input;
    for (link.has_frames = false; rest.size() >= sizeof(FrameHead) && !link.is_stopped;) {
      auto head = load<FrameHead>(rest.data());
      if (head.size > frame_bytes_max) link.is_stopped = pass(link, head, {});
      if (link.is_stopped || head.size > rest.size() - sizeof head) break;
      if ((link.has_frames = !take(head, rest.substr(sizeof head, head.size)))) break;
      rest.remove_prefix(sizeof head + head.size);
    }
    link.input.erase(0, link.input.size() - rest.size());
  }

  static bool pass(Link& link, const FrameHead& head, View content) {
    link.permits.erase(head.lane);
    link.passed.push_back({head, std::string(content)});
    ++link.passed_of[head.lane], link.passed_bytes += sizeof(Frame) + content.size();
    return link.has_news = true;
  }

  // Keys, rights, leases and shards are records, so any other change ends all permits.
  bool is_routine(const Batch& batch, const Record& r) const {
    RecordChanged e;
    return batch.read(r, e) && std::ranges::count(routine_namespaces, e.record.namespace_);
  }

  const Permit* permit_of(const Link& link, uint64_t lane, uint64_t now_ns) const {
    auto found = link.permits.find(lane);
    bool holds =
        found != link.permits.end() && found->second.checked_index >= changed_index_ && now_ns < found->second.until_ns;
    return holds ? &found->second : nullptr;
  }

  // Into `request_` and `body_`.
  bool translate(const FrameHead& head, View content, const Permit& permit) {
    request_ = {}, body_.clear();
    codec::RequestReader reader(words.names, permit.member_id, permit.session_id, body_);
    reader.refers_unknown_symbols = true, reader.refers_unscaled_prices = !permit.session_id;
    View account = words.names.account_name(permit.account_id);
    if (content.size() > kTranslatedBytesMax || (permit.account_id && account.empty())) return false;
    bool is_read = head.kind == FrameHead::kRecords
                       ? read_commands(content, head.number, account, reader, request_)
                       : head.kind == FrameHead::kMessage && account.empty() && reader.read(content, request_);
    return is_read && request_.record_count && !request_.has_logon && request_.odd.empty() &&
           request_.mass_cancels.empty();
  }

  bool give_results(const Batch& batch, Answers* answers, std::vector<Posted>* left) {
    if (in_flight.empty()) return true;
    // Another primary's entry may have taken its place, and `abandon` follows.
    if (flight_origins_[0].log_index != batch.log_index() || flight_origins_[0].ts_ns != batch.ts_ns()) return true;
    std::vector<std::string> frames(in_flight.size());
    bool is_left = !answers;  // with one frame all later ones, to keep each lane's order
    for (size_t at = 0; at < frames.size() && !is_left; ++at)
      is_left = !answers->results(in_flight[at], epoch_, frames[at]);
    if (is_left && !left) return false;
    for (size_t at = 0; at < frames.size(); ++at) {
      Link* link = landed(in_flight[at], !frames[at].empty());
      if (frames[at].empty())
        left->push_back(std::move(in_flight[at]));
      else if (link)
        link->output += frames[at], link->is_due = true;
    }
    origins.insert(origins.end(), flight_origins_.begin(), flight_origins_.end());
    return in_flight.clear(), true;
  }

  Link* landed(const Posted& posted, bool is_answered) {
    auto found = links.find(posted.link);
    if (found == links.end()) return nullptr;
    Link& link = found->second;
    if (!is_answered) link.permits.erase(posted.lane);
    link.has_news |= link.is_stopped || !link.passed.empty();
    return &link;
  }

  // Only a stream marks the reports whose instrument has had other terms.
  void give_reports(Answers& answers, bool changes_terms) {
    std::vector<Answers::Found> all, kept;
    std::ranges::copy_if(answers.events(), std::back_inserter(all),
                         [&](const auto& one) { return tails_.contains(one.member_id); });
    std::ranges::stable_sort(all, {}, &Answers::Found::member_id);
    for (Answers::Events rest = all, own; !rest.empty(); rest = rest.subspan(own.size())) {
      own = std::ranges::equal_range(rest, rest[0].member_id, {}, &Answers::Found::member_id);
      for (auto [at, end] = tails_.equal_range(own[0].member_id); at != end;) {
        Link& link = links.at(at->second.link);
        kept.clear();
        link.is_due |= answers.select(own, at->second.prefix, kept);
        bool goes_on =
            kept.empty() || (!changes_terms && !link.is_slow && answers.reports(at->second.lane, kept, link.output));
        at = goes_on ? std::next(at) : cut(at);
      }
    }
  }

  Tails::iterator cut(Tails::iterator at) {
    Link& link = links.at(at->second.link);
    link.cut_tails.push_back(at->second.lane), link.has_news = true;
    return tails_.erase(at);
  }

  void tell_position(const Tail& tail) {
    Link& link = links.at(tail.link);
    put_frame(link.output, FrameHead::kReports, tail.lane, answered_seq, View("\0", 2));
    link.is_due = true;
  }

  Tails tails_;
  std::vector<Origin> flight_origins_;
  uint64_t epoch_ = 0, changed_index_ = 0;
  codec::Request request_;
  Out body_;
};

}  // namespace lockstep::loop
