// The stored form of a log entry. storage/format.py defines the plain record, and storage/encryption/cipher.py the
// encrypted one. No I/O.
#pragma once

#include <openssl/evp.h>

#include <memory>

#include "log/replication_machine.hpp"

namespace lockstep::loop {

// Encodes log entries as stored records: with a checksum, or encrypted with AES-256-GCM. No other writer may use the
// same message key, since the nonces count from zero.
class LogRecordEncoder {
 public:
  // `key_name` is the data key's id followed by the salt. Both arguments are empty without encryption.
  LogRecordEncoder(View key_name, View key) : key_name_(key_name) {
    if (key.empty()) return;
    cipher_.reset(EVP_CIPHER_CTX_new());
    check(key.size() == kKeyBytes && key_name.size() == kKeyNameBytes && cipher_);
    check(EVP_EncryptInit_ex(cipher_.get(), EVP_aes_256_gcm(), nullptr, as_uint8(key), nullptr));
  }

  // Whether the next flush could exceed the number of records that one key may encrypt.
  bool is_key_used_up() const { return encrypted_count_ + kFlushEntriesMax > kRecordsPerKey; }

  // The number of bytes that a record adds to its entry.
  size_t overhead() const { return cipher_ ? kEncryptedOverhead : kPlainOverhead; }

  // Appends the entry's record to `out`.
  void encode(const LogEntry& entry, std::string& out) {
    if (cipher_)
      write_encrypted(entry, out);
    else
      write_plain(entry, out);
  }

 private:
  static constexpr uint16_t kLogFormat = 1;
  static constexpr size_t kPlainOverhead = 36;
  static constexpr size_t kEncryptedOverhead = 56;
  static constexpr uint32_t kRecordsPerKey = 1 << 20;
  static constexpr size_t kKeyBytes = 32;
  static constexpr size_t kKeyNameBytes = 20;
  static constexpr int kHeaderBytes = 24;  // The key name and a counter.
  static constexpr int kNonceBytes = 12;  // The end of the header serves as the nonce.
  static constexpr int kTagBytes = 16;

  static void check(bool has_succeeded) {
    if (!has_succeeded) throw std::runtime_error("cannot encrypt a log record");
  }

  static void write_plain(const LogEntry& entry, std::string& out) {
    size_t record_start = out.size();
    append(out, /*crc*/ uint32_t{0}, kLogFormat, /*reserved*/ uint16_t{0}, entry.index);
    out += entry.digest.view();
    append(out, static_cast<uint32_t>(entry.bytes.size()));
    out += entry.bytes;
    store_crc(out, record_start);
  }

  void write_encrypted(const LogEntry& entry, std::string& out) {
    // The database's name, a zero byte and the record's key are authenticated, so a misplaced record is detected.
    std::string associated_data("log\0", 4);
    append(associated_data, __builtin_bswap64(entry.index));

    size_t record_start = out.size();
    out += key_name_;
    append(out, __builtin_bswap32(encrypted_count_));
    ++encrypted_count_;
    out += entry.digest.view();
    out += entry.bytes;
    out.append(kTagBytes, '\0');

    // The digest and the entry are encrypted in place.
    uint8_t* text = reinterpret_cast<uint8_t*>(out.data()) + record_start + kHeaderBytes;
    int text_size = static_cast<int>(out.size() - record_start) - kHeaderBytes - kTagBytes;
    const uint8_t* nonce = text - kNonceBytes;
    uint8_t* tag = text + text_size;
    int associated_size = static_cast<int>(associated_data.size());
    int output_size = 0;
    EVP_CIPHER_CTX* cipher = cipher_.get();
    check(EVP_EncryptInit_ex(cipher, nullptr, nullptr, nullptr, nonce));
    check(EVP_EncryptUpdate(cipher, nullptr, &output_size, as_uint8(associated_data), associated_size));
    check(EVP_EncryptUpdate(cipher, text, &output_size, text, text_size));
    check(EVP_EncryptFinal_ex(cipher, tag, &output_size));
    check(EVP_CIPHER_CTX_ctrl(cipher, EVP_CTRL_GCM_GET_TAG, kTagBytes, tag) > 0);
  }

  std::string key_name_;
  std::unique_ptr<EVP_CIPHER_CTX, decltype(&EVP_CIPHER_CTX_free)> cipher_{nullptr, EVP_CIPHER_CTX_free};
  uint32_t encrypted_count_ = 0;
};

}  // namespace lockstep::loop
