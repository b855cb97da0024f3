"""The native engine and codec as optional extensions; everything else stands in pyproject.toml.

Where they cannot be built (no C++20 compiler, no Python headers) the installation goes on without
them and the node runs the reference engine and the Python codec, which give the same bytes.
"""

from __future__ import annotations

import os
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor, wait
from pathlib import Path

from setuptools import Extension, setup
from setuptools.command.build_ext import build_ext
from setuptools.command.build_py import build_py
from setuptools.errors import CompileError, LinkError

sys.path.insert(0, str(Path(__file__).parent))

from exchange.model.built_from import sources_id

SANITIZE = os.environ.get("LOCKSTEP_SANITIZE", "") == "1"
SHARED = Path("exchange/include")
ENGINE = Path("exchange/engine/native/src")
SCAN = Path("exchange/model/native/src")
CODEC = Path("exchange/gateway/native/src")
FIX = Path("exchange/fix/native/src")
SELECT = Path("exchange/feeds/native/src")
SIM = Path("exchange/sim/native/src")
FOLD = Path("exchange/services/runtime/native/src")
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


class BuildTuned(build_ext):
    """Adds the flags that the compiler takes, and reports progress."""

    def build_extensions(self) -> None:
        """Build on all cores."""
        if self._takes(TUNED):
            for one in self.extensions:
                one.extra_compile_args = TUNED + one.extra_compile_args
        if OPTIMIZE != "-O0" and not SANITIZE and self._takes(QUICK_BUILD):
            engine = self.extensions[0]
            engine.extra_compile_args += QUICK_BUILD
            engine.extra_link_args += engine.extra_compile_args
        self.parallel = self.parallel or os.cpu_count()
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
        self._built.append(ext.name)
        self._report(f"built {ext.name}")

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


def extension(name: str, *folders: Path) -> Extension:
    """The module of the first folder; it includes headers of all."""
    identity = sources_id(str(folder.relative_to("exchange")) for folder in folders)
    return Extension(
        name,
        sources=[str(folders[0] / "module.cpp")],
        depends=[
            "setup.py",
            *sorted(str(path) for folder in folders for path in folder.rglob("*.hpp")),
        ],
        include_dirs=[str(folder) for folder in folders],
        define_macros=[("SOURCES_ID", f'"{identity}"')],
        extra_compile_args=FLAGS + (SANITIZED if SANITIZE else []),
        extra_link_args=SANITIZED[:1] if SANITIZE else [],
        language="c++",
        optional=not SANITIZE,
    )


setup(
    cmdclass={"build_ext": BuildTuned, "build_py": BuildWithProtos},
    ext_modules=[
        extension("exchange.engine.native._core", ENGINE, SHARED),
        extension("exchange.model.native._scan", SCAN, SHARED),
        extension("exchange.gateway.native._codec", CODEC, SHARED),
        extension("exchange.fix.native._tagvalue", FIX),
        extension("exchange.feeds.native._select", SELECT),
        extension("exchange.sim.native._calls", SIM, SCAN, SHARED),
        extension("exchange.services.runtime.native._fold", FOLD, SCAN, SHARED),
    ],
)
