// The hashes and wide numbers beneath the engine, as functions of the module: what cannot be seen
// from outside the engine is compared by tests with other implementations.
//
// Numbers go in and out as little-endian bytes in two's complement: a missing byte is a zero.
#pragma once

#include "crc32c.hpp"
#include "python/binding.hpp"
#include "xxh3.hpp"

namespace lockstep::arithmetic {

using Bytes = std::string_view;

inline const uint8_t* data(Bytes from) { return reinterpret_cast<const uint8_t*>(from.data()); }

template <class Number>
Number read(Bytes from) {
  Number to{};
  if (from.size() > sizeof to) py::raise(PyExc_OverflowError, "the number has too many bytes");
  std::memcpy(static_cast<void*>(&to), from.data(), from.size());
  return to;
}
inline py::Ref bytes_of(const Int256& number) { return py::packed(std::span(number.w)); }
inline py::Ref digest_of(const xxh3::Hash128& hash) {
  py::Ref made = py::blank_bytes(16);
  xxh3::digest_bytes(hash, py::writable(made));
  return made;
}

// xxh3_128 by registers of so many words (0 = the widest), or None where the processor has none.
inline py::Ref hash128(py::Buffer given, int words) {
  Bytes in = given.bytes();
  xxh3::HashLong walk = words ? xxh3::hash_long_of(words) : xxh3::hash_long;
  return walk ? digest_of(xxh3::hash128(data(in), in.size(), walk)) : py::none();
}
// xxh3_128 over the bytes of both arguments, of which the first has one.
inline py::Ref hash128_led(Bytes first, py::Buffer given) {
  Bytes rest = given.bytes();
  if (first.size() != 1 || rest.size() >= 0xffff)
    py::raise(PyExc_ValueError, "one byte, and less than 65,535 after it");
  return digest_of(xxh3::hash128(*data(first), data(rest), rest.size()));
}
inline py::Ref checksum(py::Buffer given, bool by_table) {
  Bytes in = given.bytes();
  return py::make(by_table ? crc32c::by_table(data(in), in.size()) : crc32c::value(data(in), in.size()));
}

inline py::Ref sum_of(Bytes a, Bytes b) { return bytes_of(read<Int256>(a) + read<Int256>(b)); }
inline py::Ref difference_of(Bytes a, Bytes b) { return bytes_of(read<Int256>(a) - read<Int256>(b)); }
inline py::Ref product_of(Bytes a, Bytes b) { return bytes_of(product(read<i128>(a), read<uint64_t>(b))); }
inline py::Ref quotient_of(Bytes a, Bytes b) {
  auto divisor = read<u128>(b);
  if (!divisor) py::raise(PyExc_ZeroDivisionError, "division by zero");
  return bytes_of(floor_div(read<Int256>(a), divisor));
}
inline py::Ref proportion_of(Bytes a, Bytes b, Bytes c) {
  auto part = read<uint64_t>(b);
  auto whole = read<u128>(c);
  if (!whole || part > whole) py::raise(PyExc_ValueError, "a part is at most the whole, and the whole not zero");
  return bytes_of(in_proportion(read<Int256>(a), part, whole));
}

inline PyMethodDef functions[] = {
    py::def<hash128>("hash128", "xxh3_128, by registers of so many words."),
    py::def<hash128_led>("hash128_led", "xxh3_128 over one byte and those after it."),
    py::def<checksum>("crc32c", "CRC32C, by instruction or by table."),
    py::def<sum_of>("sum_of", "a + b of 256 bits."),
    py::def<difference_of>("difference_of", "a - b of 256 bits."),
    py::def<product_of>("product_of", "128 by 64 bits."),
    py::def<quotient_of>("quotient_of", "256 by 128 bits, rounded down."),
    py::def<proportion_of>("proportion_of", "a * part / whole, rounded down."),
    {},
};

}  // namespace lockstep::arithmetic
