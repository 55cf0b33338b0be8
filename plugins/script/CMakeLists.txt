queen_shipped_plugin(script SOURCES overruns.cpp policy.cpp sandbox.cpp script_source.cpp
  DEPENDS PkgConfig::lua)
