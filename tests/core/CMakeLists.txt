# One folder of tests per folder of core; each has its own CMakeLists.txt.
foreach(folder base model settings auth metrics broker spool store pluginhost http app)
  if(EXISTS "${CMAKE_CURRENT_SOURCE_DIR}/${folder}/CMakeLists.txt")
    add_subdirectory(${folder})
  endif()
endforeach()
add_subdirectory(sqs)
