# Generated from the Helm chart by generate.sh. README.md explains how to use it.
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: coordd
  labels:
    app: coordd
spec:
  podSelector: {matchLabels: {app: coordd}}
  policyTypes: [Ingress]
  ingress:
    - from: [{podSelector: {}}, {namespaceSelector: {matchLabels: {coordd-clients: "true"}}}]
      ports: [{port: 7400}]
    - from: [{podSelector: {matchLabels: {app: coordd}}}]
      ports: [{port: 7401}]
---
apiVersion: v1
kind: Service
metadata:
  name: coordd
  labels:
    app: coordd
spec:
  selector: {app: coordd}
  ports: [{name: http, port: 7400}]
---
# The nodes find each other by these names before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: coordd-nodes
  labels:
    app: coordd
spec:
  selector: {app: coordd}
  clusterIP: None
  publishNotReadyAddresses: true
  ports: [{name: peers, port: 7401}, {name: metrics, port: 7400}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: coordd
  labels:
    app: coordd
spec:
  selector: {matchLabels: {app: coordd}}
  maxUnavailable: 1
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: coordd
  labels:
    app: coordd
spec:
  serviceName: coordd-nodes
  replicas: 3
  minReadySeconds: 35
  podManagementPolicy: Parallel # The first start needs all nodes.
  selector: {matchLabels: {app: coordd}}
  template:
    metadata:
      annotations:
        kubectl.kubernetes.io/default-container: coordd
      labels:
        app: coordd
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext: {"fsGroup":7400,"runAsGroup":7400,"runAsNonRoot":true,"runAsUser":7400,"seccompProfile":{"type":"RuntimeDefault"}}
      terminationGracePeriodSeconds: 60
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - {weight: 100, podAffinityTerm: {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: coordd}}}}
            - {weight: 100, podAffinityTerm: {topologyKey: topology.kubernetes.io/zone, labelSelector: {matchLabels: {app: coordd}}}}
      initContainers:
        - name: maintenance # After `operate.sh stop`, the pod waits here, with its volume mounted and unused.
          image: coordd
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          command: [sh, -c, '[ -z "$STATE" ] || { trap "exit 1" TERM; sleep infinity & wait; exit 1; }']
          env: [{name: STATE, valueFrom: {configMapKeyRef: {name: coordd-maintenance, key: state, optional: true}}}]
          resources: {"limits":{"memory":"1Gi"},"requests":{"cpu":"100m","memory":"128Mi"}}
          volumeMounts: [{name: data, mountPath: /data}]
      containers:
        - name: coordd
          image: coordd
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          env:
            - {name: COORDD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
            - {name: COORDD_ENDPOINTS, value: "https://localhost:7400"}
            - {name: COORDD_CA, value: /etc/coordd/clients.pem}
            - {name: COORDD_TOKEN_FILE, value: /etc/coordd/admin-token}
            - name: COORDD_ADMIN_TOKEN_FILE
              value: "/etc/coordd/admin-token"
            - name: COORDD_ADVERTISE_PEER
              value: "[$(POD_IP)]:7401"
            - name: COORDD_CLUSTER_SECRET_FILE
              value: "/etc/coordd/cluster-secret"
            - name: COORDD_HOSTS
              value: "coordd,coordd.$(NAMESPACE),coordd.$(NAMESPACE).svc,coordd.$(NAMESPACE).svc.cluster.local,$(COORDD_NAME).coordd-nodes,$(COORDD_NAME).coordd-nodes.$(NAMESPACE),$(COORDD_NAME).coordd-nodes.$(NAMESPACE).svc,$(COORDD_NAME).coordd-nodes.$(NAMESPACE).svc.cluster.local"
            - name: COORDD_INITIAL_CLUSTER
              value: "coordd-0=coordd-0.coordd-nodes:7401,coordd-1=coordd-1.coordd-nodes:7401,coordd-2=coordd-2.coordd-nodes:7401"
            - name: COORDD_PEER_CA
              value: "/etc/coordd/peers.pem"
            - name: COORDD_PEER_CERT
              value: "/etc/coordd/peer.pem"
            - name: COORDD_PEER_KEY
              value: "/etc/coordd/peer.key"
            - name: COORDD_PEER_LISTEN
              value: ":7401"
            - name: COORDD_SECOND_ADMIN_TOKEN_FILE
              value: "/etc/coordd/admin-token.next"
            - name: COORDD_SECOND_CLUSTER_SECRET_FILE
              value: "/etc/coordd/cluster-secret.next"
            - name: COORDD_TLS_CERT
              value: "/etc/coordd/tls.pem"
            - name: COORDD_TLS_CLIENT_CA
              value: "/etc/coordd/clients.pem"
            - name: COORDD_TLS_KEY
              value: "/etc/coordd/tls.key"
          ports:
            - {name: http, containerPort: 7400}
            - {name: peers, containerPort: 7401}
          resources: {"limits":{"memory":"1Gi"},"requests":{"cpu":"100m","memory":"128Mi"}}
          resizePolicy: [{resourceName: memory, restartPolicy: RestartContainer}] # A node reads its memory limit at startup.
          # A node verifies its data before it listens, so it gets a day to start.
          startupProbe: {httpGet: {path: /livez, port: http}, periodSeconds: 2, timeoutSeconds: 5, failureThreshold: 43200}
          readinessProbe: {httpGet: {path: /readyz, port: http}, periodSeconds: 5, timeoutSeconds: 5}
          livenessProbe: {httpGet: {path: /livez, port: http}, periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 6}
          lifecycle:
            preStop:
              exec:
                command:
                  - bash
                  - -c
                  - |
                    #!/usr/bin/env bash
                    # Waits until the Service has dropped this pod, and then until the other nodes form a quorum.
                    [ -z "$COORDD_ADMIN_TOKEN_FILE" ] || export COORDD_TOKEN_FILE=$COORDD_ADMIN_TOKEN_FILE
                    sleep 5
                    while ((SECONDS < 40)); do
                        : 3<>/dev/tcp/localhost/7400 || exit 0
                        # The lock keeps a second pod from getting the same permission before this one has stopped.
                        result=$(timeout 10 coordd call lock.acquire coordd-pod-stop ttl=10s 2>&1) &&
                            result=$(timeout 5 coordd call cluster.can_stop "node=$COORDD_NAME" --field can_stop)
                        [[ $result = true || $result = *"this node was removed"* ]] && exit
                        sleep 2
                    done
                    echo "stopping after 40 s, although the other nodes may not form a quorum" >&2
                    exit 1
          volumeMounts: [{name: data, mountPath: /data}, {name: secret, mountPath: /etc/coordd, readOnly: true}]
      volumes:
        - name: secret
          secret: {secretName: "coordd-secure", defaultMode: 0440}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: "10Gi"}}}
