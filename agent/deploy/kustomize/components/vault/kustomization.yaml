# Lets the agent read kubeconfigs from Vault (see docs/reference/credentials.md). List this component last.
# Mounts the service account token for the KUBERNETES auth method. Also mounts the optional Secret fairlead-agent-vault at
# /etc/fairlead/vault, for a CA, a token or a secret ID.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - target: {kind: Deployment, name: fairlead-agent}
    patch: |-
      apiVersion: apps/v1
      kind: Deployment
      metadata: {name: fairlead-agent}
      spec:
        template:
          spec:
            automountServiceAccountToken: true
            containers:
              - name: agent
                volumeMounts:
                  - {name: vault, mountPath: /etc/fairlead/vault, readOnly: true}
            volumes:
              - name: vault
                secret: {secretName: fairlead-agent-vault, optional: true, defaultMode: 0440}
