{{- define "gateway.labels" -}}
app.kubernetes.io/name: {{ .Chart.Name }}
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- define "gateway.host" -}}
{{ .Release.Name }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "gateway.defaults" -}}
listen: 0.0.0.0:9092
advertise: {{ include "gateway.host" . }}
shutdown_drain: 25s
admin:
  listen: 0.0.0.0:9644
storage:
  backend: iggy
iggy:
  address: {{ join "," .Values.iggy.address | required "set iggy.address to the Iggy server's host:port" | quote }}
  standby: true
groups:
  coordinator: durable
log:
  format: json
{{- end }}

{{/* The gateway's configuration. A key such as "admin.listen" is merged into its section. */}}
{{- define "gateway.config" -}}
{{- $config := include "gateway.defaults" . | fromYaml }}
{{- range $key, $value := deepCopy .Values.config }}
  {{- range splitList "." $key | reverse }}
    {{- $value = dict . $value }}
  {{- end }}
  {{- $config = mergeOverwrite $config $value }}
{{- end }}
{{- toYaml $config }}
{{- end }}

{{/* The port of a listener, from a list of its configuration key and its address. */}}
{{- define "gateway.port" -}}
{{- last . | toString | trim | regexFind ":0*[1-9][0-9]*$" | regexFind "[1-9][0-9]*" | required (printf "config.%s needs a fixed port, as in 0.0.0.0:9000" (first .)) }}
{{- end }}

{{/* The ports of all listeners, as a mapping from names to numbers. */}}
{{- define "gateway.ports" -}}
{{- $config := include "gateway.config" . | fromYaml }}
admin: {{ include "gateway.port" (list "admin.listen" $config.admin.listen) }}
{{- with $config.listen }}
kafka: {{ include "gateway.port" (list "listen" .) }}
{{- end }}
{{- range $name, $listener := $config.listeners }}
{{- $port := include "gateway.port" (list (printf "listeners.%s.listen" $name) $listener.listen) }}
kafka-{{ $port }}: {{ $port }}
{{- end }}
{{- end }}

{{/* The seconds that a shutdown may take: shutdown_drain, 5 s to close files, and a margin of 5 s. */}}
{{- define "gateway.gracePeriod" -}}
{{- $drain := (include "gateway.config" . | fromYaml).shutdown_drain | toString | lower }}
{{- $units := dict "ms" 0.001 "milli" 0.001 "s" 1 "m" 60 "h" 3600 "d" 86400 "w" 604800 }}
{{- $seconds := 10 }}
{{- range regexFindAll "[0-9.]+ *(ms|milli|[smhdw])" $drain -1 }}
  {{- $seconds = regexFind "[a-z]+" . | get $units | mulf (regexFind "[0-9.]+" .) | addf $seconds }}
{{- end }}
{{- ceil $seconds | int }}
{{- end }}
