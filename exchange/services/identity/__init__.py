"""The identity service: sign-in, KYC and AML. It holds the personal data that the log must not."""
