add_subdirectory(server)
add_subdirectory(routes)
add_subdirectory(broker)
add_subdirectory(conformance)
