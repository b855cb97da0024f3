"""Where released modules and names are now. `aliases.py` keeps their former paths importable.

`GROUPED` lists modules that went from a package into one of its subpackages under their own names:

    "package.sub": "a b"                 `package.a` is now `package.sub.a`

`MOVED` has all other moves:

    "old.module": "new.module"           a module, or a package with all its modules
    "module:A B": "other.module"         names that left a module, whether or not it still exists
    "module:Old": "other.module:New"     a name that changed

`FORWARDED` has the former paths that a manual or example showed. Each is a real file instead of a
row, because type checkers cannot see an alias.

`renamed.py` has the names and class members that changed in place.

In `MOVED`, a place that starts with a dot is in the old module's package.
Rows chain, so a second move needs one more row and no edit.
"""

from __future__ import annotations

from storage.renamed import MEMBERS, RENAMED

__all__ = ["FORWARDED", "MEMBERS", "MOVED"]

FORWARDED = (
    "exchange.model.batch",
    "exchange.model.event_columns",
    "exchange.model.instrument",
    "exchange.services.itch.decode",
    "exchange.services.runtime.merged_events",
    "exchange.services.runtime.webhooks",
)

GROUPED = {
    "chaos.checks": "checker facts fold history journal_reader",
    "chaos.clients": "bulk follower load probe",
    "chaos.faults": (
        "clock_faults copy_faults disk_faults fault namespace_faults retention_faults twin_faults"
    ),
    "chaos.rig": (
        "access cluster namespace_site namespaces network other_build process pruned_node relay "
        "shim site"
    ),
    "chaos.runs": "behind cluster_run dr_move kill9 report scenarios",
    "cli.commands.accounts": "account cash fees kill ledger limits margin member restrict",
    "cli.commands.local": "completion context down scenario serve up version",
    "cli.commands.market": (
        "auction band breaker dark emergency halt instrument phase schedule schedule_file session "
        "trading_status"
    ),
    "cli.commands.operations": "cluster digest dr journal pki snapshot status",
    "cli.commands.trading": "book bust cancel_all order order_terms positions reports trades watch",
    "cli.framework": "confirm connection exit_codes lazy_group output times verb",
    "cli.inspection": "cluster_view copies first_difference offline register_check trading_states",
    "cli.local": (
        "cluster_files demo_market demo_setup detached local_exchange ports supervisor up_cluster "
        "up_single"
    ),
    "cli.local.up": "detached service_process start_notices supervisor",
    "cli.security": "pki revocation_list weak_settings",
    "exchange.client.calls": "instrument_terms symbol_move",
    "exchange.client.feeds": "events local_book",
    "exchange.client.orders": "commands outcome terms",
    "exchange.client.shards": "moved_symbols",
    "exchange.client.transport": "caller endpoints retry route shard_directory streams unreached",
    "exchange.config": "address cluster_config watched_files",
    "exchange.engine.reference.accounts": "bust cash fees portfolio split",
    "exchange.engine.reference.auctions": "auction auction_curve call_end calls overlap uncross",
    "exchange.engine.reference.book": (
        "all_or_none availability last_price late_trades matching open_orders order self_trade "
        "stop_index trade"
    ),
    "exchange.engine.reference.control": (
        "admin bands breaker day_end emergency halts phase phase_change phase_table refdata rules "
        "schedule scope session_state sessions timers"
    ),
    "exchange.engine.reference.dark": (
        "dark_agenda dark_book dark_cross dark_interest dark_matching dark_price dark_rules"
    ),
    "exchange.engine.reference.orders": (
        "cancel contingent idempotency incoming new_order pegs reduce_only replace stops"
    ),
    "exchange.engine.reference.risk": (
        "day_trades exposure killswitch limits margin rate restrict risk_books sweep valuation"
    ),
    "exchange.engine.reference.risk.account_limits": (
        "day_trades family_limits limits limits_in_force rate restrict"
    ),
    "exchange.engine.reference.risk.account_value": "collateral stale_positions stress valuation",
    "exchange.engine.reference.risk.kill_switches": (
        "killswitch reduce_only_accounts runaway runaway_counters"
    ),
    "exchange.engine.reference.risk.margin_calls": "forced_orders hedges liquidation margin sweep",
    "exchange.engine.reference.risk.margin_requirements": (
        "margin_terms offsets portfolio_margin requirements"
    ),
    "exchange.engine.reference.risk.order_checks": (
        "exposure order_holds pair_funds pre_trade price_protection shortfall"
    ),
    "exchange.engine.reference.risk.prices": "asset_rates marks price_guard settlement_price",
    "exchange.engine.reference.snapshot": (
        "canonical dark_sections risk_sections rows section sections session_sections snapshot_rows"
    ),
    "exchange.feeds.index": (
        "account_history history history_range index_groups index_keys perpetual_history "
        "perpetual_keys ports retired unwritten"
    ),
    "exchange.feeds.market": (
        "adjustments candles indications indices order_books order_queues public_market "
        "status_feed trades trading_states"
    ),
    "exchange.feeds.members": "executions forced_orders risk_notices source_filter",
    "exchange.feeds.readers": "cadence event_feed lag read_scheduler soupbintcp subscription",
    "exchange.feeds.refdata": "directory instrument_versions records shard_map",
    "exchange.gateway.services.access": "access_servicer user_servicer",
    "exchange.gateway.services.cluster": (
        "backup_servicer cluster_control cluster_servicer latency_servicer maintenance"
    ),
    "exchange.gateway.services.market": (
        "admin_servicer auction_control dark_servicer instrument_updates market_control "
        "matching_servicer"
    ),
    "exchange.gateway.services.money": (
        "asset_servicer ledger_servicer margin_requests margin_servicer perpetual_servicer "
        "risk_servicer runaway_servicer trade_recall"
    ),
    "exchange.gateway.services.orders": "order_queries order_scan order_servicer position_scan",
    "exchange.gateway.services.runtime": "event_servicer record_servicer runtime_servicer",
    "exchange.gateway.services.shards": "shard_servicer shard_transfer_servicer transfer_totals",
    "exchange.model.batches": ("event_scan excerpt level_notes order_marks packed_batch"),
    "exchange.model.market": (
        "auction_command auction_event band corporate_action dark field_ranges former_terms "
        "matching_rules runaway trading_rules"
    ),
    "exchange.model.money": "margin payments perpetual risk risk_command risk_event transfer",
    "exchange.model.notation": "currencies decimals identifiers nasdaq_limits price_scale spelling",
    "exchange.model.orders": (
        "identity order_limits order_record order_state quote_protection retirement terms "
        "trade_record"
    ),
    "exchange.model.store": "histories record_store shard_moves shard_transfer shards",
    "exchange.model.venue": "venue_settings",
    "exchange.model.versions": "engine_version rules_version stored_format",
    "exchange.model.wire": "codec margin_records perpetual_records records risk_records",
    "exchange.node": "cluster market",
    "exchange.node_api": "older_rules",
    "exchange.protocols": "fix",
    "exchange.rpc.access.accounts": (
        "account_stops kyc_status own_accounts ported_accounts sub_accounts"
    ),
    "exchange.rpc.access.call_limits": (
        "callers connection_shedding disconnect open_files unauthenticated"
    ),
    "exchange.rpc.access.tls": (
        "certificate_expiry certificate_files client_certificate listener_tls revocation_lists "
        "revocations served_certificates tls_context"
    ),
    "exchange.services.fix.application.execution_reports": (
        "mass_cancel_parts rejects report_pages trade_capture"
    ),
    "exchange.services.fix.application.fields": "field_policy fix42 parties staleness values",
    "exchange.services.fix.application.instruments": "listings perpetuals",
    "exchange.services.fix.application.margin": "margin_requests positions",
    "exchange.services.fix.application.market": "market_data news reference_data",
    "exchange.services.fix.application.orders": "order_entry order_status parent_orders",
    "exchange.services.fix.application.translation": "commands quotes",
    "exchange.services.runtime.access": (
        "access_events approvals authentication grpc_host listeners revoked_certificates"
    ),
    "exchange.services.runtime.folding": "local_cache starting",
    "exchange.services.runtime.hosting": (
        "checkpoint_rewind host monitoring process progress roles runner supervisor worker"
    ),
    "exchange.services.runtime.ipc": "copies directory_lock shared_memory",
    "exchange.services.runtime.link": (
        "cluster_link consumer lease reference_data shard_logs shared_stream venue_directory"
    ),
    "exchange.services.runtime.outbound": "mail outside_venue",
    "exchange.services.runtime.peers": "announcements history_reading order_history parties",
    "exchange.services.runtime.state": (
        "bulk checkpoint postgres rebuild_request rebuilding rewinding store store_errors "
        "store_rewind"
    ),
}

_NAMESPACES = "exchange.model.store.namespaces"
MOVED = {
    "exchange.backtest.chart": "exchange.files.html_chart",
    "exchange.services.runtime.peers.announcements:Moment": "exchange.rpc.announcements",
    "exchange.services.runtime.peers.announcements:NAMESPACE": (
        "exchange.model.store.namespaces:ANNOUNCEMENTS"
    ),
    "exchange.services.web.routes.announcements:CURRENT_MAX": "exchange.rpc.announcements",
    "cli.deployment.installers:UNITS": ".host_parts",
    "cli.deployment.installers:S3_ENVIRONMENT": ".venue_parts",
    "cli.deployment.service_files:KEEP_DAYS": ".deployment_file",
    "exchange.engine.reference.auctions.auction": ".auction_price",
    "exchange.engine.reference.orders.triggers": ".follow_on_effects",
    "exchange.rpc.access.tls.revocations": ".revoked_certificates",
    "exchange.services.clearing.risk.default": ".older_default_replay",
    "exchange.services.fix.application.conversions": (
        "exchange.services.fix.application.translation.order_conversions"
    ),
    "exchange.services.fix.application.executions": (
        "exchange.services.fix.application.execution_reports.tracker"
    ),
    "exchange.services.fix.application.lane": (
        "exchange.services.fix.application.orders.shard_sender"
    ),
    "exchange.services.fix.application.member_reports": (
        "exchange.services.fix.application.execution_reports.shared_feeds"
    ),
    "exchange.services.fix.application.naming": (
        "exchange.services.fix.application.translation.order_ids"
    ),
    "exchange.services.fix.application.reports": (
        "exchange.services.fix.application.execution_reports.report_writer"
    ),
    "exchange.services.fix.changes": ".session_commits",
    "chaos.rig.relay:CHUNKS_IN_FLIGHT CHUNK_BYTES LOOPBACK": "exchange.tcp_relay",
    "cli.certify.relay": ".proxy",
    "cli.certify.wire": ".packet_decoders",
    "cli.doctor.reach_checks": ".reachability_checks",
    "cli.framework.tables": ".spreadsheet_options",
    "cli.local.demo:BUDGET_MB CHECK_S simulate": "cli.local.demo.simulation",
    "cli.local.demo_derivatives": "cli.local.demo.derivatives",
    "cli.local.demo_history": "cli.local.demo.past_days",
    "cli.local.demo_market": "cli.local.demo.traders",
    "cli.local.demo_perpetual": "cli.local.demo.perpetual",
    "cli.local.demo_scenes": "cli.local.demo.console_scenes",
    "cli.local.demo_settings": "cli.local.demo.service_settings",
    "cli.local.demo_setup": "cli.local.demo.starter_market",
    "cli.local.demo_venue": "cli.local.demo.listings_and_funds",
    "cli.local.member_changes": ".cluster_membership",
    "cli.local.up_cluster": "cli.local.up.cluster",
    "cli.local.up_shards": "cli.local.up.shards",
    "cli.local.up_single": "cli.local.up.single_node",
    "cli.local.up_single:give_demo run_demo try_this": "cli.local.up.sequence",
    "cli.recovery.writer": ".backup_writer",
    "exchange.client.channel.machine": ".command_tracker",
    "exchange.client.transport.unreached": ".connection_diagnosis",
    "exchange.engine.reference.book.availability": ".executable_qty",
    "exchange.engine.reference.risk.account_limits.family_limits": ".sub_account_limits",
    "exchange.engine.reference.risk.account_limits.limits": ".limit_commands",
    "exchange.engine.reference.risk.account_limits.rate": ".order_rate",
    "exchange.engine.reference.risk.account_limits.restrict": ".restricted_list",
    "exchange.engine.reference.risk.kill_switches.runaway": ".runaway_limits",
    "exchange.engine.reference.risk.margin_calls.hedges": ".expiry_payoff",
    "exchange.engine.reference.risk.margin_calls.margin": ".calls_and_variation_margin",
    "exchange.engine.reference.risk.margin_calls.sweep": ".sweep_timer",
    "exchange.engine.reference.risk.margin_requirements.margin_terms": ".terms_and_marks",
    "exchange.engine.reference.risk.margin_requirements.requirements": ".position_margin",
    "exchange.engine.reference.risk.order_checks.exposure": ".reservations",
    "exchange.engine.reference.risk.order_checks.shortfall": ".rejection_details",
    "exchange.engine.reference.risk.risk_books": ".risk_state",
    "exchange.feeds.index.history": ".event_index",
    "exchange.node_api.servicers.admin_desk": ".admin_submitter",
    "exchange.node_api.session.gathering": ".submission_batcher",
    "exchange.scenario.limit_desk": ".limit_statements",
    "exchange.scenario.margin_desk": ".margin_statements",
    "exchange.scenario.market_desk": ".market_statements",
    "exchange.scenario.operator_desk": ".operator_statements",
    "exchange.scenario.order_desk": ".order_statements",
    "exchange.scenario.perpetual_desk": ".perpetual_statements",
    "exchange.scenario.risk_desk": ".risk_statements",
    "exchange.services.algos.desk": ".parent_runner",
    "exchange.services.clearing.books.chart": ".chart_of_accounts",
    "exchange.services.clearing.books.ledger": ".open_state",
    "exchange.services.funding.accounts": ".account_checks",
    "exchange.services.funding.addresses": ".address_checksums",
    "exchange.services.funding.books": ".payment_books",
    "exchange.services.funding.callbacks": ".custodian_callbacks",
    "exchange.services.funding.custody": ".custodian_clients",
    "exchange.services.funding.customer_desk": ".customer_requests",
    "exchange.services.funding.decisions": ".staff_decisions",
    "exchange.services.funding.fork_pause": ".pause_after_restore",
    "exchange.services.funding.notices": ".customer_notices",
    "exchange.services.funding.own_money": ".house_withdrawals",
    "exchange.services.funding.proposals": ".settlement_proposals",
    "exchange.services.funding.reconciliation.statement": ".balance_table",
    "exchange.services.funding.reconciliation.unconfirmed": ".unconfirmed_balances",
    "exchange.services.funding.removals": ".removal_and_erasure",
    "exchange.services.funding.replay": ".log_replay",
    "exchange.services.funding.reversals": ".deposit_reversals",
    "exchange.services.funding.stops": ".payout_stops",
    "exchange.services.funding.terms": ".asset_terms",
    "exchange.services.marketdata.node_api": ".public_servicers",
    "exchange.services.orders.names": ".client_id_index",
    "exchange.services.orders.runs": ".time_index",
    "exchange.services.runtime.cluster.cluster_link": ".connections",
    "exchange.testing.local_site": ".in_process_venue",
    "replication.freshness": ".staleness",
    "replication.protocol.digest_watch": ".digest_comparison",
    "replication.protocol.fencing": ".epoch_fencing",
    "replication.protocol.grant": ".native_grant",
    "replication.protocol.greeting": ".handshake",
    "replication.protocol.leaderless": ".no_primary_alarm",
    "replication.protocol.membership": ".in_sync_set",
    "replication.protocol.prefix": ".common_prefix",
    "replication.protocol.progress": ".follower_progress",
    "replication.protocol.remote_copy": ".disaster_recovery",
    "replication.protocol.rest": ".tick_interval",
    "replication.protocol.snapshot_intake": ".snapshot_download",
    "replication.protocol.tail": ".log_tail",
    "exchange.client.channel.link": ".gateway_link",
    "exchange.feeds.readers.soupbintcp": "exchange.protocols.soupbintcp",
    "exchange.gateway": ".node_api",
    "exchange.gateway.native": ".session",
    "exchange.gateway.native.codec": "exchange.gateway.session.native_codec",
    "exchange.gateway.ouch.messages": "exchange.protocols.ouch",
    "exchange.link": "exchange.protocols.gateway_link",
    "exchange.node_api.link": ".gateway_link",
    "exchange.node_api.services": ".servicers",
    "exchange.older_rules.exit_limits": "exchange.services.web.trading.older_rules.exit_limits",
    "exchange.older_rules.new_sub_accounts": "exchange.services.identity.accounts.older_rules",
    "exchange.older_rules.order_lists": "exchange.services.web.trading.older_rules.order_lists",
    "exchange.services.itch.mold": "exchange.protocols.moldudp64",
    "exchange.services.runtime.link": ".cluster",
    "storage.memory:MemoryMeta": "chaos.sim.memory_stores",
    "storage.memory_index": "chaos.sim.memory_stores",
    "cli.local.paper_venue:CASH COINS": "exchange.backtest.live.traders",
    "exchange.backtest.mirror:BAR_LOTS": ".released_names",
    "exchange.backtest.readers.recording:JUMP_MAX": "exchange.backtest.events.track",
    "exchange.backtest.readers.recording:SAMPLE": ".conversion",
    "exchange.backtest.readers.recording:merged": "exchange.backtest.messages",
    "exchange.backtest.readers.source:Levels level_changes": "exchange.backtest.messages",
    "exchange.backtest.readers.tardis": ".table",
    "exchange.backtest.readers.tardis:Tardis": ".table:Table",
    "exchange.backtest.replay.bookless:OPEN_VALID_NS": "exchange.backtest.released_names",
    "exchange.backtest.sharpe": ".released_names",
    "exchange.backtest.simulated:RecordedOrders": ".replay.recorded_orders",
    "exchange.client.orders.session:COMMAND_BYTES_SPARE": "exchange.client.channel.machine",
    "exchange.client.orders.session:MESSAGE_BYTES_SPARE": "exchange.client.channel.machine",
    "exchange.client.orders.session:SILENT_LOOKS SILENT_S SessionCall": ".carriers",
    "exchange.client.orders.session:put_command": "exchange.link.commands",
    "exchange.client.orders.shared_session:MESSAGE_BYTES_SPARE": "exchange.client.channel.machine",
    "exchange.gateway.services.orders.order_servicer:SOURCE_BYTES_MAX": (
        "exchange.gateway.session.tail_lane"
    ),
    "exchange.gateway.services.shards.transfer_totals:debited": "exchange.feeds.refdata.shard_map",
    "exchange.services.web.market.key_session:BATCH_MAX": (
        "exchange.client.orders.carriers:JOINED_MAX"
    ),
    "exchange.gateway.services.missed_halts": "exchange.older_rules.parcel_halts",
    "chaos.day.run:Obstacles": "chaos.day.waiting",
    "chaos.faults:BAD_CLOCKS BAD_DISKS CLOCK_S DOUBLES FAULTS KILLS": ".faults.catalog",
    "chaos.faults:LEASE_OVER_S LOST_COPIES NAMESPACED PARTITIONS PAUSE_S_MAX": ".faults.catalog",
    "chaos.faults:PAUSE_S_MIN PRUNED SERVED_S SHORT_S_MAX SHORT_S_MIN STAMPS": ".faults.catalog",
    "chaos.faults:TRANSFER_S": ".faults.catalog",
    "cli.commands.access.kyc:HEADERS NAMES_PER_CALL": "exchange.files.sanctions_lists",
    "cli.framework.connection:config_path": "cli.framework.contexts",
    "cli.inspection.cluster_view:DOWN JOINING STANDBY TWO_MARKETS": "exchange.client.cluster_view",
    "exchange.changed_rules": "exchange.node.data.rules_migration",
    "exchange.client.access_calls:AccessCalls": "exchange.client.calls.generated:PlainCalls",
    "exchange.client.admin_calls": "exchange.client.calls.admin",
    "exchange.client.asset_calls:AssetCalls": "exchange.client.calls.generated:PlainCalls",
    "exchange.client.auction_calls": "exchange.client.calls.auction",
    "exchange.client.blocking:AFTER_FORK": "exchange.client.transport.endpoints",
    "exchange.client.blocking:BlockingStream END_S": "exchange.client.loop_thread",
    "exchange.client.cluster_calls": "exchange.client.calls.cluster",
    "exchange.client.dark_calls": "exchange.client.calls.dark",
    "exchange.client.decimals:EXPONENT_MAX": "exchange.model.decimals",
    "exchange.client.ledger_calls:LedgerCalls": "exchange.client.calls.generated:PlainCalls",
    "exchange.client.market_calls": "exchange.client.calls.market",
    "exchange.client.market_data_calls": "exchange.client.calls.market_data",
    "exchange.client.order_calls": "exchange.client.calls.order",
    "exchange.client.order_session": "exchange.client.orders.session",
    "exchange.client.product_calls": "exchange.client.calls.product",
    "exchange.client.quote_calls": "exchange.client.calls.quote",
    "exchange.client.record_calls:RecordCalls": "exchange.client.calls.generated:PlainCalls",
    "exchange.client.reference_data_calls": "exchange.client.calls.reference_data",
    "exchange.client.risk_calls": "exchange.client.calls.risk",
    "exchange.client.service_calls": "exchange.client.calls.service",
    "exchange.client.shard_calls": "exchange.client.shards.calls",
    "exchange.client.shard_portfolios": "exchange.client.shards.portfolios",
    "exchange.client.shard_routing": "exchange.client.shards.routing",
    "exchange.client.shard_routing:Rpc": "exchange.rpc.catalogue",
    "exchange.client.shard_services": "exchange.client.shards.services",
    "exchange.client.shard_session": "exchange.client.shards.session",
    "exchange.client.shard_streams": "exchange.client.shards.streams",
    "exchange.client.shard_transfer_calls": "exchange.client.calls.shard_transfer",
    "exchange.client.shards.routing:EARLIER_S ELSEWHERE SYMBOL_MOVED": ".orders",
    "exchange.client.shards.routing:MOVE_POLL_S REDIRECT_S_FIRST REDIRECT_S_MAX": ".delivery",
    "exchange.client.shards.routing:NO_PREVIEW PREVIEW_S": "exchange.client.shards.fan_out",
    "exchange.client.shards.routing:has_moved": "exchange.client.shards.moved_symbols",
    "exchange.client.transport.caller:PAGE_SIZE": "exchange.client.calls.generic",
    "exchange.cluster.steering": "exchange.node.cluster.operator_actions",
    "exchange.config:MEMBER_RATE Positive": "exchange.config.node_config",
    "exchange.engine.build:OLD": "exchange.native.built_from",
    "exchange.engine.reference.aftermath": "exchange.engine.reference.orders.triggers",
    "exchange.engine.reference.book:Bbo Book BookSide Level": ".book.order_book",
    "exchange.engine.reference.changed_terms:change_terms refuse_changed_terms": ".orders.replace",
    "exchange.engine.reference.dark_ladder:is_below_block refuse_dark": ".orders.terms_validation",
    "exchange.engine.reference.departure": "exchange.engine.reference.orders.removal",
    "exchange.engine.reference.due": "exchange.engine.reference.control.timer_actions",
    "exchange.engine.reference.former_snapshot": "exchange.engine.reference.snapshot.migration",
    "exchange.engine.reference.ladder": "exchange.engine.reference.orders.validation",
    "exchange.engine.reference.orders.contingent:CONTINGENT_MAX": "exchange.model.order_limits",
    "exchange.engine.reference.perpetuals.booking:judge_revision revising": ".revisions",
    "exchange.engine.reference.reach": "exchange.engine.reference.risk.price_protection",
    "exchange.engine.reference.repeat": "exchange.engine.reference.orders.retries",
    "exchange.engine.reference.retirement.retired_ids:id_key": "exchange.model.identity",
    "exchange.engine.reference.risk.valuation:UNKNOWN_VALUE share": ".requirements",
    "exchange.engine.reference.risk.valuation:mark_of": "exchange.engine.reference.risk.marks",
    "exchange.engine.reference.risk.valuation:owes_elsewhere": ".collateral",
    "exchange.engine.reference.risk:Ask Asked Case DAY_TRADER_EQUITY_MIN": ".risk.pre_trade",
    "exchange.engine.reference.risk:DAY_TRADES_ALLOWED admit": ".risk.pre_trade",
    "exchange.engine.reference.risk:is_order_restricted is_outside_collar": ".risk.pre_trade",
    "exchange.engine.reference.risk:is_over_account_notional": ".risk.pre_trade",
    "exchange.engine.reference.accounts.uncleared:refuse_uncleared_coins": (
        ".uncleared:refuse_unsettled"
    ),
    "exchange.engine.reference.risk:is_over_account_qty refuse_exposure": ".risk.pre_trade",
    "exchange.engine.reference.risk:refuse_new refuse_replace": ".risk.pre_trade",
    "exchange.engine.reference.risk_rows:BUCKET_ROW BucketRow CALL_ROW CASH_ROW": ".snapshot.rows",
    "exchange.engine.reference.risk_rows:CallRow CashRow DAY_TRADE_ROW": ".snapshot.rows",
    "exchange.engine.reference.risk_rows:DayTradeRow HOLDING_ROW HoldingRow": ".snapshot.rows",
    "exchange.engine.reference.risk_rows:RISK_HEAD_ROW RiskHeadRow": ".snapshot.rows",
    "exchange.engine.reference.risk_rows:WORST_PRICE_ROW": ".snapshot.rows",
    "exchange.engine.reference.risk_rows:TRADE_ROW": "exchange.model.trade_record",
    "exchange.engine.reference.risk_rows:WorstPriceRow": "exchange.engine.reference.snapshot.rows",
    "exchange.engine.reference.schedule_order": ".control.schedule_validation",
    "exchange.engine.reference.settlement": "exchange.engine.reference.accounts.trade_booking",
    "exchange.engine.reference.terms_ladder": "exchange.engine.reference.orders.terms_validation",
    "exchange.fail_stop": "exchange.node.process.fail_stop",
    "exchange.feeds.indices:NAMESPACE": f"{_NAMESPACES}:INDICES",
    "exchange.feeds.native:NATIVE": "exchange.native.topics:FEEDS",
    "exchange.feeds.turns": "exchange.feeds.read_scheduler",
    "exchange.fix.native:NATIVE": "exchange.native.topics:FIX",
    "exchange.feeds.members.forced_orders:FORCED_SOURCES": "exchange.model.orders.forced",
    "exchange.gateway.access": "exchange.rpc.access",
    "exchange.gateway.access.certificate_end": "exchange.rpc.access.certificate_expiry",
    "exchange.gateway.access.connection_end": "exchange.rpc.access.disconnect",
    "exchange.gateway.access.crowd": "exchange.rpc.access.connection_shedding",
    "exchange.gateway.access.strangers": "exchange.rpc.access.unauthenticated",
    "exchange.gateway.call": "exchange.rpc.call",
    "exchange.gateway.dispatch": "exchange.rpc.dispatch",
    "exchange.gateway.door": "exchange.gateway.admission",
    "exchange.gateway.health_service": "exchange.rpc.health_service",
    "exchange.gateway.metrics": "exchange.rpc.metrics",
    "exchange.gateway.ouch.listener:AUTO_OFFSET": "exchange.config.node_config:OUCH_OFFSET",
    "exchange.gateway.ouch.requests:TEMPLATES": ".templates",
    "exchange.node.market.core:NO_ROOM": ".gates",
    "exchange.gateway.managed_records": "exchange.rpc.managed_records",
    "exchange.gateway.policies.account_scope": "exchange.rpc.account_scope",
    "exchange.gateway.policies.approvals:REQUEST_BYTES_MAX": "exchange.rpc.held_requests",
    "exchange.gateway.policies.kyc_gate:STATUSES": "exchange.rpc.access.kyc_status",
    "exchange.gateway.policies.sub_account_limits": "exchange.older_rules.sub_account_limits",
    "exchange.gateway.policies.sub_account_stops": "exchange.older_rules.sub_account_stops",
    "exchange.gateway.policies:Handler Policy": "exchange.rpc.call",
    "exchange.gateway.ports": "exchange.rpc.ports",
    "exchange.gateway.reflection_service": "exchange.rpc.reflection_service",
    "exchange.gateway.scrape": "exchange.rpc.scrape",
    "exchange.gateway.server:HANDSHAKE_MS KEEPALIVE_MS KEEPALIVE_TIMEOUT_MS SEND_BYTES_MAX": (
        "exchange.rpc.server_options"
    ),
    "exchange.gateway.server:TRANSPORT_FACTOR": "exchange.rpc.server_options",
    "exchange.gateway.services.excerpt_stream": "exchange.rpc.market_data.excerpt_stream",
    "exchange.gateway.services.live_reader": "exchange.rpc.market_data.live_reader",
    "exchange.gateway.services.managed_records": "exchange.gateway.managed_records",
    "exchange.gateway.services.market_data_servicer": (
        "exchange.rpc.market_data.market_data_servicer"
    ),
    "exchange.gateway.services.new_accounts": "exchange.gateway.policies.new_accounts",
    "exchange.gateway.services.reference_data_servicer": (
        "exchange.rpc.market_data.reference_data_servicer"
    ),
    "exchange.gateway.services.trading_status": "exchange.rpc.market_data.trading_status",
    "exchange.gateway.session.codec_choice:NATIVE_SOURCES": "exchange.native.topics:SOURCES",
    "exchange.gateway.session.command_count": "exchange.rpc.translate.command_count",
    "exchange.gateway.session.order_codec": "exchange.rpc.translate.order_codec",
    "exchange.gateway.session.order_session:CLOSE_AGAIN_S": ".logged_session",
    "exchange.gateway.session.order_session:WAITING_BYTES_MAX": "exchange.gateway.session.pending",
    "exchange.gateway.session.request_stream": "exchange.rpc.request_stream",
    "exchange.gateway.shutdown": "exchange.rpc.shutdown",
    "exchange.gateway.steady_server": "exchange.rpc.steady_server",
    "exchange.gateway.translate": "exchange.rpc.translate",
    "exchange.kept_memory": "exchange.node.process.allocator",
    "exchange.ledger.told_trades": "exchange.ledger.reported_trades",
    "exchange.market.late_fold": "exchange.node.market.deferred_feeds",
    "exchange.model.former_terms:NAMESPACE": f"{_NAMESPACES}:FORMER_TERMS",
    "exchange.model.histories:NAMESPACE": f"{_NAMESPACES}:HISTORIES",
    "exchange.model.histories:continues": "exchange.model.batches.batch",
    "exchange.model.histories:forks": "exchange.feeds.refdata.records",
    "exchange.model.identity:SESSION_SCOPES": _NAMESPACES,
    "exchange.model.payments:ASSETS": _NAMESPACES,
    "exchange.model.shard_moves:DRIFT INBOX MOVES OUTBOX PROBLEMS RECEIVED REPAIRED SENT STEPS": (
        _NAMESPACES
    ),
    "exchange.model.shard_transfer:PARCELS": _NAMESPACES,
    "exchange.model.shards:COMPARED CONTROLS COPIED MAP PARTIES SELF SHARED_NAMESPACES": (
        _NAMESPACES
    ),
    "exchange.model.shards:SUB_ACCOUNTS SYMBOLS": _NAMESPACES,
    "exchange.model.batches.event_scan:OLD": "exchange.native.built_from",
    "exchange.model.built_from": "exchange.native.built_from",
    "exchange.model.native": "exchange.native",
    "exchange.node.process.allocator": "exchange.allocator",
    "exchange.node:AnyNode COLLECT_AFTER EXIT_OK EXIT_REFUSED Node": ".node.composition",
    "exchange.node:SWITCH_INTERVAL_S build_node refuse_busy_port serve": ".node.composition",
    "exchange.node_facts": "exchange.node.data.node_identity",
    "exchange.open_data": "exchange.node.data.open_data",
    "exchange.retention": "exchange.node.data.retention",
    "exchange.rpc.access.identities:APPROVALS CONSUMERS INVITATIONS POLICIES REBUILDS": _NAMESPACES,
    "exchange.rpc.access.open_streams:metadata_of": ".call_source",
    "exchange.rpc.access.sub_accounts:INHERITED": _NAMESPACES,
    "exchange.rpc.market_data.live_reader:HEARTBEAT_S": "exchange.rpc.heartbeats",
    "exchange.schedule.judgement": "exchange.schedule.validation",
    "exchange.services.algos.venues.connector:ANSWER_S": "exchange.services.runtime.outside_venue",
    "exchange.services.audit.durable:new_file": "storage.durable",
    "exchange.services.backup.files": "exchange.files.live_copy",
    "exchange.services.backup.postgres": "exchange.files.postgres",
    "exchange.services.clearing.accounting.closing:merged_pools": ".pools:margin_pools",
    "exchange.services.clearing.accounts.charges:accrue_interest": ".interest:accrue",
    "exchange.services.clearing.accounts.lots": "exchange.services.clearing.books.lots",
    "exchange.services.clearing.accounts.statements:render": ".pdf",
    "exchange.services.clearing.assets.options:adjust": ".option_adjustments",
    "exchange.services.clearing.notices:TIMEOUT_S": "exchange.services.runtime.mail",
    "exchange.services.clearing.requests:NAMESPACE": f"{_NAMESPACES}:CLEARING_REQUESTS",
    "exchange.services.clearing.risk.engine_model": "exchange.services.clearing.books.engine_model",
    "exchange.services.clearing.risk.mark_supply": "exchange.services.clearing.mark_supply",
    "exchange.services.clearing.settlement.iso20022:instruction": ".instructions",
    "exchange.services.clearing.settlement.trades": "exchange.services.clearing.trades",
    "exchange.services.fix.protocol": "exchange.fix",
    "exchange.services.funding.books:CASH": ".replay",
    "exchange.services.funding.books:RECOVERED": ".payment",
    "exchange.services.history.archive": "exchange.services.runtime.history.archive",
    "exchange.services.history.backfill": "exchange.services.runtime.history.backfill",
    "exchange.services.history.event_planes": "exchange.services.runtime.history.event_planes",
    "exchange.services.history.files": "exchange.services.runtime.history.files",
    "exchange.services.history.past_book": "exchange.services.marketdata.past_book",
    "exchange.services.history.reading": "exchange.services.runtime.history_reading",
    "exchange.services.history.replay": "exchange.services.marketdata.replay",
    "exchange.services.history.tables": "exchange.services.runtime.history.tables",
    "exchange.services.identity.accounts.limits:inherit_controls inherit_limits": (
        "exchange.older_rules.new_sub_accounts"
    ),
    "exchange.services.identity.notices.margin_calls:SUBJECTS": (
        "exchange.feeds.members.margin_alerts"
    ),
    "exchange.services.identity.kyc.name_index:MATCHES_MAX": ".screening",
    "exchange.services.identity.kyc.servicer:FIELD_CHARS_MAX NOTE_CHARS_MAX": ".checks",
    "exchange.services.identity.kyc.servicer:NAMES_MAX": "exchange.files.sanctions",
    "exchange.services.identity.sign_in.login_servicer:WRONG_CODE": ".logins",
    "exchange.services.identity.sign_in.servicer:HASHES_AT_ONCE PASSWORD_CHARS": ".logins",
    "exchange.services.identity.sign_in.logins:PASSWORD_CHARS check_password": ".passwords",
    "exchange.services.identity.sign_in.sessions": "exchange.services.identity.sessions",
    "exchange.services.identity.sign_in.throttle": "exchange.services.identity.throttle",
    "exchange.services.marketdata.adjustments:ADJUSTING Adjustment NAMESPACE adjusted": (
        "exchange.feeds.adjustments"
    ),
    "exchange.services.marketdata.adjustments:adjustments_in": "exchange.feeds.adjustments",
    "exchange.services.marketdata.candles": "exchange.feeds.candles",
    "exchange.services.marketdata.indices": "exchange.feeds.indices",
    "exchange.services.marketdata.local_cache": "exchange.services.runtime.local_cache",
    "exchange.services.marketdata.starting": "exchange.services.runtime.starting",
    "exchange.services.runtime.host:LOCK_S": "exchange.services.runtime.directory_lock",
    "exchange.services.surveillance.detection.monitor": (
        "exchange.services.surveillance.monitoring.monitor"
    ),
    "exchange.services.runtime.native": "exchange.native.topics",
    "exchange.services.surveillance.monitoring.monitor:ITEMS_MAX SWEEP_EVENTS TAPE_MAX": ".memory",
    "exchange.services.surveillance.monitoring.monitor:MATCHED_NS TYPICAL_ORDERS": ".tracker",
    "exchange.services.web.binance.account:MyTrades my_trades": ".history",
    "exchange.services.web.binance.account:PPM_DECIMALS account_of fee_schedules own_account": (
        "exchange.services.web.trading.account"
    ),
    "exchange.services.web.binance.endpoints:Millis": ".endpoints:Moment",
    "exchange.services.web.binance.exit_limits": "exchange.older_rules.exit_limits",
    "exchange.services.web.binance.futures.margin:PositionMode position_mode set_position_mode": (
        ".position_mode"
    ),
    "exchange.services.web.binance.futures.tickets:require_one_way": ".position_mode",
    "exchange.services.web.binance.list_placement": "exchange.services.web.trading.lists",
    "exchange.services.web.binance.market_data:Depth depth": "exchange.services.web.binance.depth",
    "exchange.services.web.binance.market_data:Klines klines": ".klines",
    "exchange.services.web.binance.market_data:Period STATUSES Symbols": ".selection",
    "exchange.services.web.binance.market_data:Trades aggregate_trades trades": ".history",
    "exchange.services.web.binance.market_data:book_ticker day_ticker price_ticker": ".tickers",
    "exchange.services.web.binance.market_data:exchange_info ping server_time": ".exchange_info",
    "exchange.services.web.binance.market_data:system_status": ".exchange_info",
    "exchange.services.web.binance.movements:RETRY_S log": (
        "exchange.services.runtime.peers.live_events"
    ),
    "exchange.services.web.binance.order_lists:LEGS_WITHIN_S PAGE Records SEARCHED_MAX legs_of": (
        "exchange.services.web.trading.orders"
    ),
    "exchange.services.web.binance.order_shapes:NO_LIST Row list_id order_id": (
        "exchange.services.web.trading.tags"
    ),
    "exchange.services.web.binance.orders:OPEN_ORDERS_MAX find last_use require_tags": (
        "exchange.services.web.trading.orders"
    ),
    "exchange.services.web.binance.orders:open_orders": (
        "exchange.services.web.trading.orders:list_open"
    ),
    "exchange.services.web.binance.placement:IF_TOUCHED check_filters check_trigger": (
        "exchange.services.web.trading.checks"
    ),
    "exchange.services.web.binance.placement:require_untriggered": (
        "exchange.services.web.trading.checks"
    ),
    "exchange.services.web.binance.server:SIGNATURE": ".endpoints",
    "exchange.services.web.binance.shapes:LIFETIMES ORDER_TYPES STP_MODES": ".order_shapes",
    "exchange.services.web.binance.shapes:TYPE_NAMES fill_fields order_fields": ".order_shapes",
    "exchange.services.web.binance.sockets": "exchange.services.web.binance.stream_socket",
    "exchange.services.web.binance.streams:DEPTH": "exchange.services.web.binance.depth",
    "exchange.services.web.binance.tags": "exchange.services.web.trading.tags",
    "exchange.services.web.binance.trading:all_orders": "exchange.services.web.binance.history",
    "exchange.services.web.binance.user_data:EXECUTIONS FILL ORDER": ".order_events",
    "exchange.services.web.gateway:COUNTDOWNS_PER_S": "exchange.services.web.binance.gateway",
    "exchange.services.web.http.guard": "exchange.services.web.guard",
    "exchange.services.web.http.proxies": "exchange.services.web.proxies",
    "exchange.services.web.market.order_entry:BATCH_MAX IDLE_S": ".key_session",
    "exchange.services.web.market.order_requests:Count": "exchange.services.web.decoding",
    "exchange.services.web.problems:invalid": "exchange.errors",
    "exchange.services.web.routes.accounts:FillFilter FillPage list_fills": ".order_history",
    "exchange.services.web.routes.identity:install": "exchange.services.web.routes.callbacks",
    "exchange.services.web.streaming.protocol": "exchange.services.web.websocket",
    "exchange.services.web.trading.lists:ABANDONED_S BY_REQUEST NAMESPACE Plan RATE_WAITS_S": (
        "exchange.older_rules.order_lists"
    ),
    "exchange.services.web.trading.lists:RECHECK_S finish_abandoned": (
        "exchange.older_rules.order_lists"
    ),
    "exchange.services.web.trading.lists:place_list": ".list_entry",
    "exchange.services.web.trading.lists:place_former_oco place_oco place_oto place_otoco": (
        "exchange.services.web.binance.order_lists"
    ),
    "exchange.sim.native:EXTENSION SOURCES": "exchange.native.topics",
    "exchange.superseded": "exchange.node.data.superseded",
    "replication.errands": "replication.background_io",
    "storage.wal:WAL_ACTION": ".wal_scan",
}
MOVED |= {
    old: old.partition(":")[0].rpartition(".")[0] + new
    for old, new in MOVED.items()
    if new.startswith(".")
}
MOVED |= {
    f"{package.rpartition('.')[0]}.{module}": f"{package}.{module}"
    for package, modules in GROUPED.items()
    for module in modules.split()
}
MOVED |= {
    f"{module}:{old}": f"{module}:{new}"
    for module, pairs in RENAMED.items()
    for old, new in (pair.split(":") for pair in pairs.split())
}
