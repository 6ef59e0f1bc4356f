apiVersion: v1
kind: List
items:
- {apiVersion: v1, kind: Namespace, metadata: {name: shop}}
- {apiVersion: v1, kind: Namespace, metadata: {name: other}}
- apiVersion: apiextensions.k8s.io/v1
  kind: CustomResourceDefinition
  metadata: {name: services.example.com}
  spec:
    group: example.com
    scope: Namespaced
    names: {plural: services, kind: Service}
    versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]
- apiVersion: rbac.authorization.k8s.io/v1
  kind: RoleBinding
  metadata: {name: limited, namespace: shop}
  roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: reader}
  subjects: [{kind: User, name: limited}]

# Deployed by Spinnaker.
- apiVersion: rbac.authorization.k8s.io/v1
  kind: ClusterRole
  metadata:
    name: reader
    labels: &labels {app.kubernetes.io/managed-by: spinnaker-suffix}
    annotations: {artifact.spinnaker.io/type: kubernetes/clusterRole, artifact.spinnaker.io/name: reader}
  rules: [{apiGroups: ["", apps], resources: [deployments, pods/log], verbs: [get, list]}]
- apiVersion: v1
  kind: Secret
  metadata:
    name: login-v000
    namespace: other
    labels: *labels
    annotations: {artifact.spinnaker.io/type: kubernetes/secret, artifact.spinnaker.io/name: login, note: hunter2}
  stringData: {password: hunter2}
- apiVersion: apps/v1
  kind: Deployment
  metadata:
    name: web
    namespace: shop
    labels: *labels
    annotations: &web {artifact.spinnaker.io/type: kubernetes/deployment, artifact.spinnaker.io/name: web}
  spec:
    selector: {matchLabels: *labels}
    template:
      metadata: {labels: *labels, annotations: *web}
      spec: {containers: [{name: web, image: web}]}
- apiVersion: example.com/v1
  kind: Service
  metadata:
    name: custom
    namespace: shop
    labels: *labels
    annotations: &custom {artifact.spinnaker.io/type: kubernetes/Service.example.com, artifact.spinnaker.io/name: custom}

# Children, in addition to those of the Deployment. The garbage collector ignores an owner of an unknown kind.
- {apiVersion: v1, kind: ConfigMap, metadata: {name: labeled, namespace: shop, labels: *labels}}
- {apiVersion: v1, kind: ConfigMap, metadata: {name: web, namespace: shop, labels: *labels, annotations: *web}}
- apiVersion: v1
  kind: Service
  metadata:
    name: custom
    namespace: shop
    labels: *labels
    annotations: *custom
    ownerReferences: [{apiVersion: example.com/v1, kind: Route, name: custom, uid: "1"}]
  spec: {clusterIP: None}

# An unavailable metrics API.
- apiVersion: apiregistration.k8s.io/v1
  kind: APIService
  metadata: {name: v1beta1.metrics.k8s.io}
  spec: {group: metrics.k8s.io, version: v1beta1, groupPriorityMinimum: 1, versionPriority: 1, service: {namespace: shop, name: missing}}
