# Values for the fairlead-agent chart. `fairlead agent join` prints a Helm command with the required values:
# bridge.address, bridge.caPin, token and accounts. Values are validated against values.schema.json.

bridge:
  # Address of the bridges or their load balancer, as HOST:PORT. Required.
  address: ""
  # CA pin that verifies the bridge ("sha256:…", from `fairlead status`). Separate multiple pins with commas.
  caPin: ""
  # Alternative to caPin for bridges that use your own certificates: a Secret with the CA certificate.
  ca: {secretName: "", key: ca.crt}
  # Server name in the bridge certificate, if it differs from the host in address.
  serverName: ""
  # Disable TLS. Use this only if the traffic is already encrypted, for example by a service mesh.
  plaintext: false
  # Set if a proxy (such as Envoy or a cloud load balancer) terminates TLS. The agent and the bridge then authenticate
  # each other inside the gRPC stream. Requires caPin. In this mode, ca is the CA of the proxy.
  proxied: false

# The agent authenticates with one of token, clientCertificate and serviceAccountToken.
# Enrollment token, either inline (value) or in an existing Secret (secretName).
# A token created with --uses also requires certificateSecret, the name of a Secret in which the agent stores
# its key and certificate. Use the token's Secret, unless a controller overwrites it. With any other name, the
# agent creates the Secret, so the chart also allows the agent to create Secrets in its namespace.
token: {value: "", secretName: "", key: token, certificateSecret: ""}
# Client certificate in a Secret of type kubernetes.io/tls, for example from cert-manager.
clientCertificate: {secretName: ""}
# Service account token. The audience must match agents.serviceAccounts in the bridge configuration.
serviceAccountToken: {audience: "", expirationSeconds: 3600}

# Accounts, in the format of kubernetes.accounts in armory-agent.yml. Set serviceAccount: true for the cluster that the
# agent runs in. The chart sets kubeconfigFile automatically for accounts that use kubeconfigSecret or kubeconfigs.
# An account that replaces a built-in account inherits the settings that it does not set.
# A running agent reloads this list. An empty list removes all of the agent's accounts from Clouddriver.
accounts: []
# - name: prod-eu
#   serviceAccount: true
#   defaultNamespace: default  # For manifests without a namespace. A new account otherwise uses the agent's namespace.

# Secret with kubeconfigs for other clusters, with one key for each account that has no other credentials.
# If an account name is not a valid Secret key, set the account's kubeconfigFile to /kubeconfigfiles/KEY.
# Running agents reload the Secret when it changes.
kubeconfigSecret: ""
# Alternative to kubeconfigSecret: a map from account name to the Secret and key that contain its kubeconfig.
# Changing this map restarts the pods, and new pods cannot detect removed accounts. To remove an account, first delete
# it from accounts. Delete it from this map after it has disappeared from Clouddriver.
kubeconfigs: {}
#  prod-us: {secretName: prod-us, key: kubeconfig}

# Additional agent configuration (armory-agent.yml). These settings override the values above.
config: {}
#  secrets:
#    vault: {url: "https://vault.example.com:8200", authMethod: KUBERNETES, role: fairlead}

replicas: 1

rbac:
  # Create RBAC roles for the agent's service account, which accounts with serviceAccount: true use.
  # If there is no such account, only extraRules are granted.
  create: true
  # none: only extraRules.
  # view: read-only access.
  # deploy: view, plus permission to deploy workloads and related resources.
  # admin: full access (cluster-admin).
  level: deploy
  # Limit access to these namespaces, using Roles instead of a ClusterRole. An account with serviceAccount: true gets
  # onlyNamespacedResources: true and these namespaces, unless it lists some of them in its namespaces setting.
  # For access to the whole cluster, omit the key instead of leaving it empty.
  # namespaces: [shop, checkout]
  # Additional RBAC rules, for example for custom resources.
  extraRules: []
  # Allow the agent to impersonate any user or group, for config.kubernetes.impersonate.
  # To allow only specific users or groups, use extraRules with resourceNames instead.
  impersonate: false

serviceAccount: {create: true, name: "", annotations: {}}

# Remove the accounts and their cached resources from Clouddriver on `helm uninstall`.
# If false, or with `helm template` or Argo CD, the accounts remain in Clouddriver as disconnected.
uninstall: {removeAccounts: true}

image:
  # In a checkout, the repository and the chart's appVersion are placeholders that are not published. Set repository
  # and tag to the image that `make push` published, or install the chart that it published.
  repository: ghcr.io/fairlead/fairlead-agent
  # Defaults to the chart's appVersion. A digest ("sha256:…") takes precedence over the tag.
  tag: ""
  digest: ""
  pullPolicy: IfNotPresent
  # Image pull Secrets in the agent's namespace, for example [{name: registry}].
  pullSecrets: []

# Outbound proxy. exclude sets NO_PROXY, which always includes the API server of the agent's own cluster.
proxy: {http: "", https: "", exclude: ""}
extraEnv: []
# Additional volumes and mounts, for example for the files in config.secrets.vault.
extraVolumes: []
# - {name: vault, secret: {secretName: fairlead-agent-vault, defaultMode: 0440}}
extraVolumeMounts: []
# - {name: vault, mountPath: /etc/fairlead/vault, readOnly: true}

# The agent needs about 40 MiB of memory, plus 300 bytes for each watched resource.
resources:
  requests: {cpu: 50m, memory: 128Mi}
  limits: {memory: 512Mi}

# Set minAvailable or maxUnavailable. Applies only with more than one replica.
podDisruptionBudget: {enabled: true, minAvailable: 1}
# Allow ingress only to the metrics port. The other endpoints expose account names and operations.
networkPolicy: {enabled: false}
# Create a PodMonitor for the Prometheus Operator.
podMonitor: {enabled: false, interval: 30s, labels: {}}

# Omit the default runAsUser, runAsGroup and fsGroup, so that OpenShift can assign them: true, false or auto.
# auto detects the API security.openshift.io/v1, which `helm template` cannot do.
openshift: auto
# Fields that override the pod's defaults: runAsNonRoot, the RuntimeDefault seccomp profile, and runAsUser, runAsGroup
# and fsGroup 65532. The agent reads its Secrets through fsGroup or group 0.
podSecurityContext: {}
# Fields that override the container's defaults: a read-only root file system, no privilege escalation and no capabilities.
securityContext: {}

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
