# Each broker by its own name, such as strandline-0.strandline-brokers: for the brokers themselves, and for clients that
# were told which broker leads. A name exists before its broker is ready: brokers form a cluster before any is.
apiVersion: v1
kind: Service
metadata:
  name: strandline-brokers
  labels:
    strandline.io/service: brokers
spec:
  clusterIP: None
  selector:
    app.kubernetes.io/name: strandline
  publishNotReadyAddresses: true
  ports:
    - name: grpc
      port: 7700
      targetPort: grpc
      appProtocol: kubernetes.io/h2c
    - name: peer
      port: 7701
      targetPort: peer
      appProtocol: kubernetes.io/h2c
    - name: http
      port: 7702
      targetPort: http
    - name: kafka
      port: 9092
      targetPort: kafka
---
# Any broker, for clients: whichever they reach answers for all. Also one that is not ready: a single partition that cannot
# be served makes all its brokers so, and they still serve every other. Readiness guards updates and evictions.
apiVersion: v1
kind: Service
metadata:
  name: strandline
spec:
  selector:
    app.kubernetes.io/name: strandline
  publishNotReadyAddresses: true
  ports:
    - name: grpc
      port: 7700
      targetPort: grpc
      appProtocol: kubernetes.io/h2c
    - name: kafka
      port: 9092
      targetPort: kafka
