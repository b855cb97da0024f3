// The interface through which another extension calls the matching engine, without the interpreter.
#pragma once

#include <cstdint>
#include <string_view>

namespace lockstep {

// The abstract interface of the native matching engine. Only one thread at a time may call it.
struct EnginePort {
  static constexpr const char* kCapsule = "lockstep.EnginePort.2";
  static constexpr uint64_t kNoTimer = UINT64_MAX;

  // The output of applying one log entry. Its views are valid until the next `apply`.
  struct Result {
    std::string_view batch, events_digest;
    uint32_t rules_version;
  };
  // The result of looking up an order by a client order id.
  struct Named {
    std::string_view cl_ord_id;  // the present one; empty if there is no such order
    uint16_t flags;
    uint8_t ord_type, time_in_force;
    bool is_open;
  };

  virtual Result apply(std::string_view entry) = 0;
  virtual uint64_t next_timer_ns() = 0;
  // The order that has or had a client order id.
  virtual Named order_named(uint32_t member_id, std::string_view cl_ord_id) = 0;
  // Whether an account has the order with an id or, if that is 0, with a client order id.
  virtual bool has_order(uint32_t member_id, uint32_t account_id, uint64_t order_id, std::string_view cl_ord_id) = 0;

 protected:
  ~EnginePort() = default;
};

}  // namespace lockstep
