# syntax=docker/dockerfile:1
# The image holds one static binary: no shell, libraries or package manager. It runs as a numeric user and writes only to
# the data volume. Build it from the repository root:
#   docker build --file deploy/image/Dockerfile --tag strandline .
# It listens beyond loopback, so a new volume needs a cluster key, or `broker --insecure` to let every client in:
#   docker run --rm --volume strand:/var/lib/strandline strandline security key --to /var/lib/strandline/cluster.pem
#   docker run --volume strand:/var/lib/strandline strandline broker --cluster-key /var/lib/strandline/cluster.pem
# `docker exec CONTAINER /strand security user add admin --admin` then creates the first user.
FROM rust:1.95-bookworm AS build
WORKDIR /source
COPY . .
RUN --mount=type=cache,target=/usr/local/cargo/registry --mount=type=cache,target=/source/target \
    deploy/image/build-static dist /out \
 && mkdir -p /out/var/lib/strandline \
 && chown 65532:65532 /out/var/lib/strandline

FROM scratch
COPY --from=build /out/strand /strand
# A new volume inherits this directory's owner, the broker's user.
COPY --from=build --chown=65532:65532 /out/var/lib/strandline /var/lib/strandline
USER 65532:65532
VOLUME /var/lib/strandline
# AMQP stays on loopback, so that an upgrade exposes no new port. To serve it, set STRAND_AMQP to 0.0.0.0:5672.
# So do RabbitMQ's management API (STRAND_MANAGEMENT, 0.0.0.0:15672) and the schema registry (STRAND_REGISTRY, 0.0.0.0:8081).
ENV STRAND_DATA=/var/lib/strandline/data \
    STRAND_GRPC=0.0.0.0:7700 \
    STRAND_PEER=0.0.0.0:7701 \
    STRAND_HTTP=0.0.0.0:7702 \
    STRAND_KAFKA=0.0.0.0:9092
EXPOSE 5672 7700 7701 7702 8081 9092 15672
STOPSIGNAL SIGTERM
# Asks through the admin socket, which needs no login. Recovering a large volume may take long. Kubernetes ignores this.
HEALTHCHECK --interval=10s --timeout=10s --start-period=1h CMD ["/strand", "security", "status"]
ENTRYPOINT ["/strand"]
CMD ["broker"]
