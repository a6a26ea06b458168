# Scraping and alerts for the Prometheus operator, whose CRDs must be installed. Prometheus loads only resources that
# match its selectors. By default, kube-prometheus-stack selects by the name of its Helm release: add `labels: [{pairs:
# {release: NAME}}]` to the overlay's kustomization.yaml.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - service-monitor.yaml
  - alert-rules.yaml
