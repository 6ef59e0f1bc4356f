package kube

import (
	"regexp"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/proto/cats"
)

// This file interprets the spellings of a kind that kubectl accepts, without a cluster's discovery data.

// builtinKinds lists the kinds of Kubernetes by API group. Each kind is followed by its short names.
var builtinKinds = map[string]string{
	"": "ComponentStatus,cs ConfigMap,cm Endpoints,ep Event,ev LimitRange,limits Namespace,ns Node,no " +
		"PersistentVolume,pv PersistentVolumeClaim,pvc Pod,po PodTemplate ReplicationController,rc " +
		"ResourceQuota,quota Secret Service,svc ServiceAccount,sa",
	"admissionregistration.k8s.io": "MutatingAdmissionPolicy MutatingAdmissionPolicyBinding " +
		"MutatingWebhookConfiguration ValidatingAdmissionPolicy ValidatingAdmissionPolicyBinding " +
		"ValidatingWebhookConfiguration",
	"apiextensions.k8s.io":         "CustomResourceDefinition,crd,crds",
	"apiregistration.k8s.io":       "APIService",
	"apps":                         "ControllerRevision DaemonSet,ds Deployment,deploy ReplicaSet,rs StatefulSet,sts",
	"autoscaling":                  "HorizontalPodAutoscaler,hpa",
	"batch":                        "CronJob,cj Job",
	"certificates.k8s.io":          "CertificateSigningRequest,csr",
	"coordination.k8s.io":          "Lease",
	"discovery.k8s.io":             "EndpointSlice",
	"events.k8s.io":                "Event,ev",
	"flowcontrol.apiserver.k8s.io": "FlowSchema PriorityLevelConfiguration",
	"networking.k8s.io":            "IPAddress,ip Ingress,ing IngressClass NetworkPolicy,netpol ServiceCIDR",
	"node.k8s.io":                  "RuntimeClass",
	"policy":                       "PodDisruptionBudget,pdb PodSecurityPolicy,psp",
	"rbac.authorization.k8s.io":    "ClusterRole ClusterRoleBinding Role RoleBinding",
	"resource.k8s.io":              "DeviceClass ResourceClaim ResourceClaimTemplate ResourceSlice",
	"scheduling.k8s.io":            "PriorityClass,pc",
	"settings.k8s.io":              "PodPreset",
	"storage.k8s.io": "CSIDriver CSINode CSIStorageCapacity StorageClass,sc VolumeAttachment " +
		"VolumeAttributesClass,vac",
}

// namespacedKinds lists the kinds in builtinKinds whose objects are in a namespace, in lowercase.
const namespacedKinds = "configmap controllerrevision cronjob csistoragecapacity daemonset deployment endpoints " +
	"endpointslice event horizontalpodautoscaler ingress job lease limitrange networkpolicy persistentvolumeclaim " +
	"pod poddisruptionbudget podpreset podtemplate replicaset replicationcontroller resourceclaim " +
	"resourceclaimtemplate resourcequota role rolebinding secret service serviceaccount statefulset"

// builtinKind is a kind of Kubernetes, with the API groups that serve it.
type builtinKind struct {
	name   string
	groups []string
}

// builtinKindsByName is indexed by singular, plural and short name, in lowercase.
var builtinKindsByName = func() map[string]builtinKind {
	index := map[string]builtinKind{}
	for group, kinds := range builtinKinds {
		for kind := range strings.FieldsSeq(strings.ToLower(kinds)) {
			names := strings.Split(kind, ",")
			for _, name := range append(names, Plural(names[0])) {
				index[name] = builtinKind{names[0], append(index[name].groups, group)}
			}
		}
	}
	return index
}()

var versionPattern = regexp.MustCompile(`^(v\d+((alpha|beta)\d+)?)?$`)

// KindName is a spelling of a kind: NAME, NAME.GROUP or NAME.VERSION.GROUP in any case. NAME is a singular, plural or
// short name. GROUP can be any prefix of the API group, including the empty one.
type KindName struct {
	name string
	// qualifier follows the name. group is the qualifier without a leading Kubernetes version, such as "v1.".
	qualifier, group string
}

// ParseKindName parses a kind from a command, a Ref or an account's settings.
func ParseKindName(kind string) KindName {
	name, qualifier, _ := strings.Cut(strings.ToLower(kind), ".")
	if version, group, found := strings.Cut(qualifier, "."); found && versionPattern.MatchString(version) {
		return KindName{name, qualifier, group}
	}
	return KindName{name, qualifier, qualifier}
}

// IsBuiltin reports whether k names a kind of Kubernetes, with its complete API group or without one.
func (k KindName) IsBuiltin() bool {
	builtin, found := builtinKindsByName[k.name]
	return found && (k.group == "" || slices.Contains(builtin.groups, k.group))
}

// Is reports whether k is the singular or plural name of a kind, such as "CronTab.example.com", with its complete API
// group or without one.
func (k KindName) Is(kind string) bool {
	name, group, _ := strings.Cut(strings.ToLower(kind), ".")
	return (k.name == name || k.name == Plural(name)) && (k.group == "" || k.group == group || k.qualifier == group)
}

// nativeType returns Clouddriver's built-in type for k, or "". Clouddriver treats the Event of events.k8s.io as a
// custom kind.
func (k KindName) nativeType() cats.Type {
	if t := cats.ParseType(builtinKindsByName[k.name].name + "." + k.group); k.IsBuiltin() && t.Native() {
		return t
	}
	return ""
}

// IsNamespacedBuiltin reports whether k certainly names a kind of Kubernetes whose objects are in a namespace.
func (k KindName) IsNamespacedBuiltin() bool {
	return slices.Contains(strings.Fields(namespacedKinds), k.exactBuiltinName())
}

// IsNamespaceKind reports whether k certainly names the kind Namespace.
func (k KindName) IsNamespaceKind() bool { return k.exactBuiltinName() == "namespace" }

// HasGroup reports whether k includes an API group.
func (k KindName) HasGroup() bool { return k.group != "" }

// exactBuiltinName returns the singular name of the kind of Kubernetes that k names, or "". A version without a group,
// as in "roles.v1beta1.", can select a custom kind of the same name.
func (k KindName) exactBuiltinName() string {
	if !k.IsBuiltin() || k.group == "" && k.qualifier != "" && k.qualifier != "v1." {
		return ""
	}
	return builtinKindsByName[k.name].name
}
