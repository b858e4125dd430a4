# Three nodes of coordd. Clients in the cluster use http://coordd:7400. README.md has the two commands.
apiVersion: v1
kind: Service
metadata: {name: coordd, labels: {app: coordd}}
spec:
  selector: {app: coordd}
  ports: [{name: http, port: 7400}]
---
# Names for the nodes, by which they find each other before they are ready.
apiVersion: v1
kind: Service
metadata: {name: coordd-nodes, labels: {app: coordd}}
spec:
  selector: {app: coordd}
  clusterIP: None
  publishNotReadyAddresses: true
  ports: [{name: peers, port: 7401}]
---
# Who reaches a node may use everything: the pods of this namespace, and of those with the label coordd-clients=true.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: coordd, labels: {app: coordd}}
spec:
  podSelector: {matchLabels: {app: coordd}}
  policyTypes: [Ingress]
  ingress:
    - from: [{podSelector: {}}, {namespaceSelector: {matchLabels: {coordd-clients: "true"}}}]
      ports: [{port: 7400}]
    - from: [{podSelector: {matchLabels: {app: coordd}}}]
      ports: [{port: 7401}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: coordd, labels: {app: coordd}}
spec:
  selector: {matchLabels: {app: coordd}}
  maxUnavailable: 1
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: coordd, labels: {app: coordd}}
spec:
  serviceName: coordd-nodes
  replicas: 3
  podManagementPolicy: Parallel # the first start needs all of them
  selector: {matchLabels: {app: coordd}}
  template:
    metadata: {labels: {app: coordd}}
    spec:
      terminationGracePeriodSeconds: 60
      automountServiceAccountToken: false
      enableServiceLinks: false # COORDD_SERVICE_HOST and its like look like settings
      securityContext: {runAsNonRoot: true, runAsUser: 7400, runAsGroup: 7400, fsGroup: 7400, seccompProfile: {type: RuntimeDefault}}
      affinity: # a machine that fails takes one node with it
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm: {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: coordd}}}
      containers:
        - name: coordd
          image: coordd # from your registry, with the tag of the build
          env:
            - {name: COORDD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: COORDD_PEER_LISTEN, value: "0.0.0.0:7401"}
            - name: COORDD_INITIAL_CLUSTER
              value: coordd-0=coordd-0.coordd-nodes:7401,coordd-1=coordd-1.coordd-nodes:7401,coordd-2=coordd-2.coordd-nodes:7401
            - {name: COORDD_CLUSTER_SECRET_FILE, value: /etc/coordd/cluster-secret}
            - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - name: COORDD_HOSTS # by which clients may call it
              value: coordd,coordd.$(NAMESPACE),coordd.$(NAMESPACE).svc,coordd.$(NAMESPACE).svc.cluster.local,$(COORDD_NAME).coordd-nodes
          ports: [{name: http, containerPort: 7400}, {name: peers, containerPort: 7401}]
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          resources: {requests: {cpu: 100m, memory: 128Mi}, limits: {memory: 1Gi}}
          readinessProbe: {httpGet: {path: /readyz, port: http}, periodSeconds: 5}
          livenessProbe: {httpGet: {path: /livez, port: http}, periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 6}
          lifecycle:
            preStop: # waits, for about 40 s at most, until the others are a quorum without this node
              exec:
                command:
                  - bash
                  - -c
                  - |
                    [ -z "$COORDD_ADMIN_TOKEN_FILE" ] || export COORDD_TOKEN_FILE=$COORDD_ADMIN_TOKEN_FILE
                    while ((SECONDS < 40)); do
                        : 3<>/dev/tcp/127.0.0.1/7400 || exit 0
                        [ "$(timeout 5 coordd call cluster.can_stop "node=$COORDD_NAME" --field can_stop)" = true ] && exit
                        sleep 1
                    done
                    echo "stopping after 40 s, although the other nodes may not form a quorum" >&2
                    exit 1
          volumeMounts: [{name: data, mountPath: /data}, {name: secret, mountPath: /etc/coordd, readOnly: true}]
      volumes: [{name: secret, secret: {secretName: coordd, defaultMode: 0440}}]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Gi}}}
