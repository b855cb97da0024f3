// Byte offsets of the fields that the loop reads in an event batch. exchange/model/wire/codec.py defines the layout.
#pragma once

#include <cstddef>

namespace lockstep::loop {

// These count from the start of the batch.
constexpr size_t kBatchStatusAt = 2;
constexpr size_t kBatchEventCountAt = 4;
constexpr size_t kBatchLogIndexAt = 8;
constexpr size_t kBatchFirstSeqAt = 24;

// This counts from the start of an event's record.
constexpr size_t kEventKindAt = 2;

}  // namespace lockstep::loop
