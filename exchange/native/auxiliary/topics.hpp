// Each topic is one translation unit, and fills one module of the extension. They share a library, so
// what a topic defines belongs in a namespace of its own: the linker merges equal names silently.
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
