# From the root of the repository: docker build -f deploy/Dockerfile -t kafka-gateway .
# Only BuildKit sets BUILDPLATFORM.
FROM --platform=${BUILDPLATFORM:-linux} golang:1.27 AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
ARG TARGETARCH VERSION
RUN CGO_ENABLED=0 GOARCH=$TARGETARCH go build -trimpath -tags grpcnotrace \
        -ldflags "-s -w -X github.com/iggykafka/gateway/app.version=$VERSION" \
        -o /out/kafka-gateway ./app/kafka-gateway \
    && mkdir -p /out/lib /out/etc && mkdir -m 1777 /out/lib/kafka-gateway /out/lib/kafka-gateway/data \
    && install -m 0644 deploy/container.yaml /out/etc/config.yaml \
    && install -D -m 0644 LICENSE /out/doc/LICENSE \
    && GOARCH=$TARGETARCH scripts/third-party-licenses.sh >/out/doc/THIRD-PARTY-LICENSES

FROM scratch
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
COPY --from=build /out/kafka-gateway /usr/bin/kafka-gateway
COPY --from=build /out/doc /usr/share/doc/kafka-gateway
# Any user can create a store, also on a tmpfs or a volume, which take these modes. The store's own directories are private.
COPY --from=build --chown=65532:0 /out/lib /var/lib
COPY --from=build /out/etc /etc/kafka-gateway
ENV KAFKA_GATEWAY_CONFIG=/etc/kafka-gateway/config.yaml KAFKA_GATEWAY_IMAGE_VOLUME=/var/lib/kafka-gateway
USER 65532:65532
VOLUME /var/lib/kafka-gateway
EXPOSE 9092 9644
# Recovery after a crash can take long. The first success ends the start period.
HEALTHCHECK --interval=5s --timeout=10s --start-period=1h CMD ["/usr/bin/kafka-gateway", "ready", "--standby"]
ENTRYPOINT ["/usr/bin/kafka-gateway"]
