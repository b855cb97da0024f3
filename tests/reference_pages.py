"""Generate the reference pages and the alert rules from the code (`make docs`)."""

from __future__ import annotations

import ast
import inspect
import json
import re
import typing
from itertools import pairwise

import click
import msgspec

from cli import exchange, exctl
from exchange.alarms.prometheus_rules import rules_yaml
from exchange.config import NodeConfig
from exchange.model.store import namespaces
from exchange.model.venue.editions import DEFAULTS, EDITIONS
from exchange.model.versions.rules_version import RULES_VERSIONS
from exchange.services.runtime.definition import load_service, service_names
from exchange.services.runtime.settings import Settings
from tests.manual.alarm_pages import alarms_page, monitoring_page
from tests.manual.api_pages import grpc_page, python_page, rest_page
from tests.promises import promises_page
from tests.tidy_source import ROOT

PROGRAMS = {"exchange": exchange.main, "exctl": exctl.main}
EDITION_LINK = "[edition](compatibility.md#editions)"
CLI_INTRODUCTION = """\
# CLI reference

Generated from `--help` by `make docs`.

## Scripting exctl

- Data goes to stdout, messages to stderr. `-o json` and `-o jsonl` are stable; tables may change.
- JSON is proto-JSON with the API's field names and units, 64-bit integers as strings, and zero
  fields present. A list is an object with one array, such as `orders`; `jsonl` prints one item per
  line. Results that are not API messages, such as those of `pki` and `journal prune`, have plain
  numbers.
- `--cl-ord-id` and `--request-id` make a retry safe. A rejected order exits with 1.
- Destructive commands show their impact and ask. Without a terminal they need `--yes`, or exit
  with 6.
- A token comes from `EXCTL_TOKEN`, `--token-file` or the context, never from an argument.
- Times are `2026-03-09T09:30:00-04:00`, `"2026-03-09 09:30 America/New_York"`, `+10m` or
  nanoseconds. Durations are `90s` or `1h30m`."""


def commands(command, name, parent=None):
    """Yield the context of a command and of every command below it."""
    context = click.Context(command, parent, name)
    yield context
    if isinstance(command, click.Group):
        for inner in command.list_commands(context):
            yield from commands(command.get_command(context, inner), inner, context)


def cli_page():
    lines = [CLI_INTRODUCTION]
    for program, group in PROGRAMS.items():
        shared = {(tuple(param.opts), param.help) for param in group.params}
        for context in commands(group, program):
            command, parent = context.command, context.parent
            if command.hidden:
                continue
            text = click.HelpFormatter(width=110)
            command.format_usage(context, text)
            command.format_help_text(context, text)
            options = [
                record
                for param in command.params
                if (record := param.get_help_record(context))
                and not (parent and (tuple(param.opts), param.help) in shared)
            ]
            if options:
                with text.section("Options"):
                    text.write_dl(options)
            level = "###" if parent and parent.parent else "##"
            lines += ["", f"{level} {context.command_path}", "", "```", text.getvalue() + "```"]
    return "\n".join(lines) + "\n"


def _section(title, path, struct):
    lines = ["", f"## {title}", "", "```", inspect.getdoc(struct), "```"]
    if struct.__struct_fields__:
        lines += ["", "| Key | Default |", "|---|---|"]
    nested = []
    for field in msgspec.structs.fields(struct):
        declared = field.type
        if typing.get_origin(declared) is typing.Annotated:
            declared = typing.get_args(declared)[0]
        kinds = (declared, *typing.get_args(declared))
        has_factory = field.default_factory is not msgspec.NODEFAULT
        default = field.default_factory() if has_factory else field.default
        name = f"{path}.{field.encode_name}".lstrip(".")
        if inner := next((kind for kind in kinds if hasattr(kind, "__struct_fields__")), None):
            name += ".NAME" * (typing.get_origin(declared) is dict)
            many = typing.get_origin(declared) in {tuple, list}
            nested += _section(f"`[[{name}]]`" if many else f"`[{name}]`", name, inner)
        elif name in DEFAULTS:
            value = json.dumps(DEFAULTS[name].values[-1])
            lines.append(f"| `{field.encode_name}` | `{value}`, by {EDITION_LINK} |")
        elif default in (None, msgspec.NODEFAULT):
            lines.append(f"| `{field.encode_name}` | {'required' if field.required else 'unset'} |")
        else:
            value = json.dumps(msgspec.to_builtins(default))
            lines.append(f"| `{field.encode_name}` | `{value}` |")
    return lines + nested


def compatibility_page():
    """The page as it is written, with the tables of editions and rules between their comments."""
    head = ["Setting", *EDITIONS, f"Under {EDITIONS[-1]}", "Safeguard"]
    rows = [
        [
            f"`{key}`",
            *(f"`{json.dumps(x)}`" for x in row.values),
            row.effect,
            "yes" * row.is_safeguard,
        ]
        for key, row in DEFAULTS.items()
    ]
    versions = [
        [str(row.number), row.release, str(row.snapshot_format), row.changes]
        for row in reversed(RULES_VERSIONS.values())
    ]
    parts = re.split(r"(<!--.*-->)", (ROOT / "docs/reference/compatibility.md").read_text("utf-8"))
    parts[2] = _generated_table(head, rows)
    parts[6] = _generated_table(["Version", "Release", "Snapshot format", "Changes"], versions)
    return "".join(parts)


def _generated_table(head, rows):
    lines = [f"| {' | '.join(cells)} |" for cells in (head, ["---"] * len(head), *rows)]
    return "\n".join(["", "", *lines, "", ""])


def configuration_page():
    lines = [
        "# Configuration reference",
        "",
        "Generated from the code by `make docs`. Files are TOML. Unknown keys are refused, and",
        "relative paths start at the file's folder.",
        *_section("node.toml", "", NodeConfig),
        *_section("services.toml", "", Settings),
    ]
    for name in service_names():
        lines += _section(f"`[{name}]`", name, load_service(name).config)
    return "\n".join(lines) + "\n"


def _namespace_notes():
    """The docstring below each row of the registry, by namespace."""
    body = ast.parse(inspect.getsource(namespaces)).body
    return {
        getattr(namespaces, row.targets[0].id): " ".join(note.value.value.split())
        for row, note in pairwise(body)
        if isinstance(row, ast.Assign) and isinstance(note, ast.Expr)
    }


def records_page():
    notes = _namespace_notes()
    on_a_full_disk = {
        namespaces.DISK_FULL_PUT: "write",
        namespaces.DISK_FULL_STOP: "write that serves a stop",
        namespaces.DISK_FULL_DELETE: "delete",
    }
    head = "Namespace,Owner,Version,Mirrored,Passes a full disk,Backup cut,If unreadable,Notes"
    rows = [
        [
            f"`{name}`",
            row.owner,
            str(row.version),
            "yes" * (namespaces.MIRRORED in row.traits),
            ", ".join(text for trait, text in on_a_full_disk.items() if trait in row.traits),
            "yes" * (namespaces.IN_CUT in row.traits),
            row.if_unreadable.value,
            notes.get(name, ""),
        ]
        for name, row in sorted(namespaces.REGISTRY.items())
    ]
    lines = [
        "# Replicated records",
        "",
        "Generated from `exchange/model/store/namespaces.py` by `make docs`. `exctl record` reads",
        "and writes records. Other namespaces are free for your own use: they stay on the home",
        "shard, and do not pass a full disk.",
        "",
        "See [the mirror](../reference/shards.md#the-mirror),",
        "[a full disk](../reference/cluster.md#a-full-disk), [backups](../reference/backup.md) and",
        "[records that cannot be read](../internals/formats.md#records-that-cannot-be-read).",
        "",
        *(f"| {' | '.join(cells)} |" for cells in (head.split(","), ["---"] * 8, *rows)),
    ]
    return "\n".join(lines) + "\n"


PAGES = {
    "../deploy/monitoring/alerts.yaml": rules_yaml,
    "internals/promises.md": promises_page,
    "reference/monitoring.md": monitoring_page,
    "reference/alarms.md": alarms_page,
    "reference/cli.md": cli_page,
    "reference/compatibility.md": compatibility_page,
    "reference/configuration.md": configuration_page,
    "reference/records.md": records_page,
    "reference/python.md": python_page,
    "reference/grpc.md": grpc_page,
    "reference/rest-routes.md": rest_page,
}

if __name__ == "__main__":
    for page, generate in PAGES.items():
        (ROOT / "docs" / page).write_text(generate(), encoding="utf-8")
