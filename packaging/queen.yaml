# Configuration of queen.service. `queenctl config default` lists every option.
# Check your changes with `queenctl config check /etc/queen/queen.yaml`.

# On any other address, the broker starts only if you also set auth.enabled.
listen: 127.0.0.1:6632

# The service can write only here. For another directory, add ReadWritePaths= to the unit.
data: /var/lib/queen

database:
  # A private PostgreSQL server in the data directory, or postgresql://USER@HOST/DATABASE.
  url: embedded
