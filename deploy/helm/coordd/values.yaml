# Required: the image that you built from deploy/Dockerfile, such as registry.example.com/coordd:VERSION.
image: ""
imagePullSecrets: []
# 1, 3, 5 or 7. Remove the members from the cluster before you reduce this.
replicas: 3
# Whether `helm install` creates a new, empty cluster. By default, it does only if it generates the secrets. An upgrade never does.
init: null
# A name such as "production", which the console and the command line show.
label: ""
# Further settings of `coordd serve`, such as {log-format: json}. An empty string removes a setting.
settings: {}
# Further DNS names by which clients call the nodes. A generated certificate lists those of the first installation.
hosts: []
clusterDomain: cluster.local

# TLS for clients and between the nodes.
tls: true
# Without access control, every client has full access. Confirm that in `settings`, as in {accept-access-gap: http}.
accessControl: true
# A Secret with a node's files from deploy/secrets.sh. If this is empty, the chart generates one.
existingSecret: ""
# Takes the certificates from cert-manager: {clientIssuer: {name: A}, peerIssuer: {name: B, kind: ClusterIssuer}}
certManager: {}
# Serves the etcd v3 API on port 2379.
etcd: false
# Serves ZooKeeper's client protocol on port 2181.
zookeeper: false
# Admits clients only from this namespace and from namespaces with the label coordd-clients=true.
networkPolicy: true
# Of the clients' Service: SingleStack, PreferDualStack or RequireDualStack.
ipFamilyPolicy: ""

storage: {size: 10Gi, className: ""}
# A node sizes its budgets by the memory limit. In production, request as much, or a busy pod is among the first to be evicted.
resources:
  requests: {cpu: 100m, memory: 128Mi}
  limits: {memory: 1Gi}
# The pause between two pods of an update. It should exceed the time for which clients cache the pods' DNS names.
minReadySeconds: 35
# Omits the job that checks each upgrade and rollback.
skipCheck: false

# The nodes prefer different machines and zones. With "required" (Kubernetes 1.26), a pod waits instead of sharing a machine while
# another eligible machine has fewer nodes. Do not set it if volumes tie two pods to one machine.
spread: preferred
# These two apply to the nodes. The constraints replace `spread`, and a podAntiAffinity replaces the chart's.
topologySpreadConstraints: []
affinity: {}

# These apply to the pods of the nodes and of the jobs.
nodeSelector: {}
tolerations: []
priorityClassName: ""
serviceAccountName: ""
podLabels: {}
podAnnotations: {}
podSecurityContext: {}
# Lets the platform choose the user and the group, instead of 7400.
openshift: false

commonLabels: {}
commonAnnotations: {}
serviceAnnotations: {}

backup:
  enabled: true
  schedule: "0 3 * * *"
  keep: 7
  # The volume needs space for one more backup than it keeps, and for an unpacked copy during validation.
  storage: {size: 80Gi, className: ""}
  # A Secret whose key "token" is an access token that may take backups. The job then gets no admin token.
  tokenSecret: ""
  # A shell command that receives each backup on its standard input, an image that has its programs, and its variables.
  pipe: ""
  image: ""
  env: []
  envFrom: []
  resources: {}
  # Whether each backup is validated. By default, it is unless you set backup.image, because an older coordd cannot validate a newer level.
  validate: null

# These objects need the Prometheus Operator.
monitoring:
  serviceMonitor: false
  # The alerts: --set-file monitoring.rules=deploy/monitoring/alerts.yml
  rules: ""
  # The labels by which your Prometheus selects these objects.
  labels: {}
  # A Secret whose key "token" may read /metrics. By default, the chart generates a token, unless you set existingSecret.
  # `operate.sh NAME metrics-token SECRET` creates such a Secret.
  tokenSecret: ""
