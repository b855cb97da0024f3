"""The gRPC servicers.

| file                                              | of                                         |
|---------------------------------------------------|--------------------------------------------|
| order_servicer, order_queries, order_scan,        | OrderService                               |
| position_scan                                     |                                            |
| market_data_servicer, trading_status              | MarketDataService                          |
| excerpt_stream, live_reader                       | the streams of both                        |
| admin_servicer, market_control, auction_control   | AdminService                               |
| risk_servicer                                     | RiskService                                |
| admin_desk                                        | an operator's command, for both of them    |
| cluster_servicer, cluster_control                 | ClusterService                             |
| reference_data_servicer, dark_servicer,           | the others                                 |
| ledger_servicer                                   |                                            |
"""
