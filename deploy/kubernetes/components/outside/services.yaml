# One service per broker, ready or not, because a Kafka client must reach each partition's leader directly. Add a service
# for each new broker before it starts.
apiVersion: v1
kind: Service
metadata:
  name: strandline-outside-0
  labels:
    app.kubernetes.io/name: strandline
spec:
  type: NodePort
  selector:
    app.kubernetes.io/name: strandline
    apps.kubernetes.io/pod-index: "0"
  publishNotReadyAddresses: true
  ports:
    - name: outside
      port: 9094
      targetPort: outside
      nodePort: 30090
---
apiVersion: v1
kind: Service
metadata:
  name: strandline-outside-1
  labels:
    app.kubernetes.io/name: strandline
spec:
  type: NodePort
  selector:
    app.kubernetes.io/name: strandline
    apps.kubernetes.io/pod-index: "1"
  publishNotReadyAddresses: true
  ports:
    - name: outside
      port: 9094
      targetPort: outside
      nodePort: 30091
---
apiVersion: v1
kind: Service
metadata:
  name: strandline-outside-2
  labels:
    app.kubernetes.io/name: strandline
spec:
  type: NodePort
  selector:
    app.kubernetes.io/name: strandline
    apps.kubernetes.io/pod-index: "2"
  publishNotReadyAddresses: true
  ports:
    - name: outside
      port: 9094
      targetPort: outside
      nodePort: 30092
