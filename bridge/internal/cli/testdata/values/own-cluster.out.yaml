# Values for the fairlead-agent chart, converted from agent-k8s-full.

# TODO: set caPin to the CA pin shown by `fairlead status`.
# This is the address that the Armory agent used. While the Armory plugin is running, the bridges need a different one:
# use fairlead-grpc.spinnaker:9091 or its load balancer (see docs/guides/migrate-from-armory.md).
bridge:
    address: spinnaker.example.com:9091
    caPin: ""

# TODO: create this Secret with an enrollment token. The token must cover the accounts in this file and any
# dynamic accounts that the agent should serve: `fairlead token create --accounts NAME,PATTERN --uses 1 --ttl 1h`.
# The agent stores its key in certificateSecret. If a controller overwrites that Secret, choose another name.
token:
    certificateSecret: fairlead-agent-token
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

# TODO: set this to REGISTRY/fairlead-agent, the image that you pushed with `make push`; the Armory agent used private-reg/agent-k8s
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

# TODO: set config.zoneId if the Armory agent has dynamic accounts. Its zone was DEPLOYMENT_NAMESPACE.
# Run `fairlead migrate armory --plan --prepare` to see the zone.

# Copied from armory-agent.yml. Run `fairlead-agent config check` to find settings that behave differently.
config:
    kubernetes:
        retries:
            backOffMs: 5000
            maxRetries: 5
    logging:
        level: debug
    prometheus:
        enabled: true

# Omitted:
#   config.clouddriver.insecure: agents use TLS; set bridge.plaintext only if another layer encrypts the connection
#   image.tag: 1.0.44 is an Armory agent version
#   podLabels.app.kubernetes.io/name: reserved for the chart
#   namespace: pass it to Helm as --namespace spin-agent
