# Helm values for TLS, passwords and ACLs. Together with volume-values.yaml or iggy-values.yaml, they pass
# "doctor --production". See docs/tasks/kubernetes.md, which creates the Secrets.
secrets: [kafka-tls, kafka-users]
config:
  listen: 0.0.0.0:9093
  protocol: SASL_SSL
  tls:
    certificate: /run/secrets/kafka-tls/tls.crt
    key: /run/secrets/kafka-tls/tls.key
  sasl:
    users_file: /run/secrets/kafka-users/users
    max_reauth: 1h # an old password loses access within an hour
  authorization:
    authorizer: acls
    super_users: ["User:admin"]
  admin:
    certificate: /run/secrets/kafka-tls/tls.crt
    key: /run/secrets/kafka-tls/tls.key
    basic_auth: true
  topics:
    auto_create: false
