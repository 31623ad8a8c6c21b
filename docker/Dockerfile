# The node alone, as a static binary. Built from the root of the repository, by
# either builder of Docker, or by Podman:
#
#   docker build -f docker/Dockerfile -t sluice .
FROM golang:1.26 AS build
WORKDIR /src
ENV CGO_ENABLED=0
COPY go.mod go.sum ./
RUN go mod download
# What takes longest to compile changes seldom: this layer keeps it.
RUN go build -trimpath modernc.org/sqlite github.com/microsoft/go-mssqldb github.com/redis/go-redis/v9 github.com/hashicorp/memberlist
# One by one: the older builder sees the whole repository, with files that hold
# your passwords.
COPY configs/*.go configs/doc_reference.md configs/
COPY configs/example configs/example
COPY configs/certfile configs/certfile
COPY actors actors
COPY admin admin
COPY analysis analysis
COPY auth auth
COPY backend backend
COPY cluster cluster
COPY cmd cmd
COPY gossip gossip
COPY internal internal
COPY limits limits
COPY observation observation
COPY routing routing
COPY sandbox sandbox
COPY tds tds
ARG VERSION=
RUN go build -trimpath -ldflags "-s -w -X main.version=${VERSION}" -o /out/sluice ./cmd/node
RUN mkdir -p /out/state

# Certificates of public authorities and the user nonroot (65532); no shell.
FROM gcr.io/distroless/static-debian13:nonroot
COPY --from=build /out/sluice /usr/bin/sluice
# A volume that is mounted here takes over its owner.
COPY --from=build --chown=65532:65532 /out/state /var/lib/sluice
ENV SLUICE_LIMITS_STATE_DIR=/var/lib/sluice
USER 65532:65532
EXPOSE 1433 7946/tcp 7946/udp 7947 8080 9090
HEALTHCHECK --interval=10s --timeout=5s --start-period=10s --retries=3 CMD ["/usr/bin/sluice", "health"]
ENTRYPOINT ["/usr/bin/sluice"]
CMD ["serve", "--config", "/etc/sluice/proxy.yaml", "--buckets", "/etc/sluice/buckets.yaml"]
