# Values of the chart fairlead-agent, made of those of agent-k8s-full.

# To add: caPin, the CA PIN that `fairlead status` shows.
# This address is the former agent's. While Armory's plugin runs it leads there, and the bridges have another:
# fairlead-grpc.spinnaker:9091, or its load balancer (docs/migrate-from-armory.md).
bridge:
    address: spinnaker.example.com:9091
    caPin: ""

# To add: this Secret, with the agent's token. It must cover the accounts in this file and the dynamic ones
# that the agent is to get: `fairlead token create --accounts NAME,PATTERN`.
token:
    secretName: fairlead-agent-token

accounts:
    - name: shop-eu
      permissions:
        - READ:
            - ops
        - WRITE:
            - ops
      serviceAccount: true
    - name: shop-us
      permissions:
        READ: null
      serviceAccount: true

# To do: where you keep ghcr.io/fairlead/fairlead-agent; the former agent's was private-reg/agent-k8s
image:
    pullPolicy: IfNotPresent
    pullSecrets:
        - name: regcred

proxy:
    exclude: localhost,127.0.0.1,*.spinnaker
    http: corp.proxy.com:8080
    https: corp.proxy.com:443

extraEnv:
    - name: LOG_LEVEL
      value: debug
    - name: VAULT_TOKEN
      valueFrom:
        secretKeyRef:
            key: token
            name: vault

replicas: 2

podLabels:
    number: "4711"
    team: shop

podAnnotations:
    sidecar.istio.io/inject: "false"

resources:
    requests:
        cpu: 200m
        memory: 500Mi

# To add, if the former agent has dynamic accounts: config.zoneId. Its zone was DEPLOYMENT_NAMESPACE,
# and `fairlead migrate armory --plan --prepare` shows it.

# As armory-agent.yml had it. `fairlead-agent config check` says what in it means something else now.
config:
    kubernetes:
        retries:
            backOffMs: 5000
            maxRetries: 5
    logging:
        level: debug
    prometheus:
        enabled: true

# Left out:
#   config.clouddriver.insecure: agents speak TLS; bridge.plaintext is for where something else encrypts
#   image.tag: 1.0.44 is a version of the former agent
#   podLabels.app.kubernetes.io/name: the chart sets it
#   namespace: say it to Helm: --namespace spin-agent
