# Generated from the Helm chart by generate.sh. README.md explains how to use it.
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: coordd-backups
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: "80Gi"}}}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: coordd-backup
  labels:
    app: coordd
spec:
  schedule: "0 3 * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      activeDeadlineSeconds: 21600
      template: # The pod lacks the labels of the nodes, so that the Services and the disruption budget ignore it.
        spec:
          automountServiceAccountToken: false
          enableServiceLinks: false
          securityContext: {"fsGroup":7400,"runAsGroup":7400,"runAsNonRoot":true,"runAsUser":7400,"seccompProfile":{"type":"RuntimeDefault"}}
          restartPolicy: Never
          containers:
            - name: backup
              image: coordd
              securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
              workingDir: /tmp
              args: [backup, /backups, --validate, --keep, "7"]
              env:
                - {name: COORDD_ENDPOINTS, value: "https://coordd:7400"}
                - {name: COORDD_CA, value: /etc/coordd/clients.pem}
                - {name: COORDD_TOKEN_FILE, value: /etc/coordd/admin-token}
              resources: {requests: {cpu: 100m, memory: 64Mi}, limits: {memory: 1Gi}}
              volumeMounts:
                - {name: backups, mountPath: /backups}
                - {name: tmp, mountPath: /tmp}
                - {name: client, mountPath: /etc/coordd, readOnly: true}
          volumes:
            - {name: backups, persistentVolumeClaim: {claimName: coordd-backups}}
            - {name: tmp, emptyDir: {}}
            - name: client
              projected:
                defaultMode: 0440
                sources:
                  - secret: {name: "coordd-secure", optional: true, items: [{key: clients.pem, path: clients.pem}]}
                  - secret: {name: "coordd-secure", optional: true, items: [{key: admin-token, path: admin-token}]}
