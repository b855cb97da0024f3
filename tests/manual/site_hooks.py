"""MkDocs hooks that bring the README and the other linked files outside docs/ into the site.

The pages keep links that work as plain Markdown. A link to nothing fails the strict build.
"""

from __future__ import annotations

import json
import posixpath
import re
from pathlib import Path

from mkdocs.structure.files import File

ROOT = Path(__file__).resolve().parents[2]
PAGES = {
    "README.md": "README.md",
    "CHANGELOG.md": "CHANGELOG.md",
    "CONTRIBUTING.md": "CONTRIBUTING.md",
    "examples/README.md": "examples/README.md",
    "examples/bots/README.md": "examples/bots/README.md",
    "examples/bot_tests/README.md": "examples/bot_tests/README.md",
}
LINK = re.compile(r"(?<=\]\()[\w./-]+(?=[#)])")
SEARCH_WEIGHTS = {
    "README.md": 2,
    "reference/cli.md": 0.3,
    "reference/grpc.md": 0.05,
    "reference/python.md": 0.1,
    "reference/rest-routes.md": 0.1,
    "internals": 0.3,
}
"""By page or folder. The generated references have so many headings that they bury the guides."""


def _source(uri):
    return next((source for source, page in PAGES.items() if page == uri), f"docs/{uri}")


def _target(uri, link):
    return posixpath.normpath(posixpath.join(posixpath.dirname(_source(uri)), link))


def on_files(files, config):
    outside = dict(PAGES)
    for uri in [*PAGES.values(), *(page.src_uri for page in files.documentation_pages())]:
        for link in LINK.findall((ROOT / _source(uri)).read_text("utf-8")):
            target = _target(uri, link)
            if not target.startswith("docs/") and (ROOT / target).is_file():
                outside.setdefault(target, target)
    for source, uri in outside.items():
        files.append(File.generated(config, uri, abs_src_path=str(ROOT / source)))


def on_page_markdown(markdown, page, **_):
    for prefix, weight in SEARCH_WEIGHTS.items():
        if page.file.src_uri.startswith(prefix):
            page.meta["search"] = {"boost": weight}

    def within_site(link):
        target = _target(page.file.src_uri, link[0])
        uri = PAGES.get(target, target.removeprefix("docs/"))
        return posixpath.relpath(uri, posixpath.dirname(page.file.src_uri) or ".")

    return LINK.sub(within_site, markdown)


def on_post_build(config):
    """Make the search work without a server: a browser starts no worker from a local file."""
    site = Path(config.site_dir)
    [worker] = site.glob("assets/javascripts/workers/search.*.min.js")
    url = f"URL.createObjectURL(new Blob([{json.dumps(worker.read_text('utf-8'))}]))"
    script = f"Worker = class extends Worker {{ constructor() {{ super({url}); }} }};"
    (site / config.extra["polyfills"][0]).write_text(f'if (location.protocol === "file:") {script}')
