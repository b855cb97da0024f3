"""The optional extensions: engine, native loop and all other C++. The rest is pyproject.toml.

Where they cannot be built (no C++20 compiler, no Python headers) the installation goes on without
them and the node runs the reference engine and the Python codec, which give the same bytes.
The loop also needs Linux and OpenSSL 3's headers; without it, orders take the Python path.

A module is compiled only if the build cache has none for its sources, flags, compiler and ABI.
"""

from __future__ import annotations

import ctypes.util
import os
import platform
import shutil
import subprocess
import sys
import sysconfig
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

from exchange.native.build_cache import BuildCache, cache_folder, cache_key
from exchange.native.built_from import LOOP_SOURCES, sources_id

ONLY = os.environ.get("LOCKSTEP_BUILD_ONLY", "")  # `_core`, `_loop`, `_auxiliary` or `none`
CACHED_ONLY = os.environ.get("LOCKSTEP_BUILD_CACHED_ONLY") == "1"  # `make demo` compiles nothing
REQUIRED = os.environ.get("LOCKSTEP_BUILD_REQUIRED") == "1"  # `make wheel` needs every module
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
SEARCH_PATHS = ("CPATH", "CPLUS_INCLUDE_PATH", "LIBRARY_PATH", "LD_RUN_PATH")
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


def report(text: str) -> None:
    """Print progress. The Makefile shows the lines with this prefix."""
    sys.stderr.write(f"native modules: {text}\n")


class NativeModule(Extension):
    """An extension from folders below `exchange/`. Each .cpp file of the first one is compiled."""

    def __init__(self, name: str, *folders: str) -> None:
        self.folders = folders
        self.identity = sources_id(folders)
        super().__init__(
            name,
            sources=sorted(str(path) for path in Path("exchange", folders[0]).rglob("*.cpp")),
            include_dirs=[f"exchange/{folder}" for folder in folders],
            define_macros=[("SOURCES_ID", f'"{self.identity}"')],
            extra_compile_args=FLAGS + SANITIZE,
            extra_link_args=SANITIZE[:1],
            language="c++",
            optional=not (SANITIZE or REQUIRED),
        )


class BuildTuned(build_ext):
    """Adds the flags that the compiler takes, and reports progress."""

    def build_extensions(self) -> None:
        """Build on all cores."""
        if self._takes(TUNED):
            for ext in self.extensions:
                ext.extra_compile_args = TUNED + ext.extra_compile_args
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
        done, seconds = f"{len(self._built)}/{len(self.extensions)}", time.monotonic() - self._began
        report(f"[{done}, {seconds:.0f} s] {text}")

    def _takes(self, flags: list[str]) -> bool:
        with tempfile.TemporaryDirectory() as folder:
            empty = Path(folder) / "empty.cpp"
            empty.touch()
            try:
                made = self.compiler.compile([str(empty)], output_dir=folder, extra_postargs=flags)
                self.compiler.link_shared_object(made, "empty.so", folder, extra_postargs=flags)
            except CompileError, LinkError:
                return False
        return True


class BuildCached(BuildTuned):
    """Takes modules from the build cache, and adds those that it has to compile."""

    def run(self) -> None:
        """Setuptools clears `inplace` while it builds."""
        self._is_in_place = self.inplace
        super().run()

    def build_extensions(self) -> None:
        """Restore what the cache has, and compile the rest."""
        self.force = True  # the key decides what is up to date; file times miss a change of flags
        self._cache = BuildCache(cache_folder(), report)
        toolchain = self._toolchain()
        modules = self.extensions
        self._keys = {ext.name: self._key(ext, toolchain) for ext in modules}
        missing = [ext for ext in modules if not self._restore(ext)]
        # A node refuses a module of other sources, so each must be replaced or removed.
        for ext in filter(self._is_stale_in_place, missing):
            if CACHED_ONLY:
                Path(self.get_ext_filename(ext.name)).unlink()
                report(f"removed {ext.name}, which was built from other sources")
            else:
                ext.optional = False
        if missing and not CACHED_ONLY:
            names = ", ".join(ext.name.rpartition(".")[2] for ext in missing)
            report(f"compiling {names}, which can take a few minutes")
            self.extensions = missing
            super().build_extensions()
            self.extensions = modules

    def build_extension(self, ext: NativeModule) -> None:
        """Compile one, and cache it unless a source was edited meanwhile."""
        try:
            super().build_extension(ext)
        except Exception:
            if self._is_stale_in_place(ext):
                report(f"to go on without it, delete {self.get_ext_filename(ext.name)}")
            raise
        if sources_id(ext.folders) == ext.identity:
            built = Path(self.get_ext_fullpath(ext.name))
            self._cache.store(self._keys[ext.name], built.read_bytes())

    def _restore(self, ext: NativeModule) -> bool:
        target = Path(self.get_ext_fullpath(ext.name))
        target.unlink(missing_ok=True)  # an earlier build's output must not pass for this one's
        module = self._cache.load(self._keys[ext.name])
        if module is None:
            return False
        target.parent.mkdir(parents=True, exist_ok=True)
        target.write_bytes(module)
        target.chmod(0o755)
        report(f"took {ext.name} from the cache")
        return True

    def _is_stale_in_place(self, ext: NativeModule) -> bool:
        installed = Path(self.get_ext_filename(ext.name))
        if not (self._is_in_place and installed.exists()):
            return False
        return ext.identity.encode() not in installed.read_bytes()

    def _key(self, ext: NativeModule, toolchain: object) -> str:
        # The compiler's version decides which of the optional flags it takes.
        inputs = {
            "sources": ext.identity,
            "flags": [ext.extra_compile_args, ext.extra_link_args, ext.define_macros],
            "optional flags": TUNED + QUICK_BUILD if ext is ENGINE else TUNED,
            "libraries": {name: ctypes.util.find_library(name) for name in ext.libraries},
            "toolchain": toolchain,
        }
        return cache_key(ext.name, inputs)

    def _toolchain(self) -> object:
        """What every module's bytes depend on. The commands hold CXX, CXXFLAGS and the like."""
        commands = {name: getattr(self.compiler, name) for name in self.compiler.executables}
        compiler = self.compiler.compiler_cxx
        version = ""
        if shutil.which(compiler[0]):
            ask = [*compiler, "--version"]
            answer = subprocess.run(ask, capture_output=True, text=True, check=False)  # noqa: S603
            version = answer.stdout.partition("\n")[0]
        return {
            "commands": commands,
            "compiler": version,
            "host": platform.node() if "=native" in str(commands) else "",  # as in -march=native
            "options": [self.debug, self.define, self.undef, self.libraries, self.rpath],
            "search paths": [os.environ.get(name) for name in SEARCH_PATHS],
            "abi": [sysconfig.get_config_var("SOABI"), sys.hexversion, platform.libc_ver()],
        }


class BuildWithProtos(build_py):
    """Ships the API definition as exchange/api/proto, for generating clients."""

    def run(self) -> None:
        """Copy the packages, then proto/."""
        super().run()
        if not self.editable_mode:
            self.copy_tree("proto", str(Path(self.build_lib, "exchange/api/proto")))


ENGINE = NativeModule("exchange.engine.native._core", "engine/native/src", "native/include")
AUXILIARY = NativeModule("exchange.native._auxiliary", "native/auxiliary", "native/include")
LOOP = NativeModule("exchange.native._loop", *LOOP_SOURCES)
LOOP.libraries = ["ssl", "crypto"]

setup(
    cmdclass={"build_ext": BuildCached, "build_py": BuildWithProtos},
    ext_modules=[one for one in (ENGINE, AUXILIARY, LOOP) if one.name.endswith(ONLY)],
)
