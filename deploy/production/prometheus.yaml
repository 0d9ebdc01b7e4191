# For a primary and its replica. See docs/production.md.
# With a replicated volume, list only kafka.example.com, because the spare machine runs no gateway.
# On Iggy, list all gateways, and remove the service labels.
global:
  scrape_interval: 15s
  evaluation_interval: 15s
rule_files: [../prometheus/alerts.yaml] # also right for /etc/prometheus
# Alerts notify nobody without an Alertmanager (Debian: prometheus-alertmanager) that has a receiver.
# alerting: {alertmanagers: [{static_configs: [{targets: ["localhost:9093"]}]}]}
# Its default port is also the gateway's, so run it on another machine.
scrape_configs:
  - job_name: kafka-gateway
    scheme: https
    tls_config: {ca_file: /etc/prometheus/kafka-ca.crt}
    static_configs:
      # Gateways with the same service label count as one deployment, so a ready replica would
      # hide a primary that does not serve. Standbys and active gateways on Iggy must share it.
      - targets: ["kafka-1.example.com:9644"]
        labels: {service: kafka-1}
      - targets: ["kafka-2.example.com:9644"]
        labels: {service: kafka-2}
