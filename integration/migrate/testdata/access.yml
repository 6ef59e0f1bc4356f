apiVersion: v1
kind: List
items:
- {apiVersion: v1, kind: Namespace, metadata: {name: shop}}
- {apiVersion: v1, kind: Namespace, metadata: {name: billing}}
- {apiVersion: v1, kind: Secret, metadata: {name: database, namespace: shop}}
- {apiVersion: v1, kind: Secret, metadata: {name: database, namespace: billing}}
- {apiVersion: v1, kind: Secret, metadata: {name: database, namespace: default}}

# The plural is irregular, so only discovery knows it.
- apiVersion: apiextensions.k8s.io/v1
  kind: CustomResourceDefinition
  metadata: {name: cacti.example.com}
  spec:
    group: example.com
    scope: Namespaced
    names: {plural: cacti, kind: Cactus}
    versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]

# The users of the built-in accounts.
- {apiVersion: v1, kind: ServiceAccount, metadata: {name: team, namespace: default}}
- apiVersion: rbac.authorization.k8s.io/v1
  kind: RoleBinding
  metadata: {name: team, namespace: shop}
  roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin}
  subjects: [{kind: ServiceAccount, name: team, namespace: default}]
- {apiVersion: v1, kind: ServiceAccount, metadata: {name: editor, namespace: default}}
- apiVersion: rbac.authorization.k8s.io/v1
  kind: RoleBinding
  metadata: {name: editor, namespace: shop}
  roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: edit}
  subjects: [{kind: ServiceAccount, name: editor, namespace: default}]
- {apiVersion: v1, kind: ServiceAccount, metadata: {name: reader, namespace: default}}
- apiVersion: rbac.authorization.k8s.io/v1
  kind: ClusterRoleBinding
  metadata: {name: reader}
  roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: view}
  subjects: [{kind: ServiceAccount, name: reader, namespace: default}]
- {apiVersion: v1, kind: ServiceAccount, metadata: {name: unlisted, namespace: default}}
- apiVersion: rbac.authorization.k8s.io/v1
  kind: RoleBinding
  metadata: {name: unlisted, namespace: default}
  roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: edit}
  subjects: [{kind: ServiceAccount, name: unlisted, namespace: default}]
