{{- $name := include "gateway.name" . }}
{{- $ports := include "gateway.ports" . | fromYaml }}
{{- $servicePorts := list }}
{{- range $portName, $port := $ports }}
  {{- $servicePorts = append $servicePorts (dict "name" $portName "port" $port) }}
{{- end }}
# The name in clients' configurations and in certificates. Earlier charts made it headless, and Kubernetes
# can neither give such a Service a cluster IP nor take that back in a rollback. It allows both for an alias.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  namespace: {{ quote $.Release.Namespace }}
  labels: {{- include "gateway.labels" . | nindent 4 }}
spec:
  {{- if include "gateway.headless" . }}
  type: ClusterIP
  clusterIP: None
  # A Java client fails at startup if it cannot resolve any bootstrap address.
  publishNotReadyAddresses: true
  {{- else }}
  type: ExternalName
  externalName: {{ $name }}-bootstrap.{{ include "gateway.domain" . }}
  {{- end }}
  selector: {{- include "gateway.labels" . | nindent 4 }}
  ports: {{ toJson $servicePorts }}
---
# An address that outlives the pods, and leads to a ready one. A standby relays to the active gateway.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-bootstrap
  namespace: {{ quote $.Release.Namespace }}
  labels: {{- include "gateway.labels" . | nindent 4 }}
spec:
  selector: {{- include "gateway.labels" . | nindent 4 }}
  ports: {{ toJson $servicePorts }}
---
# The addresses of all pods, whether they are ready or not, for monitoring.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-pods
  namespace: {{ quote $.Release.Namespace }}
  labels: {{- include "gateway.labels" . | nindent 4 }}
    app.kubernetes.io/component: pods
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "gateway.labels" . | nindent 4 }}
  ports: {{ toJson $servicePorts }}
{{- if include "gateway.scaleOut" . }}
{{- range $index := include "gateway.podsWithServices" . | int | until }}
---
# The address of one active gateway, which outlives its pod.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-{{ $index }}
  namespace: {{ quote $.Release.Namespace }}
  labels: {{- include "gateway.labels" $ | nindent 4 }}
spec:
  selector: {{- include "gateway.labels" $ | nindent 4 }}
    statefulset.kubernetes.io/pod-name: {{ $name }}-{{ $index }}
  ports: {{ toJson $servicePorts }}
{{- end }}
{{- end }}
