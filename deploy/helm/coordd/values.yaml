# Required: the image that you built from deploy/Dockerfile, such as registry.example.com/coordd:0.7.0.
image: ""
imagePullSecrets: []
# 1, 3, 5 or 7. Remove the members from the cluster before you reduce this.
replicas: 3
# A name such as "production", which the console and the command line show.
label: ""
# Further settings of `coordd serve`, such as {log-format: json}.
settings: {}
# Further DNS names by which clients call the nodes. A generated certificate lists those of the first installation.
hosts: []
clusterDomain: cluster.local

# TLS for clients and between the nodes.
tls: true
accessControl: true
# A Secret with a node's files from deploy/secrets.sh. If this is empty, the chart generates one.
existingSecret: ""
# Serves the etcd v3 API on port 2379.
etcd: false
# Admits clients only from this namespace and from namespaces with the label coordd-clients=true.
networkPolicy: true

storage: {size: 10Gi, className: ""}
resources:
  requests: {cpu: 100m, memory: 128Mi}
  limits: {memory: 1Gi}
nodeSelector: {}
tolerations: []

backup:
  enabled: true
  schedule: "0 3 * * *"
  keep: 7
  # The volume needs space for one more backup than it keeps.
  storage: {size: 80Gi, className: ""}

# These objects need the Prometheus Operator.
monitoring:
  serviceMonitor: false
  # The alerts: --set-file monitoring.rules=deploy/monitoring/alerts.yml
  rules: ""
  # The labels by which your Prometheus selects these objects.
  labels: {}
  # If /metrics is protected: a Secret whose key "token" is an access token that may read it.
  tokenSecret: ""
