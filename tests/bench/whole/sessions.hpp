// The client side of each order entry protocol, without I/O: bytes go to `out` and come from `in`.
#pragma once

#include <algorithm>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <ctime>
#include <deque>
#include <span>
#include <string>
#include <string_view>

using std::string;
using std::string_view;
using std::to_string;

[[noreturn]] inline void fail(string_view why) {
  std::fprintf(stderr, "load: %.*s\n", int(std::min<size_t>(why.size(), 400)), why.data());
  std::exit(2);
}

inline string big_endian(uint64_t number, int bytes) {
  string text;
  while (bytes--) text += char(number >> 8 * bytes);
  return text;
}

inline size_t from_big_endian(string_view text) {
  size_t number = 0;
  for (unsigned char byte : text) number = number << 8 | byte;
  return number;
}

// The symbol of all orders.
inline string symbol;

// A new order, or for OUCH also a replace of the order `replaces`, or a cancel of the order `id`.
struct Order {
  string id;
  bool buys, rests;
  int qty, cents;
  string replaces = "";
  bool cancels = false;

  string price() const { return to_string(cents / 100) + "." + to_string(100 + cents % 100).substr(1); }
};

class Session {
 public:
  string in, out;
  bool is_ready = false;
  long answered = 0, refused = 0, trades = 0;  // only OUCH counts trades

  virtual ~Session() = default;
  // One message; only gRPC has messages of several orders.
  virtual void send(std::span<const Order> orders) = 0;

  void parse() {
    string_view rest = in;
    while (size_t size = take(rest)) rest.remove_prefix(size);
    in.erase(0, in.size() - rest.size());
  }

 protected:
  // Handles the first message and returns its size; 0 if it is incomplete.
  virtual size_t take(string_view data) = 0;

  void answer(bool is_accepted, string_view message) {
    static bool has_shown = false;
    answered++;
    refused += !is_accepted;
    if (is_accepted || has_shown) return;
    has_shown = true;
    std::fputs("load: first refusal: ", stderr);
    for (char c : message.substr(0, 600)) std::fputc(c < ' ' || c > '~' ? '|' : c, stderr);
    std::fputc('\n', stderr);
  }
};

// Fails unless each request gets its own kind of answer, with its token, in the order of sending.
class Ouch : public Session {
 public:
  // The tokens of this run start with `run`.
  Ouch(string run, const string& user, const string& password) : run_(std::move(run)) {
    packet("L" + padded(user, 6) + padded(password, 20) + padded("", 19) + "0");
  }

  void send(std::span<const Order> orders) override {
    for (const Order& order : orders) {
      const string token = padded(order.id, TOKEN_BYTES), shares = big_endian(order.qty, 4);
      const string terms = big_endian(order.cents * 100, 4) + big_endian(order.rests ? 99999 : 0, 4);
      const string zero = big_endian(0, 4);
      if (order.cancels) {
        packet("UX" + token + zero);
        expected_.push_back('C' + token);
      } else if (!order.replaces.empty()) {
        packet("UU" + padded(order.replaces, TOKEN_BYTES) + token + shares + terms + "YN" + zero);
        expected_.push_back('U' + token);
      } else {
        packet("UO" + token + (order.buys ? "B" : "S") + shares + padded(symbol, 8) + terms + "    YAN" + zero + "NN");
        expected_.push_back('A' + token);
      }
    }
  }

 private:
  static constexpr size_t TOKEN_AT = 10, TOKEN_BYTES = 14, LIQUIDITY_AT = 32;
  const string run_;
  std::deque<string> expected_;  // message type and token

  static string padded(string text, size_t size) {
    text.resize(size, ' ');
    return text;
  }

  void packet(const string& body) { out += big_endian(body.size(), 2) + body; }

  void on_report(string_view body) {
    const char type = body[1], reason = body.back();
    const string token(body.substr(TOKEN_AT, TOKEN_BYTES));
    if (type == 'J') fail("rejected with reason " + string{reason} + ": " + token);
    if (type == 'E') {
      trades += body.at(LIQUIDITY_AT) == 'R';
      return;
    }
    if (type == 'C' && (reason == 'I' || !token.starts_with(run_))) return;
    if (type == 'C' && reason != 'U') fail("canceled with reason " + string{reason} + ": " + token);
    if (expected_.empty()) fail("an answer without a request: " + (type + token));
    if (expected_.front() != type + token) fail("expected " + expected_.front() + ", got " + type + token);
    expected_.pop_front();
    answered++;
  }

  size_t take(string_view data) override {
    size_t size = 2 + from_big_endian(data.substr(0, 2));
    if (size > data.size()) return 0;
    string_view body = data.substr(2, size - 2);
    if (body.starts_with('J') || body.starts_with('+')) fail(body);
    is_ready |= body.starts_with('A');
    if (body.starts_with('S') && !body.starts_with("SS")) on_report(body);
    return size;
  }
};

class Fix : public Session {
 public:
  Fix(string sender, const string& user, const string& password) : sender_(std::move(sender)) {
    message("A", "98=0|108=0|553=" + user + "|554=" + password + "|");
  }

  void send(std::span<const Order> orders) override {
    for (const Order& order : orders)
      message("D", "11=" + order.id + "|55=" + symbol + "|54=" + (order.buys ? "1" : "2") + "|38=" + to_string(order.qty) +
                       "|40=2|44=" + order.price() + "|59=" + (order.rests ? "0" : "3") + "|60=" + timestamp() + "|");
  }

 private:
  string sender_;
  long seq_ = 0;

  static const char* timestamp() {
    static char text[32];
    static time_t written = 0;
    if (time_t now = time(nullptr); now != written)
      strftime(text, sizeof text, "%Y%m%d-%T.000", gmtime(&(written = now)));
    return text;
  }

  void message(const string& type, const string& fields) {
    string body =
        "35=" + type + "|34=" + to_string(++seq_) + "|49=" + sender_ + "|52=" + timestamp() + "|56=LOCKSTEP|" + fields;
    string text = "8=FIX.4.4|9=" + to_string(body.size()) + "|" + body;
    std::replace(text.begin(), text.end(), '|', '\1');
    unsigned sum = 0;
    for (unsigned char byte : text) sum += byte;
    out += text + "10=" + to_string(1000 + sum % 256).substr(1) + '\1';
  }

  size_t take(string_view data) override {
    size_t size = data.find("\00110=");
    if (size == data.npos || (size += 8) > data.size()) return 0;
    string_view text = data.substr(0, size);
    auto has = [&](const char* field) { return text.find(field) != text.npos; };
    if (has("\00135=8\1")) {
      if (has("\001150=0\1"))
        answer(true, text);
      else if (has("\001150=8\1"))
        answer(false, text);
    } else if (has("\00135=j\1") || has("\00135=3\1")) {
      answer(false, text);
    } else if (has("\00135=5\1")) {
      fail(text);
    }
    is_ready = true;
    return size;
  }
};

class Rest : public Session {
 public:
  explicit Rest(string token) : token_(std::move(token)) { is_ready = true; }

  void send(std::span<const Order> orders) override {
    for (const Order& order : orders) {
      string body = R"({"symbol":")" + symbol + R"(","side":")" + (order.buys ? "BUY" : "SELL") + R"(","quantity":")" +
                    to_string(order.qty) + R"(","price":")" + order.price() + R"(","timeInForce":")" +
                    (order.rests ? "DAY" : "IOC") + R"(","clientOrderId":")" + order.id + "\"}";
      out += "POST /api/v1/orders HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer " + token_ +
             "\r\nContent-Length: " + to_string(body.size()) + "\r\n\r\n" + body;
    }
  }

 private:
  string token_;

  size_t take(string_view data) override {
    size_t head = data.find("\r\n\r\n"), length = data.find("Content-Length:");
    if (head == data.npos) return 0;
    if (length > head) fail(data);
    size_t size = head + 4 + std::atol(data.data() + length + 15);
    if (size > data.size()) return 0;
    answer(data.substr(9, 3) == "201", data.substr(0, size));
    return size;
  }
};

// OrderService.OrderSession, as the only stream of an HTTP/2 connection (RFC 9113).
class Grpc : public Session {
 public:
  explicit Grpc(const string& token) {
    auto literal = [](const string& text) { return char(text.size()) + text; };
    auto header = [&](const string& key, const string& value) { return '\0' + literal(key) + literal(value); };
    out = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
    frame(SETTINGS, 0, 0, big_endian(INITIAL_WINDOW_SIZE, 2) + big_endian(WINDOW_MAX, 4));
    frame(WINDOW_UPDATE, 0, 0, big_endian(WINDOW_MAX - WINDOW_DEFAULT, 4));
    frame(HEADERS, END_HEADERS, 1,
          "\x83\x86\x04" + literal("/exchange.api.v1.OrderService/OrderSession") + '\1' + literal("localhost") +
              header("te", "trailers") + header("content-type", "application/grpc") +
              header("authorization", "Bearer " + token));
    message(nested(1, ""));  // Logon
  }

  void send(std::span<const Order> orders) override {
    string request;
    for (const Order& order : orders)
      request += nested(2, nested(2, nested(1, order.id) + nested(2, symbol) + number(3, order.buys ? 1 : 2) +
                                         number(4, 2) + number(5, order.rests ? 1 : 3) + number(6, order.qty) +
                                         number(7, order.cents * 10'000'000L)));
    message(request);
  }

 private:
  enum { DATA = 0, HEADERS = 1, RST_STREAM = 3, SETTINGS, PING = 6, GOAWAY, WINDOW_UPDATE };
  static constexpr int ACK = 1, END_STREAM = 1, END_HEADERS = 4, INITIAL_WINDOW_SIZE = 4;
  static constexpr long WINDOW_DEFAULT = 65'535, WINDOW_MAX = (1L << 31) - 1, FRAME_MAX = 16'384;
  long windows_[2] = {WINDOW_DEFAULT, WINDOW_DEFAULT};  // of the connection and of the stream
  long initial_window_ = WINDOW_DEFAULT, received_ = 0;
  string unsent_, body_;

  static string varint(uint64_t value) {
    string text;
    for (; value > 127; value >>= 7) text += char(value | 128);
    return text + char(value);
  }
  static string number(int field, uint64_t value) { return varint(field << 3) + varint(value); }
  static string nested(int field, const string& value) { return varint(field << 3 | 2) + varint(value.size()) + value; }

  static uint64_t take_varint(string_view& data) {
    uint64_t value = 0;
    for (int shift = 0;; shift += 7) {
      unsigned char byte = data.at(0);
      data.remove_prefix(1);
      value |= uint64_t(byte & 127) << shift;
      if (byte < 128) return value;
    }
  }

  // Calls `visit(field, bytes)` for each field; the bytes of a varint field are empty.
  static void each_field(string_view data, auto visit) {
    while (!data.empty()) {
      uint64_t key = take_varint(data), value = take_varint(data), size = (key & 7) == 2 ? value : 0;
      if (key & 5) fail("a fixed-width protobuf field");
      visit(key >> 3, data.substr(0, size));
      data.remove_prefix(size);
    }
  }

  void frame(int kind, int flags, int stream, string_view payload) {
    out += big_endian(payload.size(), 3) + char(kind) + char(flags) + big_endian(stream, 4);
    out += payload;
  }

  void message(const string& bytes) {
    unsent_ += big_endian(bytes.size(), 5) + bytes;
    fill_windows();
  }

  void fill_windows() {
    string_view rest = unsent_;
    for (long size; (size = std::min({long(rest.size()), FRAME_MAX, windows_[0], windows_[1]})) > 0;) {
      frame(DATA, 0, 1, rest.substr(0, size));
      rest.remove_prefix(size);
      for (long& window : windows_) window -= size;
    }
    unsent_.erase(0, unsent_.size() - rest.size());
  }

  void on_result(string_view result) {
    bool is_accepted = true;
    each_field(result, [&](int field, string_view report) {
      is_accepted &= field != 4;  // fault
      if (field == 2) each_field(report, [&](int inner, string_view) { is_accepted &= inner != 22; });
    });
    answer(is_accepted, result);
  }

  void on_data(string_view payload) {
    string_view rest = body_ += payload;
    for (size_t size; (size = 5 + from_big_endian(rest.substr(0, 5))) <= rest.size();) {
      is_ready = true;
      each_field(rest.substr(5, size - 5), [&](int field, string_view result) {
        if (field == 3) on_result(result);
      });
      rest.remove_prefix(size);
    }
    body_.erase(0, body_.size() - rest.size());
    if ((received_ += payload.size()) < WINDOW_MAX / 2) return;
    for (int stream : {0, 1}) frame(WINDOW_UPDATE, 0, stream, big_endian(received_, 4));
    received_ = 0;
  }

  void on_settings(string_view payload) {
    for (; !payload.empty(); payload.remove_prefix(6)) {
      if (from_big_endian(payload.substr(0, 2)) != INITIAL_WINDOW_SIZE) continue;
      windows_[1] -= initial_window_;
      windows_[1] += initial_window_ = from_big_endian(payload.substr(2, 4));
    }
    frame(SETTINGS, ACK, 0, "");
  }

  size_t take(string_view data) override {
    size_t size = 9 + from_big_endian(data.substr(0, 3));
    if (size > data.size()) return 0;
    int kind = data[3], flags = data[4];
    string_view payload = data.substr(9, size - 9);
    if (kind == RST_STREAM || kind == GOAWAY || (kind == HEADERS && flags & END_STREAM))
      fail("the call ended: " + string(payload));
    if (kind == DATA) on_data(payload);
    if (kind == PING && !(flags & ACK)) frame(PING, ACK, 0, payload);
    if (kind == SETTINGS && !(flags & ACK)) on_settings(payload);
    if (kind == WINDOW_UPDATE) windows_[data[8] != 0] += from_big_endian(payload);
    fill_windows();
    return size;
  }
};
