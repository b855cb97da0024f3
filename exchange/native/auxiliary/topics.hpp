// The entry points of the auxiliary extension's topics. Each topic is one translation unit, and fills one module. They
// share a library, so each needs a namespace of its own: the linker silently merges equal names.
#pragma once

#include "python/binding.hpp"

namespace lockstep {

void bind_codec(PyObject* module);
void bind_feeds(PyObject* module);
void bind_fix(PyObject* module);
void bind_fold(PyObject* module);
void bind_replay(PyObject* module);
void bind_scan(PyObject* module);
void bind_sim(PyObject* module);

}  // namespace lockstep
