// TLS 1.3 with OpenSSL, over memory buffers.
//
// The loop needs its own TLS because a session of Python's `ssl` cannot be used without the interpreter.
#pragma once

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <memory>
#include <stdexcept>
#include <vector>

#include "byte_strings.hpp"

namespace lockstep::loop {

// The exception for a failure in OpenSSL. Constructing it reads and clears the thread's OpenSSL error queue.
struct TlsError : std::runtime_error {
  explicit TlsError(long verify_result = X509_V_OK) : std::runtime_error(take_message(verify_result)) {}

 private:
  static std::string take_message(long verify_result) {
    const char* reason = ERR_reason_error_string(ERR_peek_last_error());
    ERR_clear_error();
    std::string message = std::string("TLS: ") + (reason ? reason : "protocol error");
    if (verify_result == X509_V_OK) return message;
    return message + ": " + X509_verify_cert_error_string(verify_result);
  }
};

using TlsContext = std::shared_ptr<SSL_CTX>;

inline void check_tls(bool has_succeeded) {
  if (!has_succeeded) throw TlsError();
}

inline TlsContext new_tls_context(int verify_mode) {
  ERR_clear_error();
  TlsContext owner(SSL_CTX_new(TLS_method()), SSL_CTX_free);
  SSL_CTX* context = owner.get();
  check_tls(context != nullptr);
  SSL_CTX_set_security_level(context, std::max(SSL_CTX_get_security_level(context), 2));
  SSL_CTX_set_verify(context, verify_mode, nullptr);
  check_tls(SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION));
  check_tls(SSL_CTX_set_num_tickets(context, 0));  // Sessions are never resumed.
  return owner;
}

// Loads an identity from PEM files. With `ca_path`, the peer must present a certificate from that CA.
inline TlsContext load_tls_context(const std::string& certificate_path, const std::string& key_path,
                                   const std::string& ca_path) {
  TlsContext owner =
      new_tls_context(ca_path.empty() ? SSL_VERIFY_NONE : SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT);
  SSL_CTX* context = owner.get();
  // Without this callback, OpenSSL would ask for a key's password at the terminal.
  SSL_CTX_set_default_passwd_cb(context, [](char*, int, int, void*) { return 0; });
  check_tls(SSL_CTX_use_certificate_chain_file(context, certificate_path.c_str()) == 1);
  check_tls(SSL_CTX_use_PrivateKey_file(context, key_path.c_str(), SSL_FILETYPE_PEM) == 1);
  check_tls(SSL_CTX_check_private_key(context) == 1);
  if (!ca_path.empty()) check_tls(SSL_CTX_load_verify_locations(context, ca_path.c_str(), nullptr) == 1);
  return owner;
}

// The context of a client without an identity. The server's certificate must be for `host`, a name or an address,
// and from one of the CAs in `roots_pem`, or of the system if that is empty.
inline TlsContext client_tls_context(View roots_pem, const std::string& host) {
  TlsContext owner = new_tls_context(SSL_VERIFY_PEER);
  SSL_CTX* context = owner.get();
  if (roots_pem.empty()) {
    check_tls(SSL_CTX_set_default_verify_paths(context) == 1);
  } else {
    std::unique_ptr<BIO, decltype(&BIO_free)> pem(BIO_new_mem_buf(roots_pem.data(), static_cast<int>(roots_pem.size())),
                                                  BIO_free);
    check_tls(pem != nullptr);
    using Certificate = std::unique_ptr<X509, decltype(&X509_free)>;
    while (Certificate root{PEM_read_bio_X509(pem.get(), nullptr, nullptr, nullptr), X509_free})
      check_tls(X509_STORE_add_cert(SSL_CTX_get_cert_store(context), root.get()) == 1);
  }
  // OpenSSL checks no name if it is given an empty one.
  check_tls(!host.empty());
  X509_VERIFY_PARAM* expected = SSL_CTX_get0_param(context);
  bool is_address = X509_VERIFY_PARAM_set1_ip_asc(expected, host.c_str()) == 1;
  if (!is_address) check_tls(X509_VERIFY_PARAM_set1_host(expected, host.data(), host.size()) == 1);
  ERR_clear_error();
  return owner;
}

// The verified certificate of a TLS peer. Both fields are empty if the peer has presented none.
struct PeerCertificate {
  std::string der;
  std::vector<std::string> uris;  // The subject's alternative names that are URIs.
};

// The TLS state of one connection, without I/O: the caller moves the ciphertext to and from the socket.
//
// Methods throw TlsError, after which `take_output` has the alert for the peer. The key of each direction is renewed
// after `records_per_key` records, which OpenSSL never does by itself.
class TlsSession {
 public:
  TlsSession(const TlsContext& context, bool is_server, size_t records_per_key)
      : ssl_(SSL_new(context.get()), SSL_free), records_per_key_(records_per_key) {
    if (!ssl_) throw TlsError();
    SSL_set_bio(ssl(), BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
    if (!SSL_get_rbio(ssl()) || !SSL_get_wbio(ssl())) throw TlsError();
    if (is_server)
      SSL_set_accept_state(ssl());
    else
      SSL_set_connect_state(ssl());
  }

  bool is_established() const { return is_established_; }

  // Advances the handshake, and appends to `plaintext`. Returns false once the peer has closed the session.
  bool decrypt(View ciphertext, std::string& plaintext) {
    size_t size = 0;
    ERR_clear_error();
    if (!ciphertext.empty()) {
      if (!BIO_write_ex(SSL_get_rbio(ssl()), ciphertext.data(), ciphertext.size(), &size)) throw TlsError();
    }
    char record[SSL3_RT_MAX_PLAIN_LENGTH];
    int status = SSL_ERROR_NONE;
    do {
      if (SSL_read_ex(ssl(), record, sizeof record, &size)) {
        plaintext.append(record, size);
        ++records_received_;
      } else {
        status = SSL_get_error(ssl(), 0);
      }
    } while (status == SSL_ERROR_NONE && has_buffered_input());
    bool is_closed = status == SSL_ERROR_ZERO_RETURN;
    if (status != SSL_ERROR_NONE && status != SSL_ERROR_WANT_READ && !is_closed)
      throw TlsError(SSL_get_verify_result(ssl()));
    if (!is_established_) is_established_ = SSL_is_init_finished(ssl());
    return !is_closed;
  }

  // Encrypts one record at a time, so that the records can be counted. `take_output` then has the ciphertext.
  void encrypt(View plaintext) {
    ERR_clear_error();
    while (!plaintext.empty()) {
      renew_keys_if_due();
      size_t record_size = std::min<size_t>(plaintext.size(), SSL3_RT_MAX_PLAIN_LENGTH);
      size_t written_size;
      if (!SSL_write_ex(ssl(), plaintext.data(), record_size, &written_size)) throw TlsError();
      plaintext.remove_prefix(written_size);
      ++records_sent_;
    }
  }

  void queue_close_notify() {
    SSL_shutdown(ssl());
    ERR_clear_error();
  }

  // Appends the bytes that have to go to the peer.
  void take_output(std::string& out) {
    BIO* output = SSL_get_wbio(ssl());
    size_t size = BIO_ctrl_pending(output);
    size_t start = out.size();
    out.resize(start + size);
    if (size) BIO_read_ex(output, out.data() + start, size, &size);
  }

  PeerCertificate peer_certificate() const {
    if (!is_established_) return {};
    X509* certificate = SSL_get0_peer_certificate(ssl());
    if (!certificate) return {};
    return {.der = der_of(certificate), .uris = uris_of(certificate)};
  }

 private:
  SSL* ssl() const { return ssl_.get(); }

  bool has_buffered_input() const { return BIO_ctrl_pending(SSL_get_rbio(ssl())) || SSL_pending(ssl()); }

  static std::string der_of(X509* certificate) {
    int size = i2d_X509(certificate, nullptr);
    if (size <= 0) throw TlsError();
    std::string der(static_cast<size_t>(size), '\0');
    auto* cursor = reinterpret_cast<uint8_t*>(der.data());
    if (i2d_X509(certificate, &cursor) < 0) throw TlsError();
    return der;
  }

  static std::vector<std::string> uris_of(X509* certificate) {
    void* extension = X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr);
    std::unique_ptr<GENERAL_NAMES, decltype(&GENERAL_NAMES_free)> names(static_cast<GENERAL_NAMES*>(extension),
                                                                        GENERAL_NAMES_free);
    std::vector<std::string> uris;
    for (int i = 0; i < sk_GENERAL_NAME_num(names.get()); ++i) {
      const GENERAL_NAME* name = sk_GENERAL_NAME_value(names.get(), i);
      if (name->type != GEN_URI) continue;
      const ASN1_STRING* uri = name->d.uniformResourceIdentifier;
      uris.emplace_back(reinterpret_cast<const char*>(ASN1_STRING_get0_data(uri)), ASN1_STRING_length(uri));
    }
    return uris;
  }

  // The KeyUpdate goes out with the next record. Every protocol on these connections has heartbeats, so a side that
  // mostly receives also sends one.
  void renew_keys_if_due() {
    bool is_peer_key_due = records_received_ >= records_per_key_;
    bool is_own_key_due = records_sent_ >= records_per_key_;
    if (!is_peer_key_due && !is_own_key_due) return;
    // The update has to wait while only part of a handshake message has arrived from the peer.
    if (!SSL_is_init_finished(ssl())) return;
    int update_type = is_peer_key_due ? SSL_KEY_UPDATE_REQUESTED : SSL_KEY_UPDATE_NOT_REQUESTED;
    if (!SSL_key_update(ssl(), update_type)) throw TlsError();
    records_sent_ = 0;
    if (is_peer_key_due) records_received_ = 0;
  }

  std::unique_ptr<SSL, decltype(&SSL_free)> ssl_;
  size_t records_per_key_;
  size_t records_sent_ = 0;  // Both counts start again with each new key.
  size_t records_received_ = 0;
  bool is_established_ = false;
};

}  // namespace lockstep::loop
