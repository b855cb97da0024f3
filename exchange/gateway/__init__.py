"""The gateway: the public API of a node. A shell; no rule of the market lives here.

    bytes ──▶ door ──▶ dispatch ──▶ services ──▶ translate ──▶ Core.submit ──▶ log
                │ access               │ session: many orders a message
    bytes ◀─────┴── translate (status: errors) ◀── Outcome, feeds, queries

| room                                              | is                                         |
|---------------------------------------------------|--------------------------------------------|
| access                                            | who may call, and what ends it             |
| services                                          | what each service of the API does          |
| session                                           | OrderSession: messages of many orders      |
| native                                            | its codec in C++                           |
| translate                                         | messages <-> model values, errors by name  |

| file                                              | noun                                       |
|---------------------------------------------------|--------------------------------------------|
| ports, cluster_ports                              | what the node gives: `Core`, and a cluster |
| server, steady_server, shutdown, metrics          | the server around the services             |
| health_service, reflection_service                | which there are, and are served now        |
| door                                              | where calls come in                        |
| dispatch, call                                    | the one way on, and every answer but OK    |

Everything runs on the event loop thread. What holds across messages is `docs/api.md`.
"""
