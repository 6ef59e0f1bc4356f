# Values for the fairlead-agent chart, converted from agent-k8s-full.

# TODO: set caPin to the CA pin shown by `fairlead status`.
# TODO: set the HOST:PORT of the bridges; the Armory agent connected through Armory Cloud
bridge:
    address: ""
    caPin: ""

# TODO: either set secretName to a kubernetes.io/tls Secret with the existing client certificate,
# and delete the token section, or keep that section and leave secretName empty.
clientCertificate:
    secretName: ""

# TODO: create this Secret with an enrollment token. The token must cover the accounts in this file and any
# dynamic accounts that the agent should serve: `fairlead token create --accounts NAME,PATTERN --uses 1 --ttl 1h`.
# The agent stores its key in certificateSecret. If a controller overwrites that Secret, choose another name.
token:
    certificateSecret: fairlead-agent-token
    secretName: fairlead-agent-token

# TODO: kubeconfigs.broken was omitted because it has no secret or its account name is invalid
# TODO: third: store the kubeconfig /somewhere/else in a Secret and reference the Secret in kubeconfigs.third
# TODO: fifth: kubeconfigContents was omitted; store the kubeconfig in a Secret and reference the Secret in kubeconfigs.fifth
accounts:
    - name: account1
      omitNamespaces:
        - kube-system
    - name: third
    - kubeconfigFile: encryptedFile:k8s!n:fourth!k:config
      name: fourth
    - name: fifth
    - name: account2

kubeconfigs:
    account1:
        key: config
        secretName: kubeconfig
    account2:
        key: other
        secretName: kubeconfig

# TODO: set image.repository to REGISTRY/fairlead-agent, the image that you pushed with `make push`
image: {}

# TODO: set config.zoneId if the Armory agent has dynamic accounts. Its zone was DEPLOYMENT_NAMESPACE.
# Run `fairlead migrate armory --plan --prepare` to see the zone.

# Copied from armory-agent.yml. Run `fairlead-agent config check` to find settings that behave differently.
config:
    logging:
        format: json
        level: debug
    server:
        port: 8083

# Omitted:
#   hub: Armory Cloud has been shut down
#   config.clouddriver.tls.insecureSkipVerify: the bridge's certificate is always verified
#   config.clouddriver.auth.token: a ConfigMap must not contain secrets
#   accountName: the accounts are already named
#   config.server.host: kubelet probes must reach the agent at the pod IP
#   config.logging.file: the container file system is read-only; logs go to standard error
#   sidecars: no equivalent
