# Values for the fairlead-agent chart, converted from agent-k8s-full.

# TODO: set caPin to the CA pin shown by `fairlead status`.
# This is the address that the Armory agent used. While the Armory plugin is running, the bridges need a different one:
# use fairlead-grpc.spinnaker:9091 or its load balancer (see docs/guides/migrate-from-armory.md).
bridge:
    address: spin-clouddriver-grpc:9091
    caPin: ""

# TODO: create this Secret with an enrollment token. The token must cover the accounts in this file and any
# dynamic accounts that the agent should serve: `fairlead token create --accounts NAME,PATTERN --uses 1 --ttl 1h`.
# The agent stores its key in certificateSecret. If a controller overwrites that Secret, choose another name.
token:
    certificateSecret: fairlead-agent-token
    secretName: fairlead-agent-token

accounts:
    - name: account1
      serviceAccount: true

# TODO: set image.repository to REGISTRY/fairlead-agent, the image that you pushed with `make push`
image: {}

# TODO: set config.zoneId if the Armory agent has dynamic accounts. Its zone was DEPLOYMENT_NAMESPACE.
# Run `fairlead migrate armory --plan --prepare` to see the zone.
