# The broker with queenctl and an embedded PostgreSQL, built from source:
#   docker build -t queen-broker -f Containerfile .
# It does not start until JWT_ENABLED says whether it requires tokens. To try it without them:
#   docker run -e JWT_ENABLED=false -p 127.0.0.1:6632:6632 queen-broker
# The target "worker" is the example worker of compose.yaml.
ARG BASE=docker.io/library/debian:12-slim
ARG MICROMAMBA=docker.io/mambaorg/micromamba:2

FROM ${MICROMAMBA} AS micromamba

# The compiler has a stage of its own, so that a change to the source does not install it again.
FROM ${BASE} AS toolchain
COPY --from=micromamba /bin/micromamba /usr/local/bin/
COPY tools/lib.sh tools/install-toolchain /src/tools/
RUN /src/tools/install-toolchain
RUN bash -c 'source /src/tools/lib.sh && ensure_packages "${QUEEN_BUILD_PACKAGES[@]}" dpkg-dev file'

FROM toolchain AS build
COPY . /src
RUN /src/tools/package

FROM scratch AS packages
COPY --from=build /src/build/release/packages/*.deb /

FROM ${BASE} AS worker
RUN apt-get update \
    && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends python3-aiohttp \
    && rm -rf /var/lib/apt/lists/*
COPY clients/python/src/queen_broker /usr/lib/python3/dist-packages/queen_broker
COPY examples/workers/*.py /app/
# COPY keeps the modes of the checkout, which may be private.
RUN chmod -R a+rX /app /usr/lib/python3/dist-packages/queen_broker
WORKDIR /app
ENV PYTHONUNBUFFERED=1
USER 10001:10001
CMD ["python3", "-m", "queen_broker", "worker", "tasks:app"]

FROM ${BASE} AS broker
# libnss-wrapper lets initdb run under a uid that /etc/passwd does not list. That uid must also be
# able to read the configuration and to write to the volume.
RUN --mount=type=bind,from=packages,target=/packages \
    mkdir -p /etc/postgresql-common/createcluster.d \
    && echo 'create_main_cluster = false' >/etc/postgresql-common/createcluster.d/queen.conf \
    && apt-get update \
    && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends \
        /packages/queen-broker_*.deb ca-certificates libnss-wrapper \
    && rm -rf /var/lib/apt/lists/* /etc/ssl/private/ssl-cert-snakeoil.key \
    && printf '%s\n' 'listen: 0.0.0.0:6632' 'data: /var/lib/queen' >/etc/queen/queen.yaml \
    && chmod 755 /etc/queen \
    && chown root:root /var/lib/queen \
    && chmod 1777 /var/lib/queen

# A number, so that Kubernetes can verify runAsNonRoot. Any other uid works too.
USER 10001:10001
VOLUME /var/lib/queen
EXPOSE 6632
ENTRYPOINT ["queend"]
CMD ["--config", "/etc/queen/queen.yaml"]
