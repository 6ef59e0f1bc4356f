# Values of the chart fairlead-agent, made of those of agent-k8s-full.

# To add: caPin, the CA PIN that `fairlead status` shows.
# To do: HOST:PORT of the bridges; the former agent came through Armory Cloud
bridge:
    address: ""
    caPin: ""

# To add: either secretName, a Secret of type kubernetes.io/tls with the former client certificate,
# or the token below; not both.
clientCertificate:
    secretName: ""

# To add: this Secret, with the agent's token. It must cover the accounts in this file and the dynamic ones
# that the agent is to get: `fairlead token create --accounts NAME,PATTERN`.
token:
    secretName: fairlead-agent-token

# To do: kubeconfigs.broken is left out: it names no secret, or no account
# To do: third: its kubeconfig was in /somewhere/else; name the Secret that holds it in kubeconfigs.third
# To do: fifth: its kubeconfigContents are left out; put the kubeconfig into a Secret, and name that in kubeconfigs.fifth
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

# To add, if the former agent has dynamic accounts: config.zoneId. Its zone was DEPLOYMENT_NAMESPACE,
# and `fairlead migrate armory --plan --prepare` shows it.

# As armory-agent.yml had it. `fairlead-agent config check` says what in it means something else now.
config:
    logging:
        format: json
        level: debug
    server:
        port: 8083

# Left out:
#   hub: Armory Cloud is no more
#   config.clouddriver.tls.insecureSkipVerify: the bridge's certificate is always verified
#   config.clouddriver.auth.token: would stand in a ConfigMap for everybody to read
#   accountName: the accounts have names of their own
#   config.server.host: the kubelet asks for health at the pod's address
#   config.logging.file: the container's file system is read-only; the log is on standard error
#   sidecars: has no counterpart
