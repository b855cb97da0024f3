# Scrapes the Helm release "lockstep" from its namespace; see docs/reference/monitoring.md.
global: {scrape_interval: 5s, evaluation_interval: 5s}
rule_files: [alerts.yaml]
scrape_configs:
  - job_name: lockstep
    scheme: https
    tls_config: {ca_file: pki/ca.pem, cert_file: pki/prometheus.pem, key_file: pki/prometheus.key}
    static_configs:
      - targets:
          - lockstep-n1:9100
          - lockstep-n2:9100
          - lockstep-n3:9100 # lockstep-arbiter:9100 in a venue with an arbiter
          - lockstep-dr:9100
          - lockstep-fix:9100
          - lockstep-backoffice:9100
          - lockstep-clearing:9100
          - lockstep-orders:9100
          - lockstep-audit:9100
          - lockstep-compliance:9100
          - lockstep-algos:9100
          # Add lockstep-consolidator, lockstep-kafka and lockstep-mirror if they run.
          # These reach one copy each. To scrape all, use pod discovery with tls_config.server_name.
          - lockstep-web:9100
          - lockstep-marketdata:9100
