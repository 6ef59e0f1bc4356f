# Enables Fiat with two trial users. Gate then trusts the user name in a header, so this component omits the Ingress.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
configMapGenerator:
  - name: spinnaker
    behavior: merge
    literals:
      - "spinnaker-local.yml=services.fiat.enabled: true"
  - name: fiat
    behavior: merge
    files: [fiat-local.yml, users.yml]
  - name: gate
    behavior: merge
    files: [gate-local.yml]
patches:
  - patch: |
      $patch: delete
      apiVersion: networking.k8s.io/v1
      kind: Ingress
      metadata: {name: spinnaker-ingress, namespace: spinnaker}
