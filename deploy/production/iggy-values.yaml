# Helm values for gateways on Iggy. Use them with secure-values.yaml. See docs/tasks/kubernetes.md.
iggy:
  address: iggy.example.com:8090
  tokenSecret: iggy
scaleOut:
  stableNames: true # with scaleOut.enabled, the certificate must name each pod's Service
config:
  sasl:
    plain:
      passwords: scram # the gateway's users, not Iggy's
  iggy:
    tls:
      enabled: true
      ca_file: /run/secrets/kafka-tls/ca.crt
    durability: fsync # survive a power failure
