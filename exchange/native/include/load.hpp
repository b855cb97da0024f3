// Unaligned loads of numbers, and cache prefetching.
#pragma once

#include <cstdint>
#include <cstring>

namespace lockstep {

template <class T>
inline T load(const void* at) {
  T v;
  std::memcpy(static_cast<void*>(&v), at, sizeof v);
  return v;
}

// Asks for the cache line of `at`. To the compiler a function that does no more than this does
// nothing, and it would drop the calls: hence the second statement.
inline void prefetch(const void* at) {
  __builtin_prefetch(at);
  asm volatile("");
}

// Asks for all of an object that begins a cache line.
template <class T>
inline void prefetch_whole(const T* at) {
  for (size_t i = 0; i < sizeof(T); i += 64) prefetch(reinterpret_cast<const char*>(at) + i);
}

// For a walk over records of one or two cache lines, each of which tells where the next begins:
// the processor cannot run ahead there by itself. What is asked for need not exist.
inline void prefetch_ahead(const void* at) {
  uintptr_t ahead = reinterpret_cast<uintptr_t>(at) + 1024;
  prefetch(reinterpret_cast<const void*>(ahead));
  prefetch(reinterpret_cast<const void*>(ahead + 64));
}

}  // namespace lockstep
