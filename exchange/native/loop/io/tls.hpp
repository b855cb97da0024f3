// TLS 1.3 over memory buffers. A session of Python's `ssl` cannot be used without the interpreter.
#pragma once

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <memory>
#include <vector>

#include "basics.hpp"

namespace lockstep::loop {

struct TlsError : std::runtime_error {
  // Takes this thread's OpenSSL errors.
  explicit TlsError(long verified = X509_V_OK) : std::runtime_error(text_of(verified)) {}

 private:
  static std::string text_of(long verified) {
    const char* reason = ERR_reason_error_string(ERR_peek_last_error());
    ERR_clear_error();
    std::string text = std::string("TLS: ") + (reason ? reason : "protocol error");
    return verified == X509_V_OK ? text : text + ": " + X509_verify_cert_error_string(verified);
  }
};

using TlsContext = std::shared_ptr<SSL_CTX>;

// With `ca`, the peer must show a certificate of it. Sessions are never resumed.
inline TlsContext tls_context(const std::string& certificate, const std::string& key, const std::string& ca) {
  ERR_clear_error();
  TlsContext made(SSL_CTX_new(TLS_method()), SSL_CTX_free);
  SSL_CTX* context = made.get();
  if (!context) throw TlsError();
  SSL_CTX_set_default_passwd_cb(context, [](char*, int, int, void*) { return 0; });  // else it asks at the terminal
  SSL_CTX_set_security_level(context, std::max(SSL_CTX_get_security_level(context), 2));
  SSL_CTX_set_verify(context, ca.empty() ? SSL_VERIFY_NONE : SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT,
                     nullptr);
  if (!SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION) || !SSL_CTX_set_num_tickets(context, 0) ||
      SSL_CTX_use_certificate_chain_file(context, certificate.c_str()) != 1 ||
      SSL_CTX_use_PrivateKey_file(context, key.c_str(), SSL_FILETYPE_PEM) != 1 ||
      SSL_CTX_check_private_key(context) != 1 ||
      (!ca.empty() && SSL_CTX_load_verify_locations(context, ca.c_str(), nullptr) != 1))
    throw TlsError();
  return made;
}

// Methods throw TlsError, after which `take_output` has the alert for the peer.
// The key of each direction is renewed after `records_per_key` records, which OpenSSL never does by itself.
class TlsSession {
 public:
  TlsSession(const TlsContext& context, bool is_server, size_t records_per_key)
      : ssl_(SSL_new(context.get()), SSL_free), records_per_key_(records_per_key) {
    if (!ssl_) throw TlsError();
    SSL_set_bio(ssl(), BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
    if (!SSL_get_rbio(ssl()) || !SSL_get_wbio(ssl())) throw TlsError();
    is_server ? SSL_set_accept_state(ssl()) : SSL_set_connect_state(ssl());
  }

  bool is_established() const { return is_established_; }

  // Advances the handshake, and appends the plaintext. False once the peer has closed the session.
  bool decrypt(View received, std::string& plain) {
    size_t size = 0;
    ERR_clear_error();
    if (!received.empty() && !BIO_write_ex(SSL_get_rbio(ssl()), received.data(), received.size(), &size))
      throw TlsError();
    char record[SSL3_RT_MAX_PLAIN_LENGTH];
    int problem = SSL_ERROR_NONE;
    do {
      if (SSL_read_ex(ssl(), record, sizeof record, &size))
        plain.append(record, size), ++received_;
      else
        problem = SSL_get_error(ssl(), 0);
    } while (!problem && (BIO_ctrl_pending(SSL_get_rbio(ssl())) || SSL_pending(ssl())));
    if (problem && problem != SSL_ERROR_WANT_READ && problem != SSL_ERROR_ZERO_RETURN)
      throw TlsError(SSL_get_verify_result(ssl()));
    is_established_ = is_established_ || SSL_is_init_finished(ssl());
    return problem != SSL_ERROR_ZERO_RETURN;
  }

  void encrypt(View plain) {
    ERR_clear_error();
    for (size_t size; !plain.empty(); plain.remove_prefix(size), ++sent_) {
      renew_keys_if_due();
      if (!SSL_write_ex(ssl(), plain.data(), std::min<size_t>(plain.size(), SSL3_RT_MAX_PLAIN_LENGTH), &size))
        throw TlsError();
    }
  }

  void say_goodbye() {
    SSL_shutdown(ssl());
    ERR_clear_error();
  }

  void take_output(std::string& to) {
    BIO* output = SSL_get_wbio(ssl());
    size_t size = BIO_ctrl_pending(output), before = to.size();
    to.resize(before + size);
    if (size) BIO_read_ex(output, to.data() + before, size, &size);
  }

  // The peer's verified certificate in DER, and its alternative names that are URIs.
  std::pair<std::string, std::vector<std::string>> peer() const {
    X509* shown = is_established_ ? SSL_get0_peer_certificate(ssl()) : nullptr;
    if (!shown) return {};
    std::string der(static_cast<size_t>(std::max(i2d_X509(shown, nullptr), 0)), '\0');
    auto* to = reinterpret_cast<uint8_t*>(der.data());
    if (der.empty() || i2d_X509(shown, &to) < 0) throw TlsError();
    std::unique_ptr<GENERAL_NAMES, decltype(&GENERAL_NAMES_free)> names(
        static_cast<GENERAL_NAMES*>(X509_get_ext_d2i(shown, NID_subject_alt_name, nullptr, nullptr)),
        GENERAL_NAMES_free);
    std::vector<std::string> uris;
    for (int at = 0; at < sk_GENERAL_NAME_num(names.get()); ++at) {
      const GENERAL_NAME* name = sk_GENERAL_NAME_value(names.get(), at);
      if (name->type != GEN_URI) continue;
      const ASN1_STRING* uri = name->d.uniformResourceIdentifier;
      uris.emplace_back(reinterpret_cast<const char*>(ASN1_STRING_get0_data(uri)), ASN1_STRING_length(uri));
    }
    return {der, uris};
  }

 private:
  SSL* ssl() const { return ssl_.get(); }

  // The KeyUpdate leaves with the next record. Every protocol here has heartbeats, so there is one.
  void renew_keys_if_due() {
    bool asks_peer = received_ >= records_per_key_;
    if (!asks_peer && sent_ < records_per_key_) return;
    if (!SSL_is_init_finished(ssl())) return;  // a handshake message of the peer has arrived in part
    if (!SSL_key_update(ssl(), asks_peer ? SSL_KEY_UPDATE_REQUESTED : SSL_KEY_UPDATE_NOT_REQUESTED)) throw TlsError();
    sent_ = 0;
    if (asks_peer) received_ = 0;
  }

  std::unique_ptr<SSL, decltype(&SSL_free)> ssl_;
  size_t records_per_key_, sent_ = 0, received_ = 0;
  bool is_established_ = false;
};

}  // namespace lockstep::loop
