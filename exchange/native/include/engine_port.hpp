// The engine as another extension calls it, without the interpreter. One thread at a time.
#pragma once

#include <cstdint>
#include <string_view>

namespace lockstep {

struct EnginePort {
  static constexpr const char* kCapsule = "lockstep.EnginePort.1";
  static constexpr uint64_t kNoTimer = UINT64_MAX;

  // Views hold until the next `apply`.
  struct Result {
    std::string_view batch, events_digest;
    uint32_t rules_version;
  };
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

 protected:
  ~EnginePort() = default;
};

}  // namespace lockstep
