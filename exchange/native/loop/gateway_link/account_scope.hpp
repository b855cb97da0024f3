// Confines an investor's commands to its account, as exchange/rpc/account_scope.py does in Python.
#pragma once

#include "byte_strings.hpp"
#include "codec/requests.hpp"
#include "engine_port.hpp"

namespace lockstep::loop {

// Fills in the account of a lane's commands. Returning false leaves a command to Python, which has the refusals.
// The caller holds the engine's lock.
struct AccountScope {
  EnginePort& engine;
  uint32_t member_id;
  uint32_t account_id;  // 0 = the caller is not confined.
  View account_name;

  bool operator()(codec::WireNewOrder& order) const {
    // Terms can name other orders.
    return !account_id || (pin(order) && order.source.empty() && !order.terms_given);
  }

  bool operator()(codec::WireMassCancel&) const { return !account_id; }

  // For a cancel or replace. The engine's rejection could reveal another account's order, so it must be an own one.
  bool operator()(auto& change) const {
    if (!account_id) return true;
    bool has_both_ids = change.order_id && !change.orig_cl_ord_id.empty();
    if (has_both_ids || !pin(change)) return false;
    return engine.has_order(member_id, account_id, change.order_id, change.orig_cl_ord_id);
  }

 private:
  bool pin(auto& command) const {
    if (command.id_scope || (!command.account.empty() && command.account != account_name)) return false;
    command.account = account_name;
    return true;
  }
};

}  // namespace lockstep::loop
