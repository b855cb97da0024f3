// SHA-256 (FIPS 180-4) of many short messages, sixteen at a time in vector lanes.
#pragma once

#include <array>
#include <cstdint>
#include <cstring>
#include <initializer_list>
#include <map>
#include <string_view>
#include <vector>

#include "sha256_x86.hpp"
#include "vectors.hpp"

namespace lockstep::sha256 {

inline constexpr size_t kLanes = 16, kBlock = 64, kDigest = 32;

inline constexpr uint32_t kInitial[8] = {0x6a09e667, 0xbb67ae85, 0x3c6ef372, 0xa54ff53a,
                                         0x510e527f, 0x9b05688c, 0x1f83d9ab, 0x5be0cd19};
inline constexpr uint32_t kRounds[64] = {
    0x428a2f98, 0x71374491, 0xb5c0fbcf, 0xe9b5dba5, 0x3956c25b, 0x59f111f1, 0x923f82a4, 0xab1c5ed5,
    0xd807aa98, 0x12835b01, 0x243185be, 0x550c7dc3, 0x72be5d74, 0x80deb1fe, 0x9bdc06a7, 0xc19bf174,
    0xe49b69c1, 0xefbe4786, 0x0fc19dc6, 0x240ca1cc, 0x2de92c6f, 0x4a7484aa, 0x5cb0a9dc, 0x76f988da,
    0x983e5152, 0xa831c66d, 0xb00327c8, 0xbf597fc7, 0xc6e00bf3, 0xd5a79147, 0x06ca6351, 0x14292967,
    0x27b70a85, 0x2e1b2138, 0x4d2c6dfc, 0x53380d13, 0x650a7354, 0x766a0abb, 0x81c2c92e, 0x92722c85,
    0xa2bfe8a1, 0xa81a664b, 0xc24b8b70, 0xc76c51a3, 0xd192e819, 0xd6990624, 0xf40e3585, 0x106aa070,
    0x19a4c116, 0x1e376c08, 0x2748774c, 0x34b0bcb5, 0x391c0cb3, 0x4ed8aa4a, 0x5b9cca4f, 0x682e6ff3,
    0x748f82ee, 0x78a5636f, 0x84c87814, 0x8cc70208, 0x90befffa, 0xa4506ceb, 0xbef9a3f7, 0xc67178f2};

// `padded` holds kLanes messages of `blocks` blocks each. Word n of lane k goes to state[n][k].
LOCKSTEP_WIDEST_VECTORS static void compress(const uint8_t* padded, size_t blocks, uint32_t (*state)[kLanes]) {
  using Words = uint32_t __attribute__((vector_size(4 * kLanes)));
#define ROTATED(x, n) ((x) >> (n) | (x) << (32 - (n)))
  Words sum[8], w[16];
  for (size_t n = 0; n < 8; ++n) sum[n] = Words{} + kInitial[n];
  for (size_t block = 0; block < blocks; ++block) {
    for (size_t lane = 0; lane < kLanes; ++lane)
      std::memcpy(&w[lane], padded + (lane * blocks + block) * kBlock, kBlock);
#pragma GCC unroll 4
    for (size_t pass = 0; pass < 4; ++pass) {  // four perfect shuffles transpose 16 by 16 words
      Words mixed[16];
#pragma GCC unroll 8
      for (size_t n = 0; n < 8; ++n) {
        mixed[2 * n] = LOCKSTEP_SHUFFLE(Words, w[n], w[n + 8], 0, 16, 1, 17, 2, 18, 3, 19, 4, 20, 5, 21, 6, 22, 7, 23);
        mixed[2 * n + 1] =
            LOCKSTEP_SHUFFLE(Words, w[n], w[n + 8], 8, 24, 9, 25, 10, 26, 11, 27, 12, 28, 13, 29, 14, 30, 15, 31);
      }
      std::memcpy(w, mixed, sizeof w);
    }
    for (Words& one : w) one = (ROTATED(one, 8) & 0xff00ff00) | (ROTATED(one, 24) & 0x00ff00ff);
    Words a = sum[0], b = sum[1], c = sum[2], d = sum[3];
    Words e = sum[4], f = sum[5], g = sum[6], h = sum[7];
    for (size_t first = 0; first < 64; first += 16)
#pragma GCC unroll 16
      for (size_t n = 0; n < 16; ++n) {
        if (first) {
          Words x = w[(n + 1) % 16], y = w[(n + 14) % 16];
          w[n] +=
              (ROTATED(x, 7) ^ ROTATED(x, 18) ^ x >> 3) + w[(n + 9) % 16] + (ROTATED(y, 17) ^ ROTATED(y, 19) ^ y >> 10);
        }
        Words t1 =
            h + (ROTATED(e, 6) ^ ROTATED(e, 11) ^ ROTATED(e, 25)) + ((e & f) ^ (~e & g)) + kRounds[first + n] + w[n];
        Words t2 = (ROTATED(a, 2) ^ ROTATED(a, 13) ^ ROTATED(a, 22)) + ((a & b) ^ (c & (a ^ b)));
        h = g;
        g = f;
        f = e;
        e = d + t1;
        d = c;
        c = b;
        b = a;
        a = t1 + t2;
      }
    sum[0] += a;
    sum[1] += b;
    sum[2] += c;
    sum[3] += d;
    sum[4] += e;
    sum[5] += f;
    sum[6] += g;
    sum[7] += h;
  }
#undef ROTATED
  std::memcpy(state, sum, sizeof sum);
}

// A SHA-256 hasher for many messages at once. They wait in groups of equal padded length, and the digests are in the
// order of `add`.
class BatchHasher {
 public:
  // The message is the concatenation of the parts.
  [[gnu::always_inline]] void add(std::initializer_list<std::string_view> parts) {
    size_t size = 0;
    for (std::string_view part : parts) size += part.size();
    size_t blocks = (size + 8) / kBlock + 1, length = blocks * kBlock;
    Group& group = groups_[blocks];
    group.padded.resize(kLanes * length);
    uint8_t* begin = group.padded.data() + group.count * length;
    std::memset(begin + length - kBlock, 0, kBlock);
    if (blocks > 1) std::memset(begin + length - kBlock - 8, 0, 8);
    uint8_t* at = begin;
    for (std::string_view part : parts) {
      if (!part.empty()) std::memcpy(at, part.data(), part.size());
      at += part.size();
    }
    *at = 0x80;
    uint64_t bits = __builtin_bswap64(size * 8);
    std::memcpy(begin + length - 8, &bits, 8);
    group.numbers[group.count++] = digests_.size();
    digests_.emplace_back();
    if (group.count == kLanes) run_full(group, blocks);
  }

  std::string_view finish() {
    for (auto& [blocks, group] : groups_)
      if (group.count) run(group, blocks);
    return {reinterpret_cast<const char*>(digests_.data()), digests_.size() * kDigest};
  }

 private:
  // Padded messages of equal length that wait to be hashed together, one in each vector lane.
  struct Group {
    std::vector<uint8_t> padded;
    std::array<size_t, kLanes> numbers{};
    size_t count = 0;
  };

  void run_full(Group& group, size_t blocks) {
#ifdef __x86_64__
    if (x86::is_fastest()) {
      for (size_t lane = 0; lane < kLanes; lane += 2) {
        const uint8_t* padded[] = {&group.padded[lane * blocks * kBlock], &group.padded[(lane + 1) * blocks * kBlock]};
        void* digests[] = {&digests_[group.numbers[lane]], &digests_[group.numbers[lane + 1]]};
        x86::hash_two(padded, blocks, kInitial, kRounds, digests);
      }
      group.count = 0;
      return;
    }
#endif
    run(group, blocks);
  }

  void run(Group& group, size_t blocks) {
    uint32_t state[8][kLanes];
    compress(group.padded.data(), blocks, state);
    for (size_t lane = 0; lane < group.count; ++lane)
      for (size_t n = 0; n < 8; ++n) digests_[group.numbers[lane]][n] = __builtin_bswap32(state[n][lane]);
    group.count = 0;
  }

  std::map<size_t, Group> groups_;
  std::vector<std::array<uint32_t, 8>> digests_;
};

}  // namespace lockstep::sha256
