# Values of the chart fairlead-agent, made of those of agent-k8s-full.

# To add: caPin, the CA PIN that `fairlead status` shows.
# This address is the former agent's. While Armory's plugin runs it leads there, and the bridges have another:
# fairlead-grpc.spinnaker:9091, or its load balancer (docs/migrate-from-armory.md).
bridge:
    address: spin-clouddriver-grpc:9091
    caPin: ""

# To add: this Secret, with the agent's token. It must cover the accounts in this file and the dynamic ones
# that the agent is to get: `fairlead token create --accounts NAME,PATTERN`.
token:
    secretName: fairlead-agent-token

accounts:
    - name: account1
      serviceAccount: true

# To add, if the former agent has dynamic accounts: config.zoneId. Its zone was DEPLOYMENT_NAMESPACE,
# and `fairlead migrate armory --plan --prepare` shows it.
