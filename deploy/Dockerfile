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
    && mkdir -p /out/lib/kafka-gateway

FROM scratch
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
COPY --from=build /out/kafka-gateway /usr/bin/kafka-gateway
COPY --from=build --chown=65532:65532 /out/lib /var/lib
COPY deploy/container.yaml /etc/kafka-gateway/config.yaml
ENV KAFKA_GATEWAY_CONFIG=/etc/kafka-gateway/config.yaml
USER 65532:65532
VOLUME /var/lib/kafka-gateway
EXPOSE 9092 9644
ENTRYPOINT ["/usr/bin/kafka-gateway"]
