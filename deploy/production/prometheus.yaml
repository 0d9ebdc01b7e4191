# List your gateways. Without a replica, remove the second job.
global:
  scrape_interval: 15s
  evaluation_interval: 15s
rule_files: [../prometheus/alerts.yaml]
scrape_configs:
  - job_name: kafka-gateway
    scheme: https
    tls_config: {ca_file: /etc/prometheus/kafka-ca.crt}
    static_configs:
      - targets: ["kafka-1.example.com:9644", "kafka-2.example.com:9644"]
  - job_name: kafka-gateway-replica
    static_configs:
      - targets: ["kafka-2.example.com:9095"]
