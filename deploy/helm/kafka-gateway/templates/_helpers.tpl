{{/* The name of the workload, with which those of all other objects begin. */}}
{{- define "gateway.name" -}}
{{ .Values.fullnameOverride | default (list .Release.Name .Values.nameOverride | compact | join "-") }}
{{- end }}

{{- define "gateway.labels" -}}
app.kubernetes.io/name: {{ .Values.nameOverride | default .Chart.Name }}
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- define "gateway.podLabels" -}}
{{ merge (include "gateway.labels" . | fromYaml) (.Values.podLabels | default dict) | toYaml }}
{{- end }}

{{- define "gateway.domain" -}}
{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "gateway.host" -}}
{{ include "gateway.name" . }}.{{ include "gateway.domain" . }}
{{- end }}

{{/* Not empty if the main Service is headless. Only then do pods have names below it, such as kafka-0.kafka. */}}
{{- define "gateway.headless" -}}
{{- $pod := printf "%[1]s-0.%[1]s" (include "gateway.name" .) }}
{{- if or .Values.headless (include "gateway.scaleOut" .) (list .Values.config .Values.env | toJson | contains $pod) }}true{{ end }}
{{- end }}

{{/*
Not empty if active gateways advertise their own Services. A certificate may lack those names, so with TLS
on the main listener, or with variables that may turn it on, the values have to ask for that.
*/}}
{{- define "gateway.stableNames" -}}
{{- $config := .Values.config | default dict }}
{{- if kindIs "bool" .Values.scaleOut.stableNames }}
  {{- if .Values.scaleOut.stableNames }}true{{ end }}
{{- else if not (list $config.protocol $config.listen .Values.env | toJson | regexMatch "(?i)ssl|tls|protocol") -}}
true
{{- end }}
{{- end }}

{{/* Not empty if all gateways are active. Values that an upgrade reuses may lack the section. */}}
{{- define "gateway.scaleOut" -}}
{{- if (.Values.scaleOut).enabled }}true{{ end }}
{{- end }}

{{/* Not empty if the gateway has the embedded store, and no Iggy server. */}}
{{- define "gateway.embedded" -}}
{{- if (.Values.embedded).enabled }}
  {{- if or (include "gateway.scaleOut" .) (.Values.iggy | default dict | values | compact) }}
    {{- fail "embedded.enabled excludes scaleOut and the iggy values" }}
  {{- else if and .Values.embedded.existingClaim (or .Values.embedded.size .Values.embedded.storageClassName) }}
    {{- fail "embedded.existingClaim excludes embedded.size and embedded.storageClassName" }}
  {{- end -}}
true
{{- else if .Values.embedded | default dict | values | compact }}
  {{- fail "set embedded.enabled, or remove the other embedded values" }}
{{- end }}
{{- end }}

{{- define "gateway.replicas" -}}
{{- $embedded := include "gateway.embedded" . }}
{{- if kindIs "invalid" .Values.replicas }}
  {{- ternary 2 1 (empty $embedded) }}
{{- else if and $embedded (gt (int .Values.replicas) 1) }}
  {{- fail "only one pod can use the embedded store; remove replicas, and install a replica as a release of its own" }}
{{- else }}
  {{- int .Values.replicas }}
{{- end }}
{{- end }}

{{/*
The number of active gateways that get a Service of their own. When replicas is lowered, Helm deletes Services
at once, while the removed pods still hand over their transactions. librdkafka fails a commit if it cannot resolve
the name of its coordinator. So a removed pod keeps its Services until the first upgrade after it has gone.
*/}}
{{- define "gateway.podsWithServices" -}}
{{- $live := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "gateway.name" .) }}
{{- max (include "gateway.replicas" .) (dig "spec" "replicas" 0 $live) (dig "status" "replicas" 0 $live) }}
{{- end }}

{{- define "gateway.defaults" -}}
listen: 0.0.0.0:9092
advertise: {{ include "gateway.host" . }}
shutdown_drain: 25s
admin:
  listen: 0.0.0.0:9644
groups:
  coordinator: durable
log:
  format: json
{{- end }}

{{- define "gateway.iggyDefaults" -}}
storage:
  backend: iggy
iggy:
  address: {{ join "," .Values.iggy.address | required "set iggy.address to the Iggy server's host:port, or set embedded.enabled" | quote }}
  standby: true
{{- end }}

{{- define "gateway.embeddedDefaults" -}}
storage:
  backend: embedded
  # A subdirectory, because the root of a volume is open to the pod's group, and may hold lost+found.
  dir: /var/lib/kafka-gateway/data
  sync: true
{{- end }}

{{- define "gateway.scaleOutDefaults" -}}
advertise: $(POD_NAME).{{ include (include "gateway.stableNames" . | empty | ternary "gateway.host" "gateway.domain") . }}
scale_out:
  enabled: true
  secret_file: /run/kafka-gateway/secret
  {{- if .Values.scaleOut.secondSecret }}
  second_secret_file: /run/kafka-gateway-second/secret
  {{- end }}
  listen: 0.0.0.0:9645
  # Unlike its name, a pod's IP address works as soon as it starts.
  advertise: $(POD_IP)
{{- end }}

{{/* The gateway's configuration. A key such as "admin.listen" is merged into its section. */}}
{{- define "gateway.config" -}}
{{- $embedded := include "gateway.embedded" . }}
{{- $store := ternary "gateway.iggyDefaults" "gateway.embeddedDefaults" (empty $embedded) }}
{{- $config := include $store . | fromYaml | mergeOverwrite (include "gateway.defaults" . | fromYaml) }}
{{- if include "gateway.scaleOut" . }}
  {{- $config = include "gateway.scaleOutDefaults" . | fromYaml | mergeOverwrite $config }}
{{- end }}
{{- range $key, $value := deepCopy .Values.config }}
  {{- range splitList "." $key | reverse }}
    {{- $value = dict . $value }}
  {{- end }}
  {{- $config = mergeOverwrite $config $value }}
{{- end }}
{{- if and ($config.scale_out).enabled (not (include "gateway.scaleOut" .)) }}
  {{- fail "set scaleOut.enabled instead of config.scale_out.enabled" }}
{{- end }}
{{- if and $embedded (or (ne $config.storage.backend "embedded") (not (hasPrefix "/var/lib/kafka-gateway/" (clean $config.storage.dir)))) }}
  {{- fail "remove config.storage.backend and config.storage.dir: the embedded store must be on the claim" }}
{{- end }}
{{- toYaml $config }}
{{- end }}

{{/* The keys that differ between active gateways, as flags, in which Kubernetes expands variables. */}}
{{- define "gateway.podFlags" -}}
{{- $config := include "gateway.config" . | fromYaml }}
{{- if hasKey $config "node_id" }}
  {{- fail "remove config.node_id: with scaleOut, it is the index of the pod" }}
{{- end }}
{{- $addresses := dict "scale_out.advertise" $config.scale_out.advertise }}
{{- if $config.listen }}
  {{- $_ := set $addresses "advertise" $config.advertise }}
{{- end }}
{{- range $name, $listener := $config.listeners }}
  {{- $_ := set $addresses (printf "listeners.%s.advertise" $name) $listener.advertise }}
{{- end -}}
- --node_id=$(POD_INDEX)
{{- range $key, $address := $addresses }}
  {{- if not (or (toString $address | contains "$(") (and $address (eq (include "gateway.replicas" $) "1"))) }}
    {{- fail (printf "with scaleOut, config.%s must differ between pods; put $(POD_NAME) or $(POD_INDEX) in it" $key) }}
  {{- end }}
- {{ printf "--%s=%s" $key $address | quote }}
{{- end }}
{{- end }}

{{/* The port of a listener, from a list of its configuration key and its address. */}}
{{- define "gateway.port" -}}
{{- last . | toString | trim | regexFind ":0*[1-9][0-9]*$" | regexFind "[1-9][0-9]*" | required (printf "config.%s needs a fixed port, as in 0.0.0.0:9000" (first .)) }}
{{- end }}

{{/* The ports of the listeners that other pods can reach, as a mapping from names to numbers. */}}
{{- define "gateway.ports" -}}
{{- $config := include "gateway.config" . | fromYaml }}
admin: {{ include "gateway.port" (list "admin.listen" $config.admin.listen) }}
{{- with ($config.registry).listen }}
registry: {{ include "gateway.port" (list "registry.listen" .) }}
{{- end }}
{{- with $config.listen }}
kafka: {{ include "gateway.port" (list "listen" .) }}
{{- end }}
{{- range $name, $listener := $config.listeners }}
{{- $port := include "gateway.port" (list (printf "listeners.%s.listen" $name) $listener.listen) }}
{{- if not (regexMatch `(^|/)(127\.|localhost:|\[::1\])` $listener.listen) }}
kafka-{{ $port }}: {{ $port }}
{{- end }}
{{- end }}
{{- end }}

{{/* The port on which active gateways reach each other. */}}
{{- define "gateway.peerPort" -}}
{{- include "gateway.port" (list "scale_out.listen" (include "gateway.config" . | fromYaml).scale_out.listen) }}
{{- end }}

{{/*
The port on which standbys reach the active gateway, or nothing if the relay is off. The chart does not write
this key, because it also runs images that do not know it. YAML reads an unquoted "off" as false.
The gateway would replace a listener's port with a random one, which the NetworkPolicy blocks.
*/}}
{{- define "gateway.relayPort" -}}
{{- $text := dig "iggy" "relay_port" "" (include "gateway.config" . | fromYaml) | toString | trim | lower }}
{{- $port := atoi $text }}
{{- if eq $text "" }}
  {{- 9646 }}
{{- else if has $text (list "off" "false") }}
  {{- if and (not .Values.headless) (gt (include "gateway.replicas" . | int) 1) }}
    {{- fail "without the relay, a standby refuses the connections that the cluster IP sends to it; remove config.iggy.relay_port, or set headless" }}
  {{- end }}
{{- else if or (lt $port 1) (gt $port 65535) }}
  {{- fail (printf "config.iggy.relay_port is %q, which is not a port; set 1 to 65535, or off" $text) }}
{{- else if include "gateway.ports" . | fromYaml | values | toStrings | has (toString $port) }}
  {{- fail (printf "config.iggy.relay_port is %d, which is the port of a listener; set another" $port) }}
{{- else }}
  {{- $port }}
{{- end }}
{{- end }}

{{/*
The seconds that a shutdown may take: 6 s to leave the Services, shutdown_drain, 5 s to close files,
a margin of 5 s, and with scaleOut 13 s to hand the partitions over.
*/}}
{{- define "gateway.gracePeriod" -}}
{{- $drain := (include "gateway.config" . | fromYaml).shutdown_drain | toString | lower }}
{{- $units := dict "ms" 0.001 "milli" 0.001 "s" 1 "m" 60 "h" 3600 "d" 86400 "w" 604800 }}
{{- $seconds := include "gateway.scaleOut" . | empty | ternary 16 29 }}
{{- range regexFindAll "[0-9.]+ *(ms|milli|[smhdw])" $drain -1 }}
  {{- $seconds = regexFind "[a-z]+" . | get $units | mulf (regexFind "[0-9.]+" .) | addf $seconds }}
{{- end }}
{{- ceil $seconds | int }}
{{- end }}
