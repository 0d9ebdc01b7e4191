# From the root of the repository: docker build -f deploy/Dockerfile -t kafka-gateway .
FROM --platform=$BUILDPLATFORM golang:1.26 AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
ARG TARGETARCH VERSION
RUN CGO_ENABLED=0 GOARCH=$TARGETARCH go build -trimpath \
        -ldflags "-s -w -X github.com/iggykafka/gateway/app.version=$VERSION" \
        -o /out/kafka-gateway ./app/kafka-gateway \
    && mkdir -p /out/lib /out/etc && mkdir -m 0770 /out/lib/kafka-gateway \
    && install -m 0644 deploy/container.yaml /out/etc/config.yaml

FROM scratch
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
COPY --from=build /out/kafka-gateway /usr/bin/kafka-gateway
# Group 0 can write too, because platforms such as OpenShift choose another user ID in that group.
COPY --from=build --chown=65532:0 /out/lib /var/lib
COPY --from=build /out/etc /etc/kafka-gateway
ENV KAFKA_GATEWAY_CONFIG=/etc/kafka-gateway/config.yaml
USER 65532:65532
VOLUME /var/lib/kafka-gateway
EXPOSE 9092 9644
# Recovery after a crash can take long. The first success ends the start period.
HEALTHCHECK --interval=5s --timeout=10s --start-period=1h CMD ["/usr/bin/kafka-gateway", "ready", "--standby"]
ENTRYPOINT ["/usr/bin/kafka-gateway"]
