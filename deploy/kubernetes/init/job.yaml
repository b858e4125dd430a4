# Generated from the Helm chart by generate.sh. README.md explains how to use it.
---
apiVersion: batch/v1
kind: Job
metadata:
  generateName: coordd-init-
  labels:
    app: coordd
spec:
  activeDeadlineSeconds: 3600 # A pod that starts much later could meet nodes that have lost their data.
  backoffLimit: 20
  template:
    metadata:
      annotations:
        linkerd.io/inject: disabled
        sidecar.istio.io/inject: "false"
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext: {"fsGroup":7400,"runAsGroup":7400,"runAsNonRoot":true,"runAsUser":7400,"seccompProfile":{"type":"RuntimeDefault"}}
      restartPolicy: OnFailure
      containers:
        - name: init
          image: coordd
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          workingDir: /
          args: [init]
          env:
            - {name: COORDD_ENDPOINTS, value: "https://coordd-0.coordd-nodes:7400"}
            - {name: COORDD_CA, value: /etc/coordd/clients.pem}
            - {name: COORDD_TOKEN_FILE, value: /etc/coordd/admin-token}
          resources: {requests: {cpu: 100m, memory: 64Mi}, limits: {cpu: 1, memory: 256Mi}}
          volumeMounts: [{name: client, mountPath: /etc/coordd, readOnly: true}]
      volumes:
        - name: client
          projected:
            defaultMode: 0440
            sources:
              - secret: {name: "coordd-secure", optional: true, items: [{key: clients.pem, path: clients.pem}]}
              - secret: {name: "coordd-secure", optional: true, items: [{key: admin-token, path: admin-token}]}
