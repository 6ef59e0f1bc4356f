# Values of the chart fairlead-agent. `fairlead agent join` prints a command line with those that an agent needs at least:
# bridge.address, bridge.caPin, token and accounts. values.schema.json says what each may be.

bridge:
  # HOST:PORT of the bridges, or of the load balancer before them. Needed.
  address: ""
  # How the agent knows a bridge: the hash of its CA ("sha256:…", CA PIN of `fairlead status`; of several, with commas) ...
  caPin: ""
  # ... or a Secret with the CA's certificate, for bridges that have certificates of your own.
  ca: {secretName: "", key: ca.crt}
  # The name in the bridge's certificate, where it is not the host of the address.
  serverName: ""
  # Without TLS: only where something else encrypts (a service mesh).
  plaintext: false
  # TLS ends on the way (Envoy, a cloud load balancer): both sides prove themselves inside the stream. Needs caPin; ca is the proxy's then.
  proxied: false

# How a bridge knows the agent: an enrolment token, here or in a Secret that exists. One that was made with --uses needs certificateSecret too: the name of
# a Secret, made by the agent, in which it keeps its certificate; it gets a Role for that ...
token: {value: "", secretName: "", key: token, certificateSecret: ""}
# ... or a client certificate, in a Secret of type kubernetes.io/tls (cert-manager makes them) ...
clientCertificate: {secretName: ""}
# ... or a token of its own service account, for the audience that the bridge's agents.serviceAccounts names.
serviceAccountToken: {audience: "", expirationSeconds: 3600}

# The accounts, as armory-agent.yml has them (kubernetes.accounts). serviceAccount: true is the cluster that the agent runs in. An account
# that has its kubeconfig by one of the two keys below gets its kubeconfigFile by itself. A running agent follows changes of accounts: without any, all that it had leave Clouddriver.
accounts: []
# - name: prod-eu
#   serviceAccount: true

# Kubeconfigs of other clusters: a Secret with one key for each account that has no other credentials. Running agents follow it ...
kubeconfigSecret: ""
# ... or account -> the Secret and key that hold it. A change here starts new pods, which know nothing of accounts that are gone: take an account
# out of accounts first, and out of here when it has left Clouddriver.
kubeconfigs: {}
#  prod-us: {secretName: prod-us, key: kubeconfig}

# Everything else of armory-agent.yml; laid over what the values above say.
config: {}

replicas: 1

rbac:
  # Roles for the agent's own service account, and so for the accounts with serviceAccount: true; without such an account, extraRules alone.
  create: true
  # view: Clouddriver shows the cluster, and cannot change it.
  # deploy: and deploys workloads and what belongs to them.
  # admin: and everything else (cluster-admin).
  level: deploy
  # Only these namespaces, by Roles instead of a ClusterRole. Each account with serviceAccount: true must name no others
  # (namespaces), with onlyNamespacedResources: true.
  namespaces: []
  # Further rules beside those of the level, for instance for custom resources.
  extraRules: []
  # For config.kubernetes.impersonate: the agent may act as any user and group of the cluster. Restrict it by extraRules with resourceNames instead,
  # where that is too much.
  impersonate: false

serviceAccount: {create: true, name: "", annotations: {}}

# What happens at `helm uninstall`: the accounts leave Clouddriver, with what is cached of them. Without it they stay, stale.
uninstall: {removeAccounts: true}

image:
  repository: ghcr.io/fairlead/fairlead-agent
  # The chart's appVersion, if empty. A digest ("sha256:…") wins.
  tag: ""
  digest: ""
  pullPolicy: IfNotPresent
  # Secrets in the agent's namespace: [{name: registry}]
  pullSecrets: []

# The agent's way out. exclude is NO_PROXY; the API server of its own cluster is always in it.
proxy: {http: "", https: "", exclude: ""}
extraEnv: []

# The agent needs about 40 MiB, and 300 bytes for each object that it watches.
resources:
  requests: {cpu: 50m, memory: 128Mi}
  limits: {memory: 512Mi}

# minAvailable or maxUnavailable; only with more than one replica.
podDisruptionBudget: {enabled: true, minAvailable: 1}
# Others reach the agent's metrics alone, and not its pages, which name accounts and operations.
networkPolicy: {enabled: false}
# For the Prometheus Operator.
podMonitor: {enabled: false, interval: 30s, labels: {}}

podLabels: {}
podAnnotations: {}
nodeSelector: {}
tolerations: []
affinity: {}
topologySpreadConstraints: []
priorityClassName: ""
terminationGracePeriodSeconds: 30

nameOverride: ""
fullnameOverride: ""
