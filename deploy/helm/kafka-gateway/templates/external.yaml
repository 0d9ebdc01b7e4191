{{- if (.Values.externalService).listener }}
{{- $values := .Values.externalService }}
{{- $key := printf "listeners.%s" $values.listener }}
{{- $listener := get ((include "gateway.config" . | fromYaml).listeners | default dict) $values.listener | default dict }}
{{- $advertise := required (printf "externalService needs config.%s.advertise, the address at which outside clients reach it" $key) $listener.advertise }}
{{- $target := include "gateway.port" (list (printf "%s.listen" $key) $listener.listen) }}
{{- $type := $values.type | default "LoadBalancer" }}
{{- $scaleOut := include "gateway.scaleOut" . }}
{{- /* Clients must reach each active gateway at its own address. Standbys share one. */}}
{{- $services := 1 }}
{{- if $scaleOut }}
  {{- $services = include "gateway.podsWithServices" . | int }}
{{- end }}
{{- range $index := until $services }}
{{- $pod := printf "%s-%d" (include "gateway.name" $) $index }}
{{- $port := $advertise | replace "$(POD_INDEX)" (toString $index) | regexFind ":[0-9]+$" | trimPrefix ":" | default $target }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ if $scaleOut }}{{ $pod }}{{ else }}{{ include "gateway.name" $ }}{{ end }}-external
  namespace: {{ quote $.Release.Namespace }}
  labels: {{- include "gateway.labels" $ | nindent 4 }}
  annotations: {{ $values.annotations | default dict | toJson | replace "$(POD_INDEX)" (toString $index) | replace "$(POD_NAME)" $pod }}
spec:
  type: {{ $type }}
  {{- range $field, $value := pick $values "externalTrafficPolicy" "loadBalancerClass" "loadBalancerSourceRanges" }}
  {{- if $value }}
  {{ $field }}: {{ toJson $value }}
  {{- end }}
  {{- end }}
  selector: {{- include "gateway.labels" $ | nindent 4 }}
    {{- if $scaleOut }}
    statefulset.kubernetes.io/pod-name: {{ $pod }}
  # Clients are sent to a pod before its first probe has passed, and while it hands its partitions over.
  publishNotReadyAddresses: true
    {{- end }}
  ports:
    - {name: kafka, port: {{ $port }}, targetPort: {{ $target }}{{ if eq $type "NodePort" }}, nodePort: {{ $port }}{{ end }}}
{{- end }}
{{- else if .Values.externalService | default dict | values | compact }}
{{- fail "set externalService.listener to the name of a listener in config.listeners" }}
{{- end }}
