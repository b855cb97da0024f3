// The Python bindings of the per-event work of the event stream's consumers. Each call handles a page of batches.
//
// Batches come as a tuple of bytes. A function gives None for input that it does not handle; the
// caller's Python code then does the work, or says what is wrong.
#include "topics.hpp"

#include "access_records.hpp"
#include "audit_leaves.hpp"
#include "byte_planes.hpp"
#include "order_fold.hpp"
#include "tape_rows.hpp"
#include "watch.hpp"

namespace lockstep::fold {
namespace {

using py::none, py::Ref, py::Views;

bool is_long(const Views& batches) { return py::total_size(batches) >= 256 << 10; }

Ref leaf_hashes(Views batches, Views labels, Views access, std::string_view salts) {
  sha256::BatchHasher hashes;
  bool fine = false;
  {
    py::Unlocked unlocked(is_long(batches));
    fine = audit::hash_leaves(batches, labels, access, salts, hashes);
  }
  return fine ? py::bytes(hashes.finish()) : none();
}

Ref parent_hashes(std::string_view level) {
  sha256::BatchHasher hashes;
  audit::hash_pairs(level, hashes);
  return py::bytes(hashes.finish());
}

// `ids` are 64-bit words. Neighbours mostly share a bucket, and need no lookup then.
Ref id_buckets(std::string_view ids, uint32_t bits) {
  if (ids.size() % sizeof(uint64_t) || bits >= 64) py::raise(PyExc_ValueError, "ids have 64 bits");
  std::set<uint64_t> buckets;
  std::optional<uint64_t> last;
  for (; !ids.empty(); ids.remove_prefix(sizeof(uint64_t))) {
    auto id = load<uint64_t>(ids.data());
    if (!id || id >> bits == last) continue;
    last = id >> bits;
    buckets.insert(*last);
  }
  return py::list(buckets);
}

Ref planes(Views batches) {
  history::BytePlanes found;
  bool fine = false;
  {
    py::Unlocked unlocked(is_long(batches));
    fine = found.sort(batches);
  }
  if (!fine) return none();
  size_t size = 0;
  for (const history::Group& group : found.groups) size += group.size * group.rows.size();
  Ref data = py::blank_bytes(size);
  {
    char* at = PyBytes_AsString(data);
    py::Unlocked unlocked(is_long(batches));
    for (const history::Group& group : found.groups) {
      std::vector<char*> starts;
      for (; starts.size() < group.size; at += group.rows.size()) starts.push_back(at);
      group.transpose(starts.data());
    }
  }
  auto shape = [](const history::Group& group) { return py::tuple(group.size, group.rows.size()); };
  return py::tuple(py::list(found.groups, shape), data);
}

Ref watch(Views batches, PyObject* parts) {
  surveillance::EventTracker watching(parts);
  for (std::string_view raw : batches)
    if (!watching.feed(raw)) return none();
  return py::make(true);
}

Ref tape_rows(Views batches, PyObject* before, PyObject* trade_exec_type) {
  marketdata::TapeScan found(before, trade_exec_type);
  for (std::string_view raw : batches)
    if (!found.scan(raw)) return none();
  return found.result();
}

Ref order_blocks(Views batches, int64_t id_base) {
  orders::TouchedBlocks touched;
  if (!touched.scan(batches, id_base)) return none();
  return py::tuple(py::list(touched.orders), py::list(touched.trades));
}

Ref order_rows(Views batches, Views stored_orders, Views stored_trades, int64_t shard, int64_t id_base,
               int64_t listing_base) {
  orders::OrderFold fold(shard, id_base, listing_base);
  bool fine = true;
  for (std::string_view block : stored_orders) fine &= fold.orders.load(block, orders::OrderDoc::kLeast);
  for (std::string_view block : stored_trades) fine &= fold.trades.load(block, orders::kTradeHead + kRecordHead + 8);
  {
    py::Unlocked unlocked(is_long(batches));
    fine = fine && fold.apply(batches);
  }
  return fine ? fold.rows() : none();
}

PyMethodDef functions[] = {
    py::def<audit::access_records>("access_records", "Packed access events, each serialized."),
    py::def<leaf_hashes>("leaf_hashes", "The leaf hashes of an audit block."),
    py::def<parent_hashes>("parent_hashes", "The next level of a Merkle tree."),
    py::def<id_buckets>("id_buckets", "The different values of non-zero ids without their lowest bits."),
    py::def<planes>("planes", "The count and length of each group's byte planes, and all of them joined."),
    py::def<watch>("watch", "Feed orders, trades and quotes to surveillance."),
    py::def<tape_rows>("tape_rows", "The prints and newest quotes."),
    py::def<order_blocks>("order_blocks", "The blocks that `order_rows` needs."),
    py::def<order_rows>("order_rows", "The rows for the order store."),
    {},
};

}  // namespace
}  // namespace lockstep::fold

void lockstep::bind_fold(PyObject* module) { py::add_functions(module, fold::functions); }
