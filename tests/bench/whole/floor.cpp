// The least that a durable OUCH venue can do: read all sockets, write one entry, flush it here and
// on a standby process, spend 400 ns per order on each as the engine, and answer. It has no TLS,
// index or feeds. It prints its port once it serves.
//
//   floor FOLDER COPIES(1|2)
#include <arpa/inet.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>
#include <unistd.h>

#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <map>
#include <string>
#include <vector>

namespace {

using std::string;

constexpr long FILE_BYTES = 64 << 20, RECORD_BYTES = 62, ENGINE_NS = 400;
constexpr size_t TYPE_AT = 3, REQUEST_TOKEN_AT = 4, REPORT_TOKEN_AT = 12, TOKEN_BYTES = 14;

void check(bool is_ok, const char* what) {
  if (is_ok) return;
  std::perror(what);
  std::exit(1);
}

// A ring in a file whose blocks are already written.
class Log {
 public:
  explicit Log(const string& path) : fd_(open(path.c_str(), O_RDWR | O_CREAT | O_TRUNC, 0600)) {
    const string zeros(4096, 0);
    while (offset_ < FILE_BYTES) append(zeros);
    check(!fsync(fd_), "fsync");
  }

  void commit(const string& entry) {
    if (offset_ + long(entry.size()) > FILE_BYTES) offset_ = 0;
    append(entry);
    check(!fdatasync(fd_), "fdatasync");
  }

 private:
  int fd_;
  long offset_ = 0;

  void append(const string& data) {
    check(pwrite(fd_, data.data(), data.size(), offset_) == long(data.size()), "pwrite");
    offset_ += data.size();
  }
};

void run_engine(long orders) {
  auto until = std::chrono::steady_clock::now() + std::chrono::nanoseconds(orders * ENGINE_NS);
  while (std::chrono::steady_clock::now() < until) {
  }
}

int without_delay(int fd) {
  int on = 1;
  setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  return fd;
}

void send_all(int fd, const string& data) { send(fd, data.data(), data.size(), MSG_NOSIGNAL); }

void wait_for_standby(int peer) {
  char mark;
  check(recv(peer, &mark, 1, 0) == 1, "standby");
}

string packet(const char* type, int size, char filler = ' ') {
  string text = string{0, char(size)} + type;
  text.resize(size + 2, filler);
  return text;
}

void run_standby(int peer, Log log) {
  send_all(peer, "+");
  for (uint32_t size; recv(peer, &size, sizeof size, MSG_WAITALL) == sizeof size;) {
    string entry(size, 0);
    recv(peer, entry.data(), size, MSG_WAITALL);
    log.commit(entry);
    send_all(peer, "+");
    run_engine(size / RECORD_BYTES);
  }
}

// Moves the whole orders of `unread` to `entry`, answers a login, and returns the number of orders.
int take_orders(int fd, string& unread, string& entry) {
  int orders = 0;
  size_t at = 0;
  for (size_t size; at + 2 < unread.size(); at += size) {
    if (at + (size = 2 + uint8_t(unread[at + 1])) > unread.size()) break;
    if (unread[at + 2] == 'L') send_all(fd, packet("A", 31));
    if (unread[at + 2] != 'U') continue;
    entry.append(unread, at, size).append(RECORD_BYTES - size, 0);
    orders++;
  }
  unread.erase(0, at);
  return orders;
}

// Appends the answer to a request. Every third new order also gets the two reports of a trade.
void answer(const char* request, string& replies) {
  static const string accepted = packet("SA", 67), replaced = packet("SU", 81), canceled = packet("SC", 29, 'U'),
                      trade = packet("SE", 41, 'A') + packet("SE", 41, 'R');
  static long entered = 0;
  const char type = request[TYPE_AT];
  const char* token = request + REQUEST_TOKEN_AT + (type == 'U' ? TOKEN_BYTES : 0);
  const size_t start = replies.size();
  replies += type == 'O' ? accepted : type == 'U' ? replaced : canceled;
  std::memcpy(&replies[start + REPORT_TOKEN_AT], token, TOKEN_BYTES);
  if (type == 'O' && ++entered % 3 == 0) replies += trade;
}

[[noreturn]] void run_primary(int listener, int peer, Log& log) {
  static char chunk[1 << 16];
  const int poll = epoll_create1(0);
  auto watch = [&](int fd) {
    epoll_event event{EPOLLIN, {.fd = fd}};
    epoll_ctl(poll, EPOLL_CTL_ADD, fd, &event);
  };
  watch(listener);
  std::map<int, string> unread;
  for (;;) {
    epoll_event events[512];
    string entry(sizeof(uint32_t), 0);
    std::vector<std::pair<int, int>> owed;
    for (int n = epoll_wait(poll, events, 512, -1); n-- > 0;) {
      int fd = events[n].data.fd;
      if (fd == listener) {
        watch(without_delay(accept(listener, nullptr, nullptr)));
      } else if (long size = read(fd, chunk, sizeof chunk); size <= 0) {
        unread.erase(fd);
        close(fd);
      } else if (int orders = take_orders(fd, unread[fd].append(chunk, size), entry)) {
        owed.emplace_back(fd, orders);
      }
    }
    if (owed.empty()) continue;
    uint32_t size = entry.size() - sizeof size;
    std::memcpy(entry.data(), &size, sizeof size);
    if (peer >= 0) send_all(peer, entry);
    log.commit(entry);
    if (peer >= 0) wait_for_standby(peer);
    run_engine(size / RECORD_BYTES);
    const char* request = entry.data() + sizeof size;
    for (auto [fd, orders] : owed) {
      string replies;
      for (; orders--; request += RECORD_BYTES) answer(request, replies);
      send_all(fd, replies);
    }
  }
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 3) {
    std::fputs("usage: floor FOLDER COPIES\n", stderr);
    return 2;
  }
  const string folder = argv[1];
  sockaddr_in address{AF_INET, 0, {htonl(INADDR_LOOPBACK)}, {}};
  auto* generic = reinterpret_cast<sockaddr*>(&address);
  socklen_t size = sizeof address;
  int listener = socket(AF_INET, SOCK_STREAM, 0), peer = -1;
  check(!bind(listener, generic, size) && !listen(listener, 512), "listen");
  getsockname(listener, generic, &size);
  if (std::atoi(argv[2]) == 2) {
    if (!fork()) {
      close(listener);
      peer = without_delay(socket(AF_INET, SOCK_STREAM, 0));
      check(!connect(peer, generic, size), "connect");
      run_standby(peer, Log(folder + "/standby"));
      return 0;
    }
    peer = without_delay(accept(listener, nullptr, nullptr));
    wait_for_standby(peer);
  }
  Log log(folder + "/primary");
  std::printf("%d\n", ntohs(address.sin_port));
  std::fflush(stdout);
  run_primary(listener, peer, log);
}
