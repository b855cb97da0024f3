// SHA-256's compression by the x86 SHA extensions, which beat vector lanes narrower than AVX-512.
#pragma once

#include <cstddef>
#include <cstdint>

#ifdef __x86_64__
#include <cpuid.h>
#include <immintrin.h>

namespace lockstep::sha256::x86 {

inline bool is_fastest() {
  static const bool found = [] {
    unsigned a = 0, b = 0, c = 0, d = 0;
    return __get_cpuid_count(7, 0, &a, &b, &c, &d) && (b & bit_SHA) && !__builtin_cpu_supports("avx512f");
  }();
  return found;
}

// The digests of two padded messages of `blocks` blocks each. One hides the other's latency.
[[gnu::target("sha,sse4.1")]] inline void hash_two(const uint8_t* const* padded, size_t blocks, const uint32_t* initial,
                                                   const uint32_t* rounds, void* const* digests) {
  auto load = [](const void* from) { return _mm_loadu_si128(static_cast<const __m128i*>(from)); };
  const __m128i swap_words = _mm_set_epi8(12, 13, 14, 15, 8, 9, 10, 11, 4, 5, 6, 7, 0, 1, 2, 3);
  const __m128i reverse = _mm_set_epi8(0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15);
  const __m128i abcd = _mm_shuffle_epi32(load(initial), 0x1b), efgh = _mm_shuffle_epi32(load(initial + 4), 0x1b);
  __m128i abef[2], cdgh[2], w[2][4];  // named from the highest word down
  for (size_t k = 0; k < 2; ++k) {
    abef[k] = _mm_unpackhi_epi64(efgh, abcd);
    cdgh[k] = _mm_unpacklo_epi64(efgh, abcd);
  }
  for (size_t block = 0; block < blocks; ++block) {
    const __m128i before[2][2] = {{abef[0], cdgh[0]}, {abef[1], cdgh[1]}};
#pragma GCC unroll 16
    for (size_t n = 0; n < 16; ++n)
#pragma GCC unroll 2
      for (size_t k = 0; k < 2; ++k) {
        __m128i& next = w[k][n % 4];
        if (n < 4) {
          next = _mm_shuffle_epi8(load(padded[k] + 64 * block + 16 * n), swap_words);
        } else {
          __m128i last = w[k][(n + 3) % 4], middle = _mm_alignr_epi8(last, w[k][(n + 2) % 4], 4);
          next = _mm_sha256msg2_epu32(_mm_add_epi32(_mm_sha256msg1_epu32(next, w[k][(n + 1) % 4]), middle), last);
        }
        __m128i sum = _mm_add_epi32(next, load(rounds + 4 * n));
        cdgh[k] = _mm_sha256rnds2_epu32(cdgh[k], abef[k], sum);
        abef[k] = _mm_sha256rnds2_epu32(abef[k], cdgh[k], _mm_shuffle_epi32(sum, 0x0e));
      }
    for (size_t k = 0; k < 2; ++k) {
      abef[k] = _mm_add_epi32(abef[k], before[k][0]);
      cdgh[k] = _mm_add_epi32(cdgh[k], before[k][1]);
    }
  }
  for (size_t k = 0; k < 2; ++k) {
    auto* to = static_cast<__m128i*>(digests[k]);
    _mm_storeu_si128(to, _mm_shuffle_epi8(_mm_unpackhi_epi64(cdgh[k], abef[k]), reverse));
    _mm_storeu_si128(to + 1, _mm_shuffle_epi8(_mm_unpacklo_epi64(cdgh[k], abef[k]), reverse));
  }
}

}  // namespace lockstep::sha256::x86
#endif
