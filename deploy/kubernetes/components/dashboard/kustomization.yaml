# The Grafana dashboard, in a config map that Grafana's sidecar finds by its label (as in kube-prometheus-stack). Without
# the sidecar, import strandline.json by hand. Needs the series that `monitoring` scrapes.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
configMapGenerator:
  - name: strandline-dashboard
    files:
      - strandline.json
    options:
      disableNameSuffixHash: true
      labels:
        grafana_dashboard: "1"
