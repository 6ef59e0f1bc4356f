# Agent mode: the agent runs in the target cluster and uses its own service account.
# Edit fairlead-agent.yml, write the token from `fairlead token create` to the file named token, then run:
#   kubectl apply -k ../namespace && kubectl apply -k .
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: fairlead
resources:
  - ../base
components:
  - ../components/rbac-deploy   # or rbac-view, rbac-admin
  # On OpenShift, add ../components/openshift.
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
replacements:
  # Cluster-wide RBAC names include the namespace, so that several agents can run in one cluster.
  - source: {kind: ServiceAccount, name: fairlead-agent, fieldPath: metadata.namespace}
    targets:
      - select: {group: rbac.authorization.k8s.io}
        fieldPaths: [metadata.name]
        options: {delimiter: ".", index: 1}
      - select: {group: rbac.authorization.k8s.io, kind: ClusterRoleBinding}
        reject: [{name: "fairlead-agent-admin.*"}]
        fieldPaths: [roleRef.name]
        options: {delimiter: ".", index: 1}
