// Sends orders to a port on loopback, one session per login, and prints one line of JSON.
//
//   load ouch|fix|rest|grpc PORT SECONDS RATE WINDOW BATCH ORDERS new|maker SYMBOL USER:PASSWORD...
//
// RATE > 0 is an open loop: so many orders a second, each timed from when it was due. With RATE 0
// each session keeps WINDOW messages in flight; with WINDOW 0 too, the sessions take turns and one
// is in flight in all. A write holds BATCH orders. ORDERS > 0 ends the run early.
//
// In trades, even sessions buy and odd ones sell. The mixes:
//   new    82 % of the orders rest, and 18 % are IOC and cross.
//   maker  60 % replaces, 15 % cancels, 15 % new quotes, and 10 % orders that trade in pairs.
#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <array>
#include <climits>
#include <cmath>
#include <memory>
#include <random>
#include <utility>
#include <vector>

#include "sessions.hpp"

namespace {

constexpr long NS_PER_S = 1'000'000'000, IDLE_NS = 20'000'000, SILENCE_NS = 20 * NS_PER_S;
constexpr int MIDDLE_CENTS = 10'000, QUOTES = 8, TRADE_QTY = 50;

long now(clockid_t clock = CLOCK_MONOTONIC) {
  timespec time;
  clock_gettime(clock, &time);
  return time.tv_sec * NS_PER_S + time.tv_nsec;
}

struct Connection {
  int fd;
  bool buys;
  std::unique_ptr<Session> session;
  std::deque<long> due = {};
  std::array<Order, QUOTES> quotes = {};  // bids and offers in turn; a canceled one has no id

  void flush() {
    string& out = session->out;
    if (out.empty()) return;
    long sent = send(fd, out.data(), out.size(), MSG_DONTWAIT | MSG_NOSIGNAL);
    if (sent > 0) out.erase(0, sent);
  }

  // Returns the number of orders that were answered.
  long receive() {
    static char chunk[1 << 18];
    long size = read(fd, chunk, sizeof chunk), before = session->answered;
    if (size <= 0) fail("the connection ended: " + session->in);
    session->in.append(chunk, size);
    session->parse();
    return session->answered - before;
  }
};

std::unique_ptr<Session> open_session(string_view protocol, const string& run, size_t number, const string& login) {
  string user = login.substr(0, login.find(':')), password = login.substr(user.size() + 1);
  if (protocol == "ouch") return std::make_unique<Ouch>(run, user, password);
  if (protocol == "fix") {  // an acceptor with fixed sessions gets the user as the SenderCompID
    string sender = password == "-" ? user : "L" + run + to_string(number);
    return std::make_unique<Fix>(sender, user, password);
  }
  if (protocol == "rest") return std::make_unique<Rest>(login);
  if (protocol == "grpc") return std::make_unique<Grpc>(login);
  fail("unknown protocol " + string(protocol));
}

int connect_to(int port) {
  int fd = socket(AF_INET, SOCK_STREAM, 0), on = 1;
  sockaddr_in address{AF_INET, htons(port), {htonl(INADDR_LOOPBACK)}, {}};
  setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  if (connect(fd, reinterpret_cast<sockaddr*>(&address), sizeof address)) fail("cannot connect");
  return fd;
}

class Load {
 public:
  explicit Load(std::span<char*> arguments)
      : seconds_(std::atof(arguments[3])),
        rate_(std::atof(arguments[4])),
        window_(std::atol(arguments[5])),
        batch_(std::atol(arguments[6])),
        limit_(std::atol(arguments[7]) ? std::atol(arguments[7]) : LONG_MAX),
        is_maker_(arguments[8] == string("maker")) {
    if (is_maker_ && arguments[1] != string("ouch")) fail("the maker's mix needs OUCH");
    symbol = arguments[9];
    for (const char* login : arguments.subspan(10)) {
      size_t number = connections_.size();
      Connection& one = connections_.emplace_back(Connection{connect_to(std::atoi(arguments[2])), number % 2 == 0,
                                                             open_session(arguments[1], run_, number, login)});
      for (one.flush(); !one.session->is_ready; one.flush()) one.receive();
      epoll_event event{EPOLLIN, {&one}};
      epoll_ctl(poll_, EPOLL_CTL_ADD, one.fd, &event);
    }
  }

  void run() {
    long cpu = now(CLOCK_PROCESS_CPUTIME_ID), swept = began_ = heard_ = now();
    end_ = began_ + seconds_ * NS_PER_S;
    for (long left = rate_ ? 0 : window_; left--;)
      for (Connection& one : connections_) send_message(one, now());
    if (!rate_ && !window_) send_message(next_in_turn(), now());
    for (long time = began_; is_sending(time) || long(waits_.size()) < sent_; time = now()) {
      long next = rate_ ? send_due(time) : LONG_MAX;
      if (time - swept > IDLE_NS) {
        swept = time;
        for (Connection& one : connections_) one.flush();
      }
      if (time - heard_ > SILENCE_NS) fail(to_string(sent_ - waits_.size()) + " unanswered for 20 s");
      receive(std::clamp(next - now(), 0L, IDLE_NS));
    }
    print(now(CLOCK_PROCESS_CPUTIME_ID) - cpu);
  }

 private:
  const double seconds_, rate_;
  const long window_, batch_, limit_;
  const bool is_maker_;
  const int poll_ = epoll_create1(0);
  const string run_ = to_string(getpid() % 100'000) + "-";
  std::deque<Connection> connections_;
  std::mt19937 random_{1};
  std::vector<long> waits_;
  long sent_ = 0, began_ = 0, end_ = 0, heard_ = 0;

  bool is_sending(long time) const { return time < end_ && sent_ < limit_; }

  Connection& next_in_turn() { return connections_[sent_ / batch_ % connections_.size()]; }

  // Distances from the middle follow a power law, as in real books.
  Order next_order(bool buys, bool rests) {
    int ticks = std::min(500.0, std::pow((random_() + 1.0) / 4294967296.0, -1 / 1.2));
    int away = rests ? ticks : -std::min(ticks, 5), qty = 1 + random_() % 99;
    return {run_ + to_string(++sent_), buys, rests, qty, MIDDLE_CENTS + (buys ? -away : away)};
  }

  // Trades are at the middle, where no quote is: OUCH would not answer a request about a filled one.
  Order next_of_maker(Connection& one) {
    if (random_() % 10 == 0) return {run_ + to_string(++sent_), one.buys, true, TRADE_QTY, MIDDLE_CENTS};
    const int slot = random_() % QUOTES;
    Order& quote = one.quotes[slot];
    Order order = next_order(slot % 2 == 0, true);
    if (!quote.id.empty() && random_() % 5 == 0) {
      quote.cancels = true;
      return std::exchange(quote, {});
    }
    if (order.cents == quote.cents) order.cents += order.buys ? -1 : 1;  // each replace moves it
    order.replaces = quote.id;
    quote = order;
    return order;
  }

  void send_message(Connection& one, long due) {
    std::vector<Order> orders;
    while (long(orders.size()) < batch_ && sent_ < limit_)
      orders.push_back(is_maker_ ? next_of_maker(one) : next_order(one.buys, random_() % 100 < 82));
    if (orders.empty()) return;
    one.due.insert(one.due.end(), orders.size(), due);
    one.session->send(orders);
    one.flush();
  }

  // Returns when the next message is due.
  long send_due(long time) {
    for (long due; is_sending(due = began_ + sent_ * (NS_PER_S / rate_));) {
      if (due > time) return due;
      send_message(next_in_turn(), due);
    }
    return LONG_MAX;
  }

  void receive(long timeout_ns) {
    timespec timeout{0, timeout_ns};
    epoll_event events[256];
    for (int n = epoll_pwait2(poll_, events, 256, &timeout, nullptr); n-- > 0;) {
      Connection& one = *static_cast<Connection*>(events[n].data.ptr);
      long answered = one.receive();
      if (answered > long(one.due.size())) fail("more answers than orders");
      if (answered) heard_ = now();
      for (; answered--; one.due.pop_front()) waits_.push_back(heard_ - one.due.front());
      while (!rate_ && is_sending(heard_) && long(one.due.size()) <= (window_ - 1) * batch_) send_message(one, now());
      if (!rate_ && !window_ && is_sending(heard_) && long(waits_.size()) == sent_) send_message(next_in_turn(), now());
      one.flush();
    }
  }

  void print(long cpu_ns) {
    long refused = 0, trades = 0;
    for (const Connection& one : connections_) {
      refused += one.session->refused;
      trades += one.session->trades;
    }
    std::sort(waits_.begin(), waits_.end());
    auto at = [&](double share) { return waits_[(waits_.size() - 1) * share] / 1e6; };
    std::printf(R"({"orders":%ld,"refused":%ld,"rate":%.0f,"p50_ms":%.3f,"p99_ms":%.3f,)"
                R"("p999_ms":%.3f,"client_us":%.1f,"trades":%ld})"
                "\n",
                sent_, refused, double(sent_ - refused) * NS_PER_S / (heard_ - began_), at(0.5), at(0.99), at(0.999),
                cpu_ns / 1e3 / sent_, trades);
  }
};

}  // namespace

int main(int argc, char** argv) {
  if (argc < 11) fail("usage: load PROTOCOL PORT SECONDS RATE WINDOW BATCH ORDERS MIX SYMBOL USER:PASSWORD...");
  prctl(PR_SET_TIMERSLACK, 1);
  Load({argv, size_t(argc)}).run();
}
