"""Authentication, authorisation and per-caller limits.

| file                                              | noun                                       |
|---------------------------------------------------|--------------------------------------------|
| auth, principal                                   | who calls, and what he may                 |
| credentials, served_certificates, token_watch,    | what proves who is who, also when it       |
| certificate_end, revocations, revocation_lists    | changes while the node runs                |
| open_streams                                      | who is cut off then                        |
| callers, open_files                               | how much one caller gets                   |
| strangers, crowd, connection_end                  | who has no credentials waits for his turn  |
"""
