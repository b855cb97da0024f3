"""Node and cluster configuration."""

from __future__ import annotations

from exchange.config.node_config import (
    AuthConfig,
    ChaosConfig,
    LimitsConfig,
    NodeConfig,
    RetentionConfig,
    SnapshotConfig,
    TlsConfig,
    check_config,
    load_config,
)

__all__ = [
    "AuthConfig",
    "ChaosConfig",
    "LimitsConfig",
    "NodeConfig",
    "RetentionConfig",
    "SnapshotConfig",
    "TlsConfig",
    "check_config",
    "load_config",
]
