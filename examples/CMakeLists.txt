# programs a user runs as they are; see each folder's README
add_subdirectory(package-history)
