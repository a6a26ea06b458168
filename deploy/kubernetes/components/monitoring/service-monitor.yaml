# Scrapes every broker, ready or not. Per-partition series are at /metrics/partitions, which is not scraped because it is
# large with thousands of partitions. To scrape it, add an endpoint with that path and a longer interval.
# Prometheus ignores this resource until you have created the Secret strandline-metrics; see the README.
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: strandline
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: strandline
      strandline.io/service: brokers
  endpoints:
    - port: http
      path: /metrics
      interval: 15s
      scrapeTimeout: 10s
      scheme: https
      tlsConfig:
        # Prometheus connects to pod addresses, which the certificates do not name.
        serverName: strandline-brokers
        ca:
          secret: {name: strandline-metrics, key: ca.pem}
      authorization:
        type: Bearer
        credentials: {name: strandline-metrics, key: token}
