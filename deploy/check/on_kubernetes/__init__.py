"""The test of the manifests on a real Kubernetes; `deploy/check/on-kubernetes` runs it."""
