apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources: [service.yml]
configMapGenerator:
  - name: clouddriver-mariadb
    files: [files/clouddriver.yml]
patches:
  - target: {kind: Deployment, name: clouddriver}
    patch: |-
      - op: add
        path: /spec/template/spec/volumes/0/projected/sources/-
        value: {configMap: {name: clouddriver-mariadb, items: [{key: clouddriver.yml, path: mariadb/clouddriver.yml}]}}
      - op: add
        path: /spec/template/spec/containers/0/env/-
        value: {name: CLOUDDRIVER_MARIADB, value: password-from-base}
