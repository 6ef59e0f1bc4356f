# Authenticates the agent with a client certificate instead of an enrollment token. Mounts the Secret fairlead-agent-client
# (type kubernetes.io/tls, for example from cert-manager) at /etc/fairlead/client. In fairlead-agent.yml, replace clouddriver.auth with:
#   clouddriver.tls: {pin: "PIN", clientCertFile: /etc/fairlead/client/tls.crt, clientKeyFile: /etc/fairlead/client/tls.key}
# Remove the secretGenerator from kustomization.yaml. List the certificate's accounts in agents.certificates in the
# bridge configuration (see docs/reference/access.md#agent-certificates).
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
            containers:
              - name: agent
                volumeMounts:
                  - {name: client, mountPath: /etc/fairlead/client, readOnly: true}
                  - {$patch: delete, mountPath: /etc/fairlead/token}
            volumes:
              - name: client
                secret: {secretName: fairlead-agent-client, defaultMode: 0440}
              - {$patch: delete, name: token}
