apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: strandline
spec:
  template:
    spec:
      containers:
        - name: strand
          env:
            # Clients must be able to reach this address. It comes first because $(..) expands only earlier variables.
            - name: NODE_ADDRESS
              valueFrom:
                fieldRef:
                  fieldPath: status.hostIP
            - name: STRAND_KAFKA_LISTENERS
              value: outside=0.0.0.0:9094
            # The node port of this broker's service, for brokers 0 to 9. With IPv6: [$(NODE_ADDRESS)], and [::] above.
            - name: STRAND_ADVERTISE_KAFKA_LISTENERS
              value: outside=$(NODE_ADDRESS):3009{id}
          ports:
            - name: outside
              containerPort: 9094
