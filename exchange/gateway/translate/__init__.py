"""Translate between API messages and model values.

| file                                              | noun                                       |
|---------------------------------------------------|--------------------------------------------|
| orders, admin, risk                               | commands and settings                      |
| field_checks, named, unknown_id, money, api_enum  | their fields                               |
| page_token                                        | lists, page by page                        |
| reports, trades, admin_outcome, header            | what is in the answers                     |
| status, wrong_phase                               | errors, by name                            |
"""
