# The broker, PostgreSQL and an example worker, for a first try: docker compose up
# The broker requires no token, so its port is published on loopback only.
name: queen

services:
  postgres:
    # The major version of the broker image's pg_dump, which `queenctl backup` runs.
    image: docker.io/library/postgres:15
    environment:
      POSTGRES_DB: queen
      POSTGRES_USER: queen
      POSTGRES_PASSWORD: &password ${POSTGRES_PASSWORD:-queen}
    volumes:
      - postgres:/var/lib/postgresql/data
    healthcheck:
      # The server that initializes a new database does not listen on TCP.
      test: [CMD, pg_isready, --host, 127.0.0.1, --username, queen]
      interval: 2s
      start_period: 1m

  broker:
    build: {context: ., dockerfile: Containerfile, target: broker}
    environment:
      # To require tokens, replace this with JWT_ENABLED: "true" and a JWT_SECRET.
      JWT_ENABLED: "false"
      PG_HOST: postgres
      PG_DATABASE: queen
      PG_USER: queen
      PG_PASSWORD: *password
    ports:
      - 127.0.0.1:6632:6632
    volumes:
      - broker:/var/lib/queen
    healthcheck:
      test: [CMD, queenctl, health]
      interval: 5s
      start_period: 5m
    stop_grace_period: 2m
    depends_on:
      postgres: {condition: service_healthy}

  worker:
    build: {context: ., dockerfile: Containerfile, target: worker}
    environment:
      QUEEN_URL: http://broker:6632
    stop_grace_period: 30s
    depends_on:
      broker: {condition: service_healthy}

volumes:
  postgres:
  broker:
