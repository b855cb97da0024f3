// Frames of the write-ahead log and their places in its file, without I/O.
//
// The formats are those of storage/wal.py, journal.py, format.py and encryption/cipher.py.
#pragma once

#include <openssl/evp.h>

#include <memory>

#include "log/machine.hpp"

namespace lockstep::loop {

// Writes log records: checksummed, or encrypted under a message key that nobody else uses.
class RecordSealer {
 public:
  // `key_name` is the data key's id and the salt. Both are empty without encryption.
  RecordSealer(View key_name, View key) : key_name_(key_name) {
    if (key.empty()) return;
    cipher_.reset(EVP_CIPHER_CTX_new());
    check(key.size() == 32 && key_name.size() == 20 && cipher_ &&
          EVP_EncryptInit_ex(cipher_.get(), EVP_aes_256_gcm(), nullptr, raw(key), nullptr));
  }

  bool is_used_up() const { return counter_ + kWriteEntries > kMessagesPerKey; }
  size_t overhead() const { return cipher_ ? 56 : 36; }

  std::string seal(const Entry& entry) {
    std::string record;
    record.reserve(overhead() + entry.bytes.size());
    if (cipher_) return encrypt(entry, record), record;
    append(record, uint32_t{}, uint16_t{1}, uint16_t{}, entry.index);
    append(record += entry.digest.view(), static_cast<uint32_t>(entry.bytes.size()));
    sign(record += entry.bytes, 0);
    return record;
  }

 private:
  static constexpr uint32_t kMessagesPerKey = 1 << 20;
  static constexpr int kHeader = 24, kNonce = 12, kTag = 16;

  static void check(bool is_done) {
    if (!is_done) throw std::runtime_error("cannot encrypt a log record");
  }

  void encrypt(const Entry& entry, std::string& record) {
    std::string place("log", 4);
    append(place, __builtin_bswap64(entry.index));
    append(record += key_name_, __builtin_bswap32(counter_++));
    record.append(entry.digest.view()).append(entry.bytes).append(kTag, '\0');
    auto* text = reinterpret_cast<uint8_t*>(record.data()) + kHeader;
    int size = static_cast<int>(record.size()) - kHeader - kTag, done = 0;
    EVP_CIPHER_CTX* cipher = cipher_.get();
    check(EVP_EncryptInit_ex(cipher, nullptr, nullptr, nullptr, text - kNonce) &&
          EVP_EncryptUpdate(cipher, nullptr, &done, raw(place), static_cast<int>(place.size())) &&
          EVP_EncryptUpdate(cipher, text, &done, text, size) && EVP_EncryptFinal_ex(cipher, text + size, &done) &&
          EVP_CIPHER_CTX_ctrl(cipher, EVP_CTRL_GCM_GET_TAG, kTag, text + size) > 0);
  }

  std::string key_name_;
  std::unique_ptr<EVP_CIPHER_CTX, decltype(&EVP_CIPHER_CTX_free)> cipher_{nullptr, EVP_CIPHER_CTX_free};
  uint32_t counter_ = 0;
};

class WalFramer {
 public:
  struct Place {
    uint64_t lap, frames, end, entries;
  };
  struct Write {
    size_t offset;
    std::string bytes;
  };
  // Records of one lap, and the state of the log after them.
  struct Written {
    Place place;
    std::vector<std::string> records;
    Digest digest;
    uint64_t committed;
  };

  WalFramer(Place place, View salt, RecordSealer sealer)
      : place_(place), free_lap_(place.lap), salt_(salt), sealer_(std::move(sealer)) {}

  bool is_key_used_up() const { return sealer_.is_used_up(); }

  bool fits(const std::vector<Entry>& entries) const {
    size_t size = kFrameHead + sizeof(uint64_t) + kSeal + kNote;
    for (const Entry& entry : entries) size += kRecordHead + sealer_.overhead() + entry.bytes.size();
    return place_.end + size <= kHalf && place_.entries + entries.size() <= kWriteEntries;
  }

  // LMDB has all that this lap will overwrite.
  void free_lap(uint64_t lap) { free_lap_ = std::max(free_lap_, lap); }

  bool begin_lap() {
    if (place_.lap >= free_lap_) return false;
    place_ = {place_.lap + 1, 0, kBegin, 0};
    return true;
  }

  // The next frame, of entries that fit. It is flushed before the next call.
  std::pair<Write, Written> frame(const std::vector<Entry>& entries, uint64_t committed) {
    Write write{half() + place_.end, {}};
    std::string& out = write.bytes;
    if (!place_.frames) {
      write = {half(), note(0, "") + padded_salt() + note(0, salt_)};
      out.resize(kBegin);
    }
    size_t start = out.size();
    append(out, uint32_t{}, uint32_t{}, place_.lap, ++place_.frames, committed);
    std::vector<std::string> records;
    for (const Entry& entry : entries) {
      const std::string& record = records.emplace_back(sealer_.seal(entry));
      append(out, entry.index, static_cast<uint32_t>(record.size()));
      out += record;
    }
    auto size = static_cast<uint32_t>(out.size() - start - kFrameHead);
    append(out, uint64_t{}, uint32_t{kSeal - kRecordHead});
    append(out += padded_salt(), size);
    size += uint32_t{kSeal};
    std::memcpy(out.data() + start + sizeof(uint32_t), &size, sizeof size);
    sign(out, start);
    place_.end += out.size() - start, place_.entries += entries.size();
    out += note(place_.frames - 1, salt_);
    is_noted_ = false;
    return {std::move(write), {place_, std::move(records), entries.back().digest, committed}};
  }

  bool needs_note() const { return place_.frames && !is_noted_; }

  // Marks the last frame as durable, so that damage to it is not taken for a torn write.
  Write note_durable() {
    is_noted_ = true;
    return {half() + place_.end, note(place_.frames, salt_)};
  }

 private:
  static constexpr size_t kHalf = 512 << 10, kBegin = 64, kFrameHead = 24, kSeal = 24, kNote = 24, kRecordHead = 12;
  static constexpr uint32_t kMagic = 0x4C57414C;

  size_t half() const { return place_.lap % 2 * kHalf; }
  std::string padded_salt() const { return (salt_ + std::string(8, '\0')).substr(0, 8); }

  std::string note(uint64_t frames, View salt) const {
    std::string salted(salt), made;
    append(salted, kMagic, place_.lap, frames);
    append(made, crc_of(salted), kMagic, place_.lap, frames);
    return made;
  }

  Place place_;
  uint64_t free_lap_;
  std::string salt_;
  RecordSealer sealer_;
  bool is_noted_ = false;
};

}  // namespace lockstep::loop
