"""Make small git repositories for tests."""

from __future__ import annotations

import os
import subprocess


def git(root, *arguments, hour=0):
    environment = {"PATH": os.environ["PATH"], "GIT_COMMITTER_DATE": f"2026-03-09T{hour:02}:00:00Z"}
    command = ["git", "-c", "user.name=Test", "-c", "user.email=test@example.com", *arguments]
    done = subprocess.run(
        command, cwd=root, env=environment, capture_output=True, text=True, check=True
    )
    return done.stdout.strip()


def commit(root, *names, hour=0):
    """Add these files and commit everything. Returns the commit."""
    for name in names:
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(name)
    git(root, "init")
    git(root, "add", "--all")
    git(root, "commit", "--allow-empty", "--message=Change", hour=hour)
    return git(root, "rev-parse", "HEAD")
