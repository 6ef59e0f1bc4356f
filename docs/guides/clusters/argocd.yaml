# One Application for each Argo CD cluster that has the labels fleet=edge and region.
apiVersion: argoproj.io/v1alpha1
kind: ApplicationSet
metadata:
  name: fairlead-agent
  namespace: argocd
spec:
  goTemplate: true
  goTemplateOptions: [missingkey=error]
  generators:
    - clusters:
        selector:
          matchLabels: {fleet: edge}
  template:
    metadata:
      name: "fairlead-agent-{{ .nameNormalized }}"
    spec:
      project: default
      destination:
        server: "{{ .server }}"
        namespace: fairlead
      sources:
        - repoURL: REGISTRY/charts
          chart: fairlead-agent
          targetRevision: VERSION
          helm:
            releaseName: fairlead-agent
            valueFiles: [$fleet/fairlead/values.yaml]
            parameters:
              - {name: "accounts[0].name", value: "{{ .name }}", forceString: true}
              - {name: "accounts[0].labels.region", value: "{{ .metadata.labels.region }}", forceString: true}
        - repoURL: https://git.example.com/platform/fleet.git
          targetRevision: main
          ref: fleet
      syncPolicy:
        automated: {prune: true, selfHeal: true}
