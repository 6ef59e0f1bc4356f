# Infrastructure mode: the agent runs in a separate cluster and uses kubeconfigs to access the target clusters.
# Edit fairlead-agent.yml, write the token from `fairlead token create` to the file named token, then run:
#   kubectl apply -k ../namespace && kubectl apply -k .
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: fairlead
resources:
  - ../base
components:
  - ../components/kubeconfigs
  # For kubeconfigs in Vault, add ../components/vault; see docs/reference/credentials.md.
generatorOptions:
  # If Spinnaker deploys the agent, it must not rename the files that the running agent reloads.
  annotations: {strategy.spinnaker.io/versioned: "false"}
configMapGenerator:
  # The name has no hash suffix, so the running agent reloads account changes. A few settings require
  # `kubectl rollout restart`; see docs/reference/accounts.md#configuration-reloads.
  - name: fairlead-agent
    files: [fairlead-agent.yml]
    options: {disableNameSuffixHash: true}
secretGenerator:
  - name: fairlead-agent-token
    files: [token]
  # One file per account, named after the account.
  - name: fairlead-agent-kubeconfigs
    files: [kubeconfigs/CLUSTER]
    options: {disableNameSuffixHash: true}
