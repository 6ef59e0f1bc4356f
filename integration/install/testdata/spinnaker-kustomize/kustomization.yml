# The layout of spinnaker-kustomize in Spinnaker 2026.2.3, reduced to two services and to what Fairlead depends on.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: spinnaker
resources: [base]
components: [components/mariadb]
labels:
  - pairs: {app.kubernetes.io/part-of: spinnaker}
    includeSelectors: true
