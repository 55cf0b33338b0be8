queen_shipped_plugin(script SOURCES overruns.cpp policy.cpp sandbox.cpp script_source.cpp
  source_text.cpp DEPENDS PkgConfig::lua)
