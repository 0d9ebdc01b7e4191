{{/* The pod template of a workload, from a list of the chart's context and the pod's task: serve or init. */}}
{{- define "gateway.podTemplate" -}}
{{- $root := first . }}
{{- $labels := include "gateway.podLabels" $root | fromYaml }}
{{- if eq (last .) "init" }}
  {{- /* A disruption budget that selects the pod of a Job allows no eviction, and a finished Job may stay. */}}
  {{- $_ := set $labels "app.kubernetes.io/name" "kafka-gateway-init" }}
{{- end -}}
metadata:
  labels: {{- toYaml $labels | nindent 4 }}
  annotations:
    checksum/config: {{ include "gateway.config" $root | sha256sum }}
    {{- range $name, $value := omit ($root.Values.podAnnotations | default dict) "checksum/config" }}
    {{ quote $name }}: {{ toJson $value }}
    {{- end }}
spec: {{- include "gateway.pod" . | trim | nindent 2 }}
{{- end }}

{{/* The specification of a pod, from a list of the chart's context and the pod's task: serve, init or check. */}}
{{- define "gateway.pod" -}}
{{- $task := last . }}
{{- $check := eq $task "check" }}
{{- with $root := first . }}
{{- $scaleOut := include "gateway.scaleOut" . }}
{{- $embedded := include "gateway.embedded" . }}
{{- $scheme := ternary "HTTP" "HTTPS" (empty (include "gateway.config" . | fromYaml).admin.certificate) }}
{{- range $field := list "nodeSelector" "tolerations" "priorityClassName" "serviceAccountName" }}
{{- with get $root.Values $field }}
{{ $field }}: {{ toJson . }}
{{- end }}
{{- end }}
{{- with .Values.affinity }}
{{- /* The check runs beside the gateways, which may repel it. */}}
affinity: {{ ternary (pick . "nodeAffinity") . $check | toJson }}
{{- end }}
{{- if ne $task "serve" }}
restartPolicy: Never
{{- end }}
automountServiceAccountToken: false
enableServiceLinks: false
terminationGracePeriodSeconds: {{ include "gateway.gracePeriod" . }}
imagePullSecrets: {{ toJson .Values.imagePullSecrets }}
{{- /* Values that an upgrade reuses may lack the defaults. */}}
{{- $context := .Values.podSecurityContext | default (dict "runAsUser" 65532 "runAsGroup" 65532 "fsGroup" 65532) }}
{{- $context = ternary dict (omit $context "enabled") (eq (toString $context.enabled) "false") }}
{{- /* Without the policy, every start would visit all files of the store, and open them to the group. */}}
{{- $base := fromYaml "{runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}, fsGroupChangePolicy: OnRootMismatch}" }}
securityContext: {{ mergeOverwrite $base $context | toJson }}
topologySpreadConstraints:
  - topologyKey: kubernetes.io/hostname
    maxSkew: 1
    whenUnsatisfiable: ScheduleAnyway
    labelSelector:
      matchLabels: {{- include "gateway.labels" . | nindent 8 }}
containers:
  - name: gateway
    image: {{ required "set image to the image that you built from deploy/Dockerfile" .Values.image | quote }}
    {{- if eq $task "init" }}
    args: [storage, init]
    {{- else if or $check $scaleOut }}
    args:
      {{- if $check }}
      - serve
      - --check
      {{- end }}
      {{- if $scaleOut }}
      {{- include "gateway.podFlags" . | nindent 6 }}
      {{- end }}
    {{- end }}
    env:
      # With this, a standby relays all listeners, and a gateway leaves its Services before it shuts down.
      - name: GATEWAY_POD_IP
        valueFrom: {fieldRef: {fieldPath: status.podIP}}
      {{- if $scaleOut }}
      - name: POD_NAME
        valueFrom: {fieldRef: {fieldPath: metadata.name}}
      - name: POD_INDEX
        {{- if $check }}
        value: "0"
        {{- else }}
        valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}
        {{- end }}
      - name: POD_IP
        valueFrom: {fieldRef: {fieldPath: status.podIP}}
      {{- end }}
      {{- with and (not $embedded) .Values.iggy }}
      {{- if eq (empty .credentialsSecret) (empty .tokenSecret) }}
      {{- fail "set either iggy.credentialsSecret to a Secret with a username and a password, or iggy.tokenSecret to a Secret with a token" }}
      {{- else if .tokenSecret }}
      - name: KAFKA_GATEWAY_IGGY__TOKEN
        valueFrom: {secretKeyRef: {name: {{ quote .tokenSecret }}, key: token}}
      {{- else }}
      - name: KAFKA_GATEWAY_IGGY__USERNAME
        valueFrom: {secretKeyRef: {name: {{ quote .credentialsSecret }}, key: username}}
      - name: KAFKA_GATEWAY_IGGY__PASSWORD
        valueFrom: {secretKeyRef: {name: {{ quote .credentialsSecret }}, key: password}}
      {{- end }}
      {{- end }}
      {{- range .Values.env }}
      - {{ toJson . }}
      {{- end }}
      {{- if $scaleOut }}
      # The flags again, for commands such as doctor that run in the pod.
      {{- range include "gateway.podFlags" . | fromYamlArray }}
      {{- $flag := trimPrefix "--" . | splitn "=" 2 }}
      {{- $name := $flag._0 | replace "." "__" | upper | printf "KAFKA_GATEWAY_%s" }}
      {{- if and (regexMatch "^[a-z0-9_.]+$" $flag._0) (not (toJson $root.Values.env | contains (quote $name))) }}
      - {name: {{ $name }}, value: {{ quote $flag._1 }}}
      {{- end }}
      {{- end }}
      {{- end }}
    ports:
      {{- range $name, $port := include "gateway.ports" . | fromYaml }}
      - {name: {{ $name }}, containerPort: {{ $port }}}
      {{- end }}
      {{- if $scaleOut }}
      - {name: peer, containerPort: {{ include "gateway.peerPort" . }}}
      {{- end }}
    {{- if eq $task "serve" }}
    livenessProbe:
      httpGet: {path: /livez, port: admin, scheme: {{ $scheme }}}
      timeoutSeconds: 5
    # A standby fails the plain /readyz, which would keep installs and rollouts from
    # finishing. With this parameter, a standby that can take over passes too.
    readinessProbe:
      httpGet: {path: "/readyz?standby=ok", port: admin, scheme: {{ $scheme }}}
      periodSeconds: 1
      timeoutSeconds: 2
    {{- end }}
    {{- if $check }}
    {{- /* The check runs beside the gateways, in the same quota. A quota for the CPU demands a limit of every pod. */}}
    resources:
      requests: {cpu: 100m, memory: 64Mi}
      limits: {memory: 256Mi{{ if ((.Values.resources).limits).cpu }}, cpu: 100m{{ end }}}
    {{- else }}
    resources: {{ toJson .Values.resources }}
    {{- end }}
    {{- $restricted := fromYaml "{allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}" }}
    securityContext: {{ mergeOverwrite $restricted (.Values.securityContext | default dict) | toJson }}
    volumeMounts:
      - {name: config, mountPath: /etc/kafka-gateway, readOnly: true}
      {{- if $scaleOut }}
      - {name: scale-out, mountPath: /run/kafka-gateway, readOnly: true}
      {{- if .Values.scaleOut.secondSecret }}
      - {name: scale-out-second, mountPath: /run/kafka-gateway-second, readOnly: true}
      {{- end }}
      {{- end }}
      {{- if and $embedded (not $check) }}
      - {name: data, mountPath: /var/lib/kafka-gateway}
      {{- end }}
      {{- range $index, $name := .Values.secrets }}
      - {name: secret-{{ $index }}, mountPath: "/run/secrets/{{ $name }}", readOnly: true}
      {{- end }}
      {{- range .Values.volumeMounts }}
      - {{ toJson . }}
      {{- end }}
volumes:
  - name: config
    {{- if $check }}
    downwardAPI: {items: [{path: config.yaml, fieldRef: {fieldPath: "metadata.annotations['config.yaml']"}}]}
    {{- else }}
    configMap: {name: {{ include "gateway.name" . }}}
    {{- end }}
  {{- if $scaleOut }}
  - name: scale-out
    secret:
      secretName: {{ required "set scaleOut.secret to a Secret with at least 32 random bytes in the key secret" .Values.scaleOut.secret | quote }}
      items: [{key: secret, path: secret}]
      defaultMode: 288 # 0440, with the group of fsGroup
  {{- with .Values.scaleOut.secondSecret }}
  - name: scale-out-second
    secret: {secretName: {{ quote . }}, items: [{key: secret, path: secret}], defaultMode: 288}
  {{- end }}
  {{- end }}
  {{- if and $embedded (not $check) }}
  - name: data
    persistentVolumeClaim: {claimName: {{ include "gateway.claim" . | quote }}}
  {{- end }}
  {{- range $index, $name := .Values.secrets }}
  - name: secret-{{ $index }}
    secret: {secretName: {{ quote $name }}, defaultMode: 288}
  {{- end }}
  {{- range .Values.volumes }}
  - {{ toJson . }}
  {{- end }}
{{- end }}
{{- end }}
