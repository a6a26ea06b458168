{{- range list "service-account" "services" "disruption-budget" }}
{{- range include "strandline.objects" (list $ (printf "base/%s.yaml" .)) | fromJsonArray }}
{{- include "strandline.print" (list $ .) }}
{{- end }}
{{- end }}

{{- $data := dict "strand.toml" (include "strandline.settings" .) }}
{{- $metadata := dict "name" (include "strandline.name" .) }}
{{- include "strandline.print" (list . (dict "apiVersion" "v1" "kind" "ConfigMap" "metadata" $metadata "data" $data)) }}
