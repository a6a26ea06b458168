# Three brokers on three nodes, spread over zones, with monitoring and network policies. Needs the Prometheus operator (or
# leave `monitoring` out); `dashboard` is for Grafana. Copy this directory and set your own image, storage class and
# sizes.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: strandline
resources:
  - namespace.yaml
  - ../../base
components:
  # Leave this out until an upgraded cluster is closed and all its clients use TLS.
  - ../../components/require-tls
  - ../../components/network-policy
  - ../../components/monitoring
  - ../../components/dashboard
images:
  - name: strandline
    newName: registry.example.com/strandline
    newTag: 0.3.0
patches:
  - path: stateful-set.yaml
