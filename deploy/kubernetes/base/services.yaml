# Gives each broker a DNS name, such as strandline-0.strandline-brokers, for peers and for clients that connect to a
# leader. The name exists before the broker is ready, because brokers must form a cluster to become ready.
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
    - name: peer
      port: 7701
      targetPort: peer
    - name: http
      port: 7702
      targetPort: http
    - name: kafka
      port: 9092
      targetPort: kafka
    - name: amqp
      port: 5672
      targetPort: amqp
---
# The address for clients: any broker serves any request. It includes brokers that are not ready, because one unavailable
# partition makes all its brokers unready while they still serve the others. Readiness gates updates and evictions.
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
    - name: kafka
      port: 9092
      targetPort: kafka
    - name: amqp
      port: 5672
      targetPort: amqp
    - name: management
      port: 15672
      targetPort: management
    - name: registry
      port: 8081
      targetPort: registry
