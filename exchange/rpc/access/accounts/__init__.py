"""What replicated records say of an account: KYC status, stops, sub-accounts and ownership."""
