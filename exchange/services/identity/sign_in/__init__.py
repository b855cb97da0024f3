"""Sessions, and the two ways to obtain one: password with TOTP, and OpenID Connect."""
