# Schemas for the parts of the Prometheus operator's kinds that are used here. Kubernetes' schemas do not include them.
ServiceMonitor:
  type: object
  additionalProperties: false
  required: [apiVersion, kind, metadata, spec]
  properties:
    apiVersion: {const: monitoring.coreos.com/v1}
    kind: {const: ServiceMonitor}
    metadata: {type: object}
    spec:
      type: object
      additionalProperties: false
      required: [selector, endpoints]
      properties:
        selector:
          type: object
          additionalProperties: false
          properties:
            matchLabels: {type: object, additionalProperties: {type: string}}
        endpoints:
          type: array
          minItems: 1
          items:
            type: object
            additionalProperties: false
            required: [port]
            properties:
              port: {type: string}
              path: {type: string, pattern: "^/"}
              interval: {type: string, pattern: "^[0-9]+(ms|s|m|h)$"}
              scrapeTimeout: {type: string, pattern: "^[0-9]+(ms|s|m|h)$"}
              scheme: {enum: [http, https]}
              tlsConfig:
                type: object
                additionalProperties: false
                properties:
                  serverName: {type: string}
                  ca:
                    type: object
                    additionalProperties: false
                    properties:
                      secret: &key-of-a-secret
                        type: object
                        additionalProperties: false
                        required: [name, key]
                        properties:
                          name: {type: string}
                          key: {type: string}
              authorization:
                type: object
                additionalProperties: false
                properties:
                  type: {const: Bearer}
                  credentials: *key-of-a-secret
PrometheusRule:
  type: object
  additionalProperties: false
  required: [apiVersion, kind, metadata, spec]
  properties:
    apiVersion: {const: monitoring.coreos.com/v1}
    kind: {const: PrometheusRule}
    metadata: {type: object}
    spec:
      type: object
      additionalProperties: false
      required: [groups]
      properties:
        groups:
          type: array
          items:
            type: object
            additionalProperties: false
            required: [name, rules]
            properties:
              name: {type: string}
              rules:
                type: array
                items:
                  type: object
                  additionalProperties: false
                  required: [alert, expr, labels, annotations]
                  properties:
                    alert: {type: string, pattern: "^Strandline[A-Za-z]+$"}
                    expr: {type: string}
                    for: {type: string, pattern: "^[0-9]+(s|m|h)$"}
                    labels:
                      type: object
                      additionalProperties: false
                      required: [severity]
                      properties:
                        severity: {enum: [warning, critical]}
                    annotations:
                      type: object
                      additionalProperties: false
                      required: [summary, description]
                      properties:
                        summary: {type: string}
                        description: {type: string}
