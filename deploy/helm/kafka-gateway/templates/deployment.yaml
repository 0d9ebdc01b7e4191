apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "gateway.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.replicas }}
  # A new standby gets time to read the journal before an old gateway stops.
  minReadySeconds: 10
  strategy:
    rollingUpdate: {maxSurge: 1, maxUnavailable: 0}
  selector:
    matchLabels: {{- include "gateway.labels" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "gateway.labels" . | nindent 8 }}
      annotations:
        checksum/config: {{ include "gateway.config" . | sha256sum }}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: {{ include "gateway.gracePeriod" . }}
      imagePullSecrets: {{ toJson .Values.imagePullSecrets }}
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "gateway.labels" . | nindent 14 }}
      containers:
        - name: gateway
          image: {{ required "set image to the image that you built from deploy/Dockerfile" .Values.image | quote }}
          env:
            {{- with .Values.iggy }}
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
          ports:
            {{- range $name, $port := include "gateway.ports" . | fromYaml }}
            - {name: {{ $name }}, containerPort: {{ $port }}}
            {{- end }}
          livenessProbe:
            httpGet: {path: /livez, port: admin}
            timeoutSeconds: 5
          # A standby fails the plain /readyz, which would keep installs and rollouts from
          # finishing. With this parameter, a standby that can take over passes too.
          readinessProbe:
            httpGet: {path: "/readyz?standby=ok", port: admin}
            periodSeconds: 2
            timeoutSeconds: 2
          resources: {{ toJson .Values.resources }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: config, mountPath: /etc/kafka-gateway, readOnly: true}
            {{- range .Values.volumeMounts }}
            - {{ toJson . }}
            {{- end }}
      volumes:
        - name: config
          configMap: {name: {{ .Release.Name }}}
        {{- range .Values.volumes }}
        - {{ toJson . }}
        {{- end }}
