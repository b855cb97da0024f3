"""pytest's entry point. It loads the plugin, unless lockstep-exchange has loaded its own."""

from __future__ import annotations

import pytest


def _has_main_plugin(config: pytest.Config) -> bool:
    plugins = config.pluginmanager.get_plugins()
    return any(getattr(one, "__name__", "") == "pytest_lockstep" for one in plugins)


def pytest_load_initial_conftests(early_config: pytest.Config) -> None:
    """All entry points have been loaded by now."""
    if not _has_main_plugin(early_config):
        early_config.pluginmanager.import_plugin(f"{__package__}.plugin")


def pytest_report_header(config: pytest.Config) -> list[str]:
    """Say so if the default edition is not that of this package."""
    if not _has_main_plugin(config) or config.getini("lockstep_edition"):
        return []
    return ["lockstep: edition 0.4, since lockstep-exchange is installed; set lockstep_edition=0.6"]
