"""`make mutants`: measure the tests by planting small faults, and list those that no test finds.

1. Faults are drawn with a seed, in equal numbers from each area (`faults.py`).
2. All of them are planted in one copy of the checkout, each behind a switch (`planting.py`). So
   the C++ compiles once.
3. CI's tests run once with every switch off. Each switch notes which tests reach it, also from
   child processes and from C++.
4. Each fault is switched on in turn, and those tests run until one fails (`judging.py`). It
   counts if it fails again alone, and passes without the fault. A hang or a crash is a failure.

A survivor is a gap in the tests, or a fault that changes no behaviour. Only reading tells which.
`known.toml` has faults that the tests once missed; `--known` checks that they are still found.

The mutation libraries for Python do not remove a call, such as a flush, and do not reach C++.
"""
