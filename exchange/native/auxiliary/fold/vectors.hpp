// Portable vector code, by the extensions of gcc and clang.
#pragma once

// Compiles a function for several processors, and picks one when the module is loaded.
#if defined(__x86_64__) && defined(__GLIBC__) && !defined(__clang__)
#define LOCKSTEP_WIDEST_VECTORS [[gnu::target_clones("avx512f", "avx2", "default")]]
#else
#define LOCKSTEP_WIDEST_VECTORS
#endif

// Picks elements of two vectors by their positions in the concatenation.
#ifdef __clang__
#define LOCKSTEP_SHUFFLE(Vector, a, b, ...) __builtin_shufflevector(a, b, __VA_ARGS__)
#else
#define LOCKSTEP_SHUFFLE(Vector, a, b, ...) __builtin_shuffle(a, b, Vector{__VA_ARGS__})
#endif
