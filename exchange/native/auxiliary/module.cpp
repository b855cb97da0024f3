// The CPython module `_auxiliary`: all native code but the engine, as one module per topic.
#include "topics.hpp"

#ifndef SOURCES_ID
#define SOURCES_ID ""
#endif

PyMODINIT_FUNC PyInit__auxiliary() {
  using namespace lockstep;
  using Topic = std::pair<const char*, void (*)(PyObject*)>;
  static PyModuleDef definition = {PyModuleDef_HEAD_INIT, "_auxiliary", nullptr, -1, {}, {}, {}, {}, {}};
  return py::guarded([] {
    py::Ref module(PyModule_Create(&definition));
    py::check(PyModule_AddStringConstant(module, "SOURCES_ID", SOURCES_ID));
    for (auto [name, bind] : {Topic{"codec", bind_codec},
                              {"feeds", bind_feeds},
                              {"fix", bind_fix},
                              {"fold", bind_fold},
                              {"replay", bind_replay},
                              {"scan", bind_scan},
                              {"sim", bind_sim}}) {
      py::Ref topic(PyModule_NewObject(py::Ref(PyUnicode_FromFormat("exchange.native.%s", name))));
      bind(topic);
      py::check(PyModule_AddObjectRef(module, name, topic));
    }
    return module.release();
  });
}
