foreach(name IN ITEMS conditions tokens surprises sharing)
  queen_python_test(neighbours.${name} ${name}_test BROKER LABELS http)
endforeach()
