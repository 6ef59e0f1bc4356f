# Mounts kubeconfigs from the Secret fairlead-agent-kubeconfigs (one key per account) at /kubeconfigfiles.
# The agent's service account has no permissions, and its token is not mounted.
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
            automountServiceAccountToken: false
            containers:
              - name: agent
                volumeMounts:
                  - {name: kubeconfigs, mountPath: /kubeconfigfiles, readOnly: true}
            volumes:
              - name: kubeconfigs
                secret: {secretName: fairlead-agent-kubeconfigs, defaultMode: 0440}
