"""Where released modules and names are now. `aliases.py` keeps their former paths importable.

    "old.module": "new.module"           a module, or a package with all its modules
    "module:A B": "other.module"         names that left a module, whether or not it still exists
    "module:Old": "other.module:New"     a name that changed

Rows chain, so a second move needs one more row and no edit.
"""

from __future__ import annotations

MOVED = {
    "chaos.access": "chaos.rig.access",
    "chaos.behind": "chaos.runs.behind",
    "chaos.bulk": "chaos.clients.bulk",
    "chaos.checker": "chaos.checks.checker",
    "chaos.clock_faults": "chaos.faults.clock_faults",
    "chaos.cluster": "chaos.rig.cluster",
    "chaos.cluster_run": "chaos.runs.cluster_run",
    "chaos.copy_faults": "chaos.faults.copy_faults",
    "chaos.day.run:Obstacles": "chaos.day.waiting",
    "chaos.disk_faults": "chaos.faults.disk_faults",
    "chaos.dr_move": "chaos.runs.dr_move",
    "chaos.facts": "chaos.checks.facts",
    "chaos.fault": "chaos.faults.fault",
    "chaos.faults:BAD_CLOCKS BAD_DISKS CLOCK_S DOUBLES FAULTS KILLS LEASE_OVER_S LOST_COPIES": (
        "chaos.faults.catalog"
    ),
    "chaos.faults:NAMESPACED PARTITIONS PAUSE_S_MAX PAUSE_S_MIN PRUNED SERVED_S SHORT_S_MAX": (
        "chaos.faults.catalog"
    ),
    "chaos.faults:SHORT_S_MIN STAMPS TRANSFER_S": "chaos.faults.catalog",
    "chaos.fold": "chaos.checks.fold",
    "chaos.follower": "chaos.clients.follower",
    "chaos.history": "chaos.checks.history",
    "chaos.journal_reader": "chaos.checks.journal_reader",
    "chaos.kill9": "chaos.runs.kill9",
    "chaos.load": "chaos.clients.load",
    "chaos.namespace_faults": "chaos.faults.namespace_faults",
    "chaos.namespace_site": "chaos.rig.namespace_site",
    "chaos.namespaces": "chaos.rig.namespaces",
    "chaos.network": "chaos.rig.network",
    "chaos.other_build": "chaos.rig.other_build",
    "chaos.probe": "chaos.clients.probe",
    "chaos.process": "chaos.rig.process",
    "chaos.pruned_node": "chaos.rig.pruned_node",
    "chaos.relay": "chaos.rig.relay",
    "chaos.report": "chaos.runs.report",
    "chaos.retention_faults": "chaos.faults.retention_faults",
    "chaos.scenarios": "chaos.runs.scenarios",
    "chaos.shim": "chaos.rig.shim",
    "chaos.site": "chaos.rig.site",
    "chaos.twin_faults": "chaos.faults.twin_faults",
    "cli.cluster_files": "cli.local.cluster_files",
    "cli.cluster_view": "cli.inspection.cluster_view",
    "cli.commands.access.kyc:HEADERS NAMES_PER_CALL": "exchange.files.sanctions_lists",
    "cli.commands.account": "cli.commands.accounts.account",
    "cli.commands.auction": "cli.commands.market.auction",
    "cli.commands.band": "cli.commands.market.band",
    "cli.commands.book": "cli.commands.trading.book",
    "cli.commands.breaker": "cli.commands.market.breaker",
    "cli.commands.bust": "cli.commands.trading.bust",
    "cli.commands.cancel_all": "cli.commands.trading.cancel_all",
    "cli.commands.cash": "cli.commands.accounts.cash",
    "cli.commands.cluster": "cli.commands.operations.cluster",
    "cli.commands.completion": "cli.commands.local.completion",
    "cli.commands.context": "cli.commands.local.context",
    "cli.commands.dark": "cli.commands.market.dark",
    "cli.commands.digest": "cli.commands.operations.digest",
    "cli.commands.down": "cli.commands.local.down",
    "cli.commands.dr": "cli.commands.operations.dr",
    "cli.commands.emergency": "cli.commands.market.emergency",
    "cli.commands.fees": "cli.commands.accounts.fees",
    "cli.commands.halt": "cli.commands.market.halt",
    "cli.commands.instrument": "cli.commands.market.instrument",
    "cli.commands.journal": "cli.commands.operations.journal",
    "cli.commands.kill": "cli.commands.accounts.kill",
    "cli.commands.ledger": "cli.commands.accounts.ledger",
    "cli.commands.limits": "cli.commands.accounts.limits",
    "cli.commands.margin": "cli.commands.accounts.margin",
    "cli.commands.member": "cli.commands.accounts.member",
    "cli.commands.order": "cli.commands.trading.order",
    "cli.commands.order_terms": "cli.commands.trading.order_terms",
    "cli.commands.phase": "cli.commands.market.phase",
    "cli.commands.pki": "cli.commands.operations.pki",
    "cli.commands.positions": "cli.commands.trading.positions",
    "cli.commands.reports": "cli.commands.trading.reports",
    "cli.commands.restrict": "cli.commands.accounts.restrict",
    "cli.commands.scenario": "cli.commands.local.scenario",
    "cli.commands.schedule": "cli.commands.market.schedule",
    "cli.commands.schedule_file": "cli.commands.market.schedule_file",
    "cli.commands.serve": "cli.commands.local.serve",
    "cli.commands.session": "cli.commands.market.session",
    "cli.commands.snapshot": "cli.commands.operations.snapshot",
    "cli.commands.status": "cli.commands.operations.status",
    "cli.commands.trades": "cli.commands.trading.trades",
    "cli.commands.trading_status": "cli.commands.market.trading_status",
    "cli.commands.up": "cli.commands.local.up",
    "cli.commands.version": "cli.commands.local.version",
    "cli.commands.watch": "cli.commands.trading.watch",
    "cli.confirm": "cli.framework.confirm",
    "cli.connection": "cli.framework.connection",
    "cli.copies": "cli.inspection.copies",
    "cli.demo_market": "cli.local.demo_market",
    "cli.demo_setup": "cli.local.demo_setup",
    "cli.detached": "cli.local.detached",
    "cli.exit_codes": "cli.framework.exit_codes",
    "cli.first_difference": "cli.inspection.first_difference",
    "cli.framework.connection:config_path": "cli.framework.contexts",
    "cli.inspection.cluster_view:DOWN JOINING STANDBY TWO_MARKETS": "exchange.client.cluster_view",
    "cli.lazy_group": "cli.framework.lazy_group",
    "cli.local_exchange": "cli.local.local_exchange",
    "cli.offline": "cli.inspection.offline",
    "cli.output": "cli.framework.output",
    "cli.pki": "cli.security.pki",
    "cli.ports": "cli.local.ports",
    "cli.register_check": "cli.inspection.register_check",
    "cli.revocation_list": "cli.security.revocation_list",
    "cli.supervisor": "cli.local.supervisor",
    "cli.times": "cli.framework.times",
    "cli.trading_states": "cli.inspection.trading_states",
    "cli.up_cluster": "cli.local.up_cluster",
    "cli.up_single": "cli.local.up_single",
    "cli.verb": "cli.framework.verb",
    "cli.weak_settings": "cli.security.weak_settings",
    "exchange.address": "exchange.config.address",
    "exchange.changed_rules": "exchange.node.data.rules_migration",
    "exchange.client.access_calls:AccessCalls": "exchange.client.calls.generated:PlainCalls",
    "exchange.client.admin_calls": "exchange.client.calls.admin",
    "exchange.client.asset_calls:AssetCalls": "exchange.client.calls.generated:PlainCalls",
    "exchange.client.auction_calls": "exchange.client.calls.auction",
    "exchange.client.blocking:AFTER_FORK": "exchange.client.transport.endpoints",
    "exchange.client.blocking:BlockingStream END_S": "exchange.client.loop_thread",
    "exchange.client.caller": "exchange.client.transport.caller",
    "exchange.client.cluster_calls": "exchange.client.calls.cluster",
    "exchange.client.commands": "exchange.client.orders.commands",
    "exchange.client.dark_calls": "exchange.client.calls.dark",
    "exchange.client.decimals:EXPONENT_MAX": "exchange.model.decimals",
    "exchange.client.endpoints": "exchange.client.transport.endpoints",
    "exchange.client.events": "exchange.client.feeds.events",
    "exchange.client.instrument_terms": "exchange.client.calls.instrument_terms",
    "exchange.client.ledger_calls:LedgerCalls": "exchange.client.calls.generated:PlainCalls",
    "exchange.client.local_book": "exchange.client.feeds.local_book",
    "exchange.client.market_calls": "exchange.client.calls.market",
    "exchange.client.market_data_calls": "exchange.client.calls.market_data",
    "exchange.client.moved_symbols": "exchange.client.shards.moved_symbols",
    "exchange.client.order_calls": "exchange.client.calls.order",
    "exchange.client.order_session": "exchange.client.orders.session",
    "exchange.client.outcome": "exchange.client.orders.outcome",
    "exchange.client.product_calls": "exchange.client.calls.product",
    "exchange.client.quote_calls": "exchange.client.calls.quote",
    "exchange.client.record_calls:RecordCalls": "exchange.client.calls.generated:PlainCalls",
    "exchange.client.reference_data_calls": "exchange.client.calls.reference_data",
    "exchange.client.retry": "exchange.client.transport.retry",
    "exchange.client.risk_calls": "exchange.client.calls.risk",
    "exchange.client.route": "exchange.client.transport.route",
    "exchange.client.service_calls": "exchange.client.calls.service",
    "exchange.client.shard_calls": "exchange.client.shards.calls",
    "exchange.client.shard_directory": "exchange.client.transport.shard_directory",
    "exchange.client.shard_portfolios": "exchange.client.shards.portfolios",
    "exchange.client.shard_routing": "exchange.client.shards.routing",
    "exchange.client.shard_services": "exchange.client.shards.services",
    "exchange.client.shard_session": "exchange.client.shards.session",
    "exchange.client.shard_streams": "exchange.client.shards.streams",
    "exchange.client.shard_transfer_calls": "exchange.client.calls.shard_transfer",
    "exchange.client.streams": "exchange.client.transport.streams",
    "exchange.client.symbol_move": "exchange.client.calls.symbol_move",
    "exchange.client.terms": "exchange.client.orders.terms",
    "exchange.client.transport.caller:PAGE_SIZE": "exchange.client.calls.generic",
    "exchange.client.unreached": "exchange.client.transport.unreached",
    "exchange.cluster": "exchange.node.cluster",
    "exchange.cluster.steering": "exchange.node.cluster.operator_actions",
    "exchange.cluster_config": "exchange.config.cluster_config",
    "exchange.config:MEMBER_RATE Positive": "exchange.config.node_config",
    "exchange.engine.reference.admin": "exchange.engine.reference.control.admin",
    "exchange.engine.reference.aftermath": "exchange.engine.reference.orders.triggers",
    "exchange.engine.reference.all_or_none": "exchange.engine.reference.book.all_or_none",
    "exchange.engine.reference.auction": "exchange.engine.reference.auctions.auction",
    "exchange.engine.reference.auction_curve": "exchange.engine.reference.auctions.auction_curve",
    "exchange.engine.reference.availability": "exchange.engine.reference.book.availability",
    "exchange.engine.reference.bands": "exchange.engine.reference.control.bands",
    "exchange.engine.reference.book:Bbo Book BookSide Level": (
        "exchange.engine.reference.book.order_book"
    ),
    "exchange.engine.reference.breaker": "exchange.engine.reference.control.breaker",
    "exchange.engine.reference.bust": "exchange.engine.reference.accounts.bust",
    "exchange.engine.reference.call_end": "exchange.engine.reference.auctions.call_end",
    "exchange.engine.reference.calls": "exchange.engine.reference.auctions.calls",
    "exchange.engine.reference.cancel": "exchange.engine.reference.orders.cancel",
    "exchange.engine.reference.canonical": "exchange.engine.reference.snapshot.canonical",
    "exchange.engine.reference.cash": "exchange.engine.reference.accounts.cash",
    "exchange.engine.reference.changed_terms:change_terms refuse_changed_terms": (
        "exchange.engine.reference.orders.replace"
    ),
    "exchange.engine.reference.contingent": "exchange.engine.reference.orders.contingent",
    "exchange.engine.reference.dark_agenda": "exchange.engine.reference.dark.dark_agenda",
    "exchange.engine.reference.dark_book": "exchange.engine.reference.dark.dark_book",
    "exchange.engine.reference.dark_cross": "exchange.engine.reference.dark.dark_cross",
    "exchange.engine.reference.dark_interest": "exchange.engine.reference.dark.dark_interest",
    "exchange.engine.reference.dark_ladder:is_below_block refuse_dark": (
        "exchange.engine.reference.orders.terms_validation"
    ),
    "exchange.engine.reference.dark_matching": "exchange.engine.reference.dark.dark_matching",
    "exchange.engine.reference.dark_price": "exchange.engine.reference.dark.dark_price",
    "exchange.engine.reference.dark_rules": "exchange.engine.reference.dark.dark_rules",
    "exchange.engine.reference.dark_sections": "exchange.engine.reference.snapshot.dark_sections",
    "exchange.engine.reference.day_end": "exchange.engine.reference.control.day_end",
    "exchange.engine.reference.day_trades": "exchange.engine.reference.risk.day_trades",
    "exchange.engine.reference.departure": "exchange.engine.reference.orders.removal",
    "exchange.engine.reference.due": "exchange.engine.reference.control.timer_actions",
    "exchange.engine.reference.emergency": "exchange.engine.reference.control.emergency",
    "exchange.engine.reference.exposure": "exchange.engine.reference.risk.exposure",
    "exchange.engine.reference.fees": "exchange.engine.reference.accounts.fees",
    "exchange.engine.reference.former_snapshot": "exchange.engine.reference.snapshot.migration",
    "exchange.engine.reference.halts": "exchange.engine.reference.control.halts",
    "exchange.engine.reference.idempotency": "exchange.engine.reference.orders.idempotency",
    "exchange.engine.reference.incoming": "exchange.engine.reference.orders.incoming",
    "exchange.engine.reference.killswitch": "exchange.engine.reference.risk.killswitch",
    "exchange.engine.reference.ladder": "exchange.engine.reference.orders.validation",
    "exchange.engine.reference.last_price": "exchange.engine.reference.book.last_price",
    "exchange.engine.reference.late_trades": "exchange.engine.reference.book.late_trades",
    "exchange.engine.reference.limits": "exchange.engine.reference.risk.limits",
    "exchange.engine.reference.margin": "exchange.engine.reference.risk.margin",
    "exchange.engine.reference.matching": "exchange.engine.reference.book.matching",
    "exchange.engine.reference.new_order": "exchange.engine.reference.orders.new_order",
    "exchange.engine.reference.open_orders": "exchange.engine.reference.book.open_orders",
    "exchange.engine.reference.order": "exchange.engine.reference.book.order",
    "exchange.engine.reference.orders.contingent:CONTINGENT_MAX": "exchange.model.order_limits",
    "exchange.engine.reference.overlap": "exchange.engine.reference.auctions.overlap",
    "exchange.engine.reference.pegs": "exchange.engine.reference.orders.pegs",
    "exchange.engine.reference.phase": "exchange.engine.reference.control.phase",
    "exchange.engine.reference.phase_change": "exchange.engine.reference.control.phase_change",
    "exchange.engine.reference.phase_table": "exchange.engine.reference.control.phase_table",
    "exchange.engine.reference.portfolio": "exchange.engine.reference.accounts.portfolio",
    "exchange.engine.reference.rate": "exchange.engine.reference.risk.rate",
    "exchange.engine.reference.reach": "exchange.engine.reference.risk.price_protection",
    "exchange.engine.reference.reduce_only": "exchange.engine.reference.orders.reduce_only",
    "exchange.engine.reference.refdata": "exchange.engine.reference.control.refdata",
    "exchange.engine.reference.repeat": "exchange.engine.reference.orders.retries",
    "exchange.engine.reference.replace": "exchange.engine.reference.orders.replace",
    "exchange.engine.reference.restrict": "exchange.engine.reference.risk.restrict",
    "exchange.engine.reference.retirement.retired_ids:id_key": "exchange.model.identity",
    "exchange.engine.reference.risk.valuation:UNKNOWN_VALUE share": (
        "exchange.engine.reference.risk.requirements"
    ),
    "exchange.engine.reference.risk.valuation:mark_of": "exchange.engine.reference.risk.marks",
    "exchange.engine.reference.risk.valuation:owes_elsewhere": (
        "exchange.engine.reference.risk.collateral"
    ),
    "exchange.engine.reference.risk:Ask Asked Case DAY_TRADER_EQUITY_MIN DAY_TRADES_ALLOWED": (
        "exchange.engine.reference.risk.pre_trade"
    ),
    "exchange.engine.reference.risk:admit is_order_restricted is_outside_collar": (
        "exchange.engine.reference.risk.pre_trade"
    ),
    "exchange.engine.reference.risk:is_over_account_notional is_over_account_qty": (
        "exchange.engine.reference.risk.pre_trade"
    ),
    "exchange.engine.reference.risk:refuse_exposure refuse_new refuse_replace": (
        "exchange.engine.reference.risk.pre_trade"
    ),
    "exchange.engine.reference.risk_books": "exchange.engine.reference.risk.risk_books",
    "exchange.engine.reference.risk_rows:BUCKET_ROW BucketRow CALL_ROW CASH_ROW CallRow": (
        "exchange.engine.reference.snapshot.rows"
    ),
    "exchange.engine.reference.risk_rows:CashRow DAY_TRADE_ROW DayTradeRow HOLDING_ROW": (
        "exchange.engine.reference.snapshot.rows"
    ),
    "exchange.engine.reference.risk_rows:HoldingRow RISK_HEAD_ROW RiskHeadRow WORST_PRICE_ROW": (
        "exchange.engine.reference.snapshot.rows"
    ),
    "exchange.engine.reference.risk_rows:TRADE_ROW": "exchange.model.trade_record",
    "exchange.engine.reference.risk_rows:WorstPriceRow": "exchange.engine.reference.snapshot.rows",
    "exchange.engine.reference.risk_sections": "exchange.engine.reference.snapshot.risk_sections",
    "exchange.engine.reference.rows": "exchange.engine.reference.snapshot.rows",
    "exchange.engine.reference.rules": "exchange.engine.reference.control.rules",
    "exchange.engine.reference.schedule": "exchange.engine.reference.control.schedule",
    "exchange.engine.reference.schedule_order": (
        "exchange.engine.reference.control.schedule_validation"
    ),
    "exchange.engine.reference.scope": "exchange.engine.reference.control.scope",
    "exchange.engine.reference.section": "exchange.engine.reference.snapshot.section",
    "exchange.engine.reference.sections": "exchange.engine.reference.snapshot.sections",
    "exchange.engine.reference.self_trade": "exchange.engine.reference.book.self_trade",
    "exchange.engine.reference.session_sections": (
        "exchange.engine.reference.snapshot.session_sections"
    ),
    "exchange.engine.reference.session_state": "exchange.engine.reference.control.session_state",
    "exchange.engine.reference.sessions": "exchange.engine.reference.control.sessions",
    "exchange.engine.reference.settlement": "exchange.engine.reference.accounts.trade_booking",
    "exchange.engine.reference.snapshot_rows": "exchange.engine.reference.snapshot.snapshot_rows",
    "exchange.engine.reference.split": "exchange.engine.reference.accounts.split",
    "exchange.engine.reference.stop_index": "exchange.engine.reference.book.stop_index",
    "exchange.engine.reference.stops": "exchange.engine.reference.orders.stops",
    "exchange.engine.reference.sweep": "exchange.engine.reference.risk.sweep",
    "exchange.engine.reference.terms_ladder": "exchange.engine.reference.orders.terms_validation",
    "exchange.engine.reference.timers": "exchange.engine.reference.control.timers",
    "exchange.engine.reference.trade": "exchange.engine.reference.book.trade",
    "exchange.engine.reference.uncross": "exchange.engine.reference.auctions.uncross",
    "exchange.engine.reference.valuation": "exchange.engine.reference.risk.valuation",
    "exchange.fail_stop": "exchange.node.process.fail_stop",
    "exchange.feeds.turns": "exchange.feeds.read_scheduler",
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
    "exchange.gateway.policies.account_scope": "exchange.rpc.account_scope",
    "exchange.gateway.policies.approvals:REQUEST_BYTES_MAX": "exchange.rpc.held_requests",
    "exchange.gateway.policies.kyc_gate:STATUSES": "exchange.rpc.access.kyc_status",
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
    "exchange.gateway.services.market_data_servicer": (
        "exchange.rpc.market_data.market_data_servicer"
    ),
    "exchange.gateway.services.reference_data_servicer": (
        "exchange.rpc.market_data.reference_data_servicer"
    ),
    "exchange.gateway.services.trading_status": "exchange.rpc.market_data.trading_status",
    "exchange.gateway.session.command_count": "exchange.rpc.translate.command_count",
    "exchange.gateway.session.order_codec": "exchange.rpc.translate.order_codec",
    "exchange.gateway.session.order_session:CLOSE_AGAIN_S": (
        "exchange.gateway.session.logged_session"
    ),
    "exchange.gateway.session.order_session:WAITING_BYTES_MAX": "exchange.gateway.session.pending",
    "exchange.gateway.session.request_stream": "exchange.rpc.request_stream",
    "exchange.gateway.shutdown": "exchange.rpc.shutdown",
    "exchange.gateway.steady_server": "exchange.rpc.steady_server",
    "exchange.gateway.translate": "exchange.rpc.translate",
    "exchange.kept_memory": "exchange.node.process.allocator",
    "exchange.ledger.told_trades": "exchange.ledger.reported_trades",
    "exchange.market": "exchange.node.market",
    "exchange.market.late_fold": "exchange.node.market.deferred_feeds",
    "exchange.node:AnyNode COLLECT_AFTER EXIT_OK EXIT_REFUSED Node SWITCH_INTERVAL_S": (
        "exchange.node.composition"
    ),
    "exchange.node:build_node refuse_busy_port serve": "exchange.node.composition",
    "exchange.node_facts": "exchange.node.data.node_identity",
    "exchange.open_data": "exchange.node.data.open_data",
    "exchange.retention": "exchange.node.data.retention",
    "exchange.schedule.judgement": "exchange.schedule.validation",
    "exchange.services.algos.venues.connector:ANSWER_S": "exchange.services.runtime.outside_venue",
    "exchange.services.audit.durable:new_file": "storage.durable",
    "exchange.services.clearing.accounts.statements:render": (
        "exchange.services.clearing.accounts.pdf"
    ),
    "exchange.services.clearing.assets.options:adjust": (
        "exchange.services.clearing.assets.option_adjustments"
    ),
    "exchange.services.clearing.notices:TIMEOUT_S": "exchange.services.runtime.mail",
    "exchange.services.clearing.settlement.iso20022:instruction": (
        "exchange.services.clearing.settlement.instructions"
    ),
    "exchange.services.fix.protocol": "exchange.fix",
    "exchange.services.history.archive": "exchange.services.runtime.history.archive",
    "exchange.services.history.backfill": "exchange.services.runtime.history.backfill",
    "exchange.services.history.event_planes": "exchange.services.runtime.history.event_planes",
    "exchange.services.history.files": "exchange.services.runtime.history.files",
    "exchange.services.history.past_book": "exchange.services.marketdata.past_book",
    "exchange.services.history.reading": "exchange.services.runtime.history_reading",
    "exchange.services.history.replay": "exchange.services.marketdata.replay",
    "exchange.services.history.tables": "exchange.services.runtime.history.tables",
    "exchange.services.identity.kyc.name_index:MATCHES_MAX": (
        "exchange.services.identity.kyc.screening"
    ),
    "exchange.services.identity.kyc.servicer:FIELD_CHARS_MAX NOTE_CHARS_MAX": (
        "exchange.services.identity.kyc.checks"
    ),
    "exchange.services.identity.kyc.servicer:NAMES_MAX": "exchange.files.sanctions",
    "exchange.services.identity.sign_in.servicer:HASHES_AT_ONCE PASSWORD_CHARS": (
        "exchange.services.identity.sign_in.logins"
    ),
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
    "exchange.services.web.binance.account:MyTrades my_trades": (
        "exchange.services.web.binance.history"
    ),
    "exchange.services.web.binance.endpoints:Millis": (
        "exchange.services.web.binance.endpoints:Moment"
    ),
    "exchange.services.web.binance.market_data:Depth depth": "exchange.services.web.binance.depth",
    "exchange.services.web.binance.market_data:Klines klines": (
        "exchange.services.web.binance.klines"
    ),
    "exchange.services.web.binance.market_data:Period STATUSES Symbols": (
        "exchange.services.web.binance.selection"
    ),
    "exchange.services.web.binance.market_data:Trades aggregate_trades trades": (
        "exchange.services.web.binance.history"
    ),
    "exchange.services.web.binance.market_data:book_ticker day_ticker price_ticker": (
        "exchange.services.web.binance.tickers"
    ),
    "exchange.services.web.binance.market_data:exchange_info ping server_time system_status": (
        "exchange.services.web.binance.exchange_info"
    ),
    "exchange.services.web.binance.shapes:LIFETIMES ORDER_TYPES STP_MODES TYPE_NAMES": (
        "exchange.services.web.binance.order_shapes"
    ),
    "exchange.services.web.binance.shapes:fill_fields order_fields": (
        "exchange.services.web.binance.order_shapes"
    ),
    "exchange.services.web.binance.sockets": "exchange.services.web.binance.stream_socket",
    "exchange.services.web.binance.streams:DEPTH": "exchange.services.web.binance.depth",
    "exchange.services.web.binance.trading:all_orders": "exchange.services.web.binance.history",
    "exchange.services.web.binance.user_data:EXECUTIONS FILL ORDER": (
        "exchange.services.web.binance.order_events"
    ),
    "exchange.services.web.market.order_entry:BATCH_MAX IDLE_S": (
        "exchange.services.web.market.key_session"
    ),
    "exchange.services.web.problems:invalid": "exchange.errors",
    "exchange.services.web.routes.accounts:FillFilter FillPage list_fills": (
        "exchange.services.web.routes.order_history"
    ),
    "exchange.services.web.routes.identity:install": "exchange.services.web.routes.callbacks",
    "exchange.superseded": "exchange.node.data.superseded",
    "exchange.watched_files": "exchange.config.watched_files",
    "replication.errands": "replication.background_io",
}
