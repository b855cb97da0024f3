"""The optional extensions: engine, native loop and all other C++. The rest is pyproject.toml.

Where they cannot be built (no C++20 compiler, no Python headers) the installation goes on without
them and the node runs the reference engine and the Python codec, which give the same bytes.
The loop also needs Linux and OpenSSL 3's headers; without it, orders take the Python path.
"""

from __future__ import annotations

import os
import sys
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor, wait
from functools import partial
from pathlib import Path
from typing import Any

from setuptools import Extension, setup
from setuptools.command.build_ext import build_ext
from setuptools.command.build_py import build_py
from setuptools.errors import CompileError, LinkError

sys.path.insert(0, str(Path(__file__).parent))

from exchange.native.built_from import LOOP_SOURCES, sources_id

ONLY = os.environ.get("LOCKSTEP_BUILD_ONLY", "")  # `_core`, `_loop` or `_auxiliary`
OPTIMIZE = "-O" + os.environ.get("LOCKSTEP_OPTIMIZE", "3")
FLAGS = ["-std=c++20", OPTIMIZE, "-g0", "-fvisibility=hidden", "-Wno-all"]  # see `make warnings`
BY_MOVES = "unrolled_loop:1024:noalign,libcall:-1:noalign"
TUNED = ["-mtune=znver3", f"-mmemset-strategy={BY_MOVES}", f"-mmemcpy-strategy={BY_MOVES}"]
"""For gcc on x86-64, every processor of which still runs it: small objects are cleared and copied
by vector moves, not by string instructions. With -O3 a sixth quicker; left out elsewhere."""
QUICK_BUILD = [
    f"-flto={os.cpu_count() or 1}",  # generates the code of its one translation unit on all cores
    "--param=lto-partitions=16",
    "--param=ggc-min-heapsize=1000000",  # kB; the compiler collects garbage less often
    "-fvect-cost-model=very-cheap",  # from here on: passes of -O3 that only make the engine larger
    "-fno-unswitch-loops",
    "-fno-split-loops",
    "-fno-split-paths",
    "-fno-version-loops-for-strides",
    "-fno-tree-partial-pre",
]
"""For the engine under gcc. After a change, run `python -m tests.bench.instruction_count`."""
PROGRESS_S = 15
SANITIZED = [
    "-fsanitize=address,undefined",
    "-fno-sanitize=vptr",  # it looks at objects through a pipe, which a test of full tables forbids
    "-fno-sanitize-recover=undefined",
    "-fno-omit-frame-pointer",
    "-fno-wrapv",  # CPython's own flags have the opposite: a signed overflow would go unseen
    "-D_GLIBCXX_ASSERTIONS",
    "-O0",  # builds several times faster; the tests spend their time in Python
    "-Dalways_inline=unused",  # faster again: each check is compiled once, not in every caller
    "--param=asan-instrumentation-with-call-threshold=0",  # and as a call
    "-g1",
]
"""Added for `make sanitize`, which sets LOCKSTEP_SANITIZE."""
THREADS = ["-fsanitize=thread", "-O1", "-g1"]
SANITIZE = {"1": SANITIZED, "thread": THREADS}.get(os.environ.get("LOCKSTEP_SANITIZE", ""), [])


class BuildTuned(build_ext):
    """Adds the flags that the compiler takes, and reports progress."""

    def build_extensions(self) -> None:
        """Build on all cores."""
        if self._takes(TUNED):
            for one in self.extensions:
                one.extra_compile_args = TUNED + one.extra_compile_args
        has_engine = ENGINE in self.extensions
        if has_engine and OPTIMIZE != "-O0" and not SANITIZE and self._takes(QUICK_BUILD):
            ENGINE.extra_compile_args += QUICK_BUILD
            ENGINE.extra_link_args += ENGINE.extra_compile_args
        self.parallel = self.parallel or os.cpu_count() or 1
        # The engine takes longest, so it keeps one core until it is built.
        self._free_cores = threading.Semaphore(self.parallel - has_engine)
        self.compiler.compile = partial(self._compile_units, self.compiler.compile)
        self._began, self._built = time.monotonic(), []
        with ThreadPoolExecutor(1) as pool:
            build = pool.submit(super().build_extensions)
            while wait([build], PROGRESS_S).not_done:
                self._report("compiling")
            build.result()

    def build_extension(self, ext: Extension) -> None:
        """Build one, and report the result."""
        try:
            super().build_extension(ext)
        except Exception:
            self._report(f"could not build {ext.name}")
            raise
        finally:
            if ext is ENGINE:
                self._free_cores.release()
        self._built.append(ext.name)
        self._report(f"built {ext.name}")

    def _compile_units(self, compile_all: Any, sources: list[str], **options: Any) -> list[str]:
        """Setuptools would compile the units of one extension one after another."""

        def compile_one(source: str) -> list[str]:
            with self._free_cores:
                return compile_all([source], **options)

        if sources == ENGINE.sources:
            return compile_all(sources, **options)
        with ThreadPoolExecutor(self.parallel) as pool:
            return [made for objects in pool.map(compile_one, sources) for made in objects]

    def _report(self, text: str) -> None:
        """The Makefile shows the lines with this prefix."""
        done, seconds = f"{len(self._built)}/{len(self.extensions)}", time.monotonic() - self._began
        sys.stderr.write(f"native modules: [{done}, {seconds:.0f} s] {text}\n")

    def _takes(self, flags: list[str]) -> bool:
        with tempfile.TemporaryDirectory() as folder:
            empty = Path(folder) / "empty.cpp"
            empty.touch()
            try:
                made = self.compiler.compile([str(empty)], output_dir=folder, extra_postargs=flags)
                self.compiler.link_shared_object(made, "empty.so", folder, extra_postargs=flags)
            except (CompileError, LinkError):
                return False
        return True


class BuildWithProtos(build_py):
    """Ships the API definition as exchange/api/proto, for generating clients."""

    def run(self) -> None:
        """Copy the packages, then proto/."""
        super().run()
        if not self.editable_mode:
            self.copy_tree("proto", str(Path(self.build_lib, "exchange/api/proto")))


def extension(name: str, *sources: str) -> Extension:
    """The module of folders below `exchange/`. Each .cpp file of the first one is compiled."""
    identity = sources_id(sources)
    folders = [Path("exchange", one) for one in sources]
    return Extension(
        name,
        sources=sorted(str(path) for path in folders[0].rglob("*.cpp")),
        depends=[
            "setup.py",
            *sorted(str(path) for folder in folders for path in folder.rglob("*.hpp")),
        ],
        include_dirs=[str(folder) for folder in folders],
        define_macros=[("SOURCES_ID", f'"{identity}"')],
        extra_compile_args=FLAGS + SANITIZE,
        extra_link_args=SANITIZE[:1],
        language="c++",
        optional=not SANITIZE,
    )


ENGINE = extension("exchange.engine.native._core", "engine/native/src", "include")
AUXILIARY = extension("exchange.native._auxiliary", "native/src", "include")
LOOP = extension("exchange.native._loop", *LOOP_SOURCES)
LOOP.libraries = ["ssl", "crypto"]

setup(
    cmdclass={"build_ext": BuildTuned, "build_py": BuildWithProtos},
    ext_modules=[one for one in (ENGINE, AUXILIARY, LOOP) if one.name.endswith(ONLY)],
)
