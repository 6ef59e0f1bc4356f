package embedded

import (
	"reflect"

	appsv1 "k8s.io/api/apps/v1"
	autoscalingv2 "k8s.io/api/autoscaling/v2"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	networkingv1 "k8s.io/api/networking/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	schedulingv1 "k8s.io/api/scheduling/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
)

// setDefaults fills in the unset fields of o, as the API server does when it decodes an object.
func setDefaults(o object) {
	if value := reflect.ValueOf(o); value.Elem().Type().PkgPath() != unstructuredPackage {
		walkStructs(value, setStructDefaults)
	}
}

const unstructuredPackage = "k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

// walkStructs calls visit with a pointer to each k8s.io/api struct in value, innermost first.
func walkStructs(value reflect.Value, visit func(part any)) {
	switch value.Kind() {
	case reflect.Pointer:
		if !value.IsNil() {
			walkStructs(value.Elem(), visit)
		}
	case reflect.Slice:
		if kind := value.Type().Elem().Kind(); kind != reflect.Struct && kind != reflect.Pointer {
			return
		}
		for i := range value.Len() {
			walkStructs(value.Index(i), visit)
		}
	case reflect.Struct:
		if !value.CanAddr() || value.Type().PkgPath() == "k8s.io/apimachinery/pkg/apis/meta/v1" {
			return
		}
		for i := range value.NumField() {
			if value.Type().Field(i).IsExported() {
				walkStructs(value.Field(i), visit)
			}
		}
		visit(value.Addr().Interface())
	}
}

// setIfZero sets field to value if field has the zero value.
func setIfZero[T comparable](field *T, value T) {
	var zero T
	if *field == zero {
		*field = value
	}
}

func setIfNil[T any](field **T, value T) {
	if *field == nil {
		*field = &value
	}
}

func setStructDefaults(part any) {
	switch part := part.(type) {
	case *appsv1.Deployment:
		setDeploymentDefaults(&part.Spec)
	case *appsv1.ReplicaSet:
		setIfNil(&part.Spec.Replicas, 1)
	case *appsv1.StatefulSet:
		setStatefulSetDefaults(&part.Spec)
	case *appsv1.DaemonSet:
		setDaemonSetDefaults(&part.Spec)
		if part.Annotations[appsv1.DeprecatedTemplateGeneration] == "" {
			metav1.SetMetaDataAnnotation(&part.ObjectMeta, appsv1.DeprecatedTemplateGeneration, "0")
		}
	case *batchv1.Job:
		setJobDefaults(&part.Spec)
		if len(part.Labels) == 0 {
			part.Labels = part.Spec.Template.Labels
		}
	case *batchv1.CronJob:
		setIfZero(&part.Spec.ConcurrencyPolicy, batchv1.AllowConcurrent)
		setIfNil(&part.Spec.Suspend, false)
		setIfNil(&part.Spec.SuccessfulJobsHistoryLimit, 3)
		setIfNil(&part.Spec.FailedJobsHistoryLimit, 1)
	case *corev1.ReplicationController:
		setIfNil(&part.Spec.Replicas, 1)
		if part.Spec.Template != nil && len(part.Spec.Selector) == 0 {
			part.Spec.Selector = part.Spec.Template.Labels
		}
	case *corev1.Service:
		setServiceDefaults(&part.Spec)
	case *corev1.Secret:
		setIfZero(&part.Type, corev1.SecretTypeOpaque)
	case *corev1.Namespace:
		if part.Name != "" {
			if part.Labels == nil {
				part.Labels = map[string]string{}
			}
			part.Labels[corev1.LabelMetadataName] = part.Name
		}
	case *corev1.EndpointPort:
		setIfZero(&part.Protocol, corev1.ProtocolTCP)
	case *corev1.PersistentVolumeSpec:
		setIfZero(&part.PersistentVolumeReclaimPolicy, corev1.PersistentVolumeReclaimRetain)
		setIfNil(&part.VolumeMode, corev1.PersistentVolumeFilesystem)
	case *corev1.PersistentVolumeClaimSpec:
		setIfNil(&part.VolumeMode, corev1.PersistentVolumeFilesystem)
	case *autoscalingv2.HorizontalPodAutoscalerSpec:
		setIfNil(&part.MinReplicas, 1)
	case *discoveryv1.EndpointPort:
		setIfNil(&part.Name, "")
		setIfNil(&part.Protocol, corev1.ProtocolTCP)
	case *networkingv1.NetworkPolicySpec:
		if part.PolicyTypes == nil {
			part.PolicyTypes = []networkingv1.PolicyType{networkingv1.PolicyTypeIngress}
			if part.Egress != nil {
				part.PolicyTypes = append(part.PolicyTypes, networkingv1.PolicyTypeEgress)
			}
		}
	case *networkingv1.NetworkPolicyPort:
		setIfNil(&part.Protocol, corev1.ProtocolTCP)
	case *rbacv1.RoleRef:
		setIfZero(&part.APIGroup, rbacv1.GroupName)
	case *rbacv1.Subject:
		if part.Kind != rbacv1.ServiceAccountKind {
			setIfZero(&part.APIGroup, rbacv1.GroupName)
		}
	case *schedulingv1.PriorityClass:
		setIfNil(&part.PreemptionPolicy, corev1.PreemptLowerPriority)
	case *storagev1.StorageClass:
		setIfNil(&part.ReclaimPolicy, corev1.PersistentVolumeReclaimDelete)
		setIfNil(&part.VolumeBindingMode, storagev1.VolumeBindingImmediate)
	default:
		setPodStructDefaults(part)
	}
}

func setDeploymentDefaults(spec *appsv1.DeploymentSpec) {
	setIfNil(&spec.Replicas, 1)
	setIfNil(&spec.RevisionHistoryLimit, 10)
	setIfNil(&spec.ProgressDeadlineSeconds, 600)
	setIfZero(&spec.Strategy.Type, appsv1.RollingUpdateDeploymentStrategyType)
	if spec.Strategy.Type == appsv1.RollingUpdateDeploymentStrategyType {
		setIfNil(&spec.Strategy.RollingUpdate, appsv1.RollingUpdateDeployment{})
		setIfNil(&spec.Strategy.RollingUpdate.MaxUnavailable, intstr.FromString("25%"))
		setIfNil(&spec.Strategy.RollingUpdate.MaxSurge, intstr.FromString("25%"))
	}
}

func setStatefulSetDefaults(spec *appsv1.StatefulSetSpec) {
	setIfNil(&spec.Replicas, 1)
	setIfNil(&spec.RevisionHistoryLimit, 10)
	setIfZero(&spec.PodManagementPolicy, appsv1.OrderedReadyPodManagement)
	setIfZero(&spec.UpdateStrategy.Type, appsv1.RollingUpdateStatefulSetStrategyType)
	if spec.UpdateStrategy.Type == appsv1.RollingUpdateStatefulSetStrategyType {
		setIfNil(&spec.UpdateStrategy.RollingUpdate, appsv1.RollingUpdateStatefulSetStrategy{})
		setIfNil(&spec.UpdateStrategy.RollingUpdate.Partition, 0)
		setIfNil(&spec.UpdateStrategy.RollingUpdate.MaxUnavailable, intstr.FromInt32(1))
	}
	setIfNil(&spec.PersistentVolumeClaimRetentionPolicy, appsv1.StatefulSetPersistentVolumeClaimRetentionPolicy{})
	setIfZero(&spec.PersistentVolumeClaimRetentionPolicy.WhenDeleted,
		appsv1.RetainPersistentVolumeClaimRetentionPolicyType)
	setIfZero(&spec.PersistentVolumeClaimRetentionPolicy.WhenScaled,
		appsv1.RetainPersistentVolumeClaimRetentionPolicyType)
	for i := range spec.VolumeClaimTemplates {
		claim := &spec.VolumeClaimTemplates[i]
		setIfZero(&claim.APIVersion, "v1")
		setIfZero(&claim.Kind, "PersistentVolumeClaim")
		setIfZero(&claim.Status.Phase, corev1.ClaimPending)
	}
}

func setDaemonSetDefaults(spec *appsv1.DaemonSetSpec) {
	setIfNil(&spec.RevisionHistoryLimit, 10)
	setIfZero(&spec.UpdateStrategy.Type, appsv1.RollingUpdateDaemonSetStrategyType)
	if spec.UpdateStrategy.Type == appsv1.RollingUpdateDaemonSetStrategyType {
		setIfNil(&spec.UpdateStrategy.RollingUpdate, appsv1.RollingUpdateDaemonSet{})
		setIfNil(&spec.UpdateStrategy.RollingUpdate.MaxUnavailable, intstr.FromInt32(1))
		setIfNil(&spec.UpdateStrategy.RollingUpdate.MaxSurge, intstr.FromInt32(0))
	}
}

func setJobDefaults(spec *batchv1.JobSpec) {
	if spec.Completions == nil && spec.Parallelism == nil {
		setIfNil(&spec.Completions, 1)
	}
	setIfNil(&spec.Parallelism, 1)
	setIfNil(&spec.BackoffLimit, 6)
	setIfNil(&spec.CompletionMode, batchv1.NonIndexedCompletion)
	setIfNil(&spec.Suspend, false)
	setIfNil(&spec.ManualSelector, false)
	if spec.PodFailurePolicy == nil {
		setIfNil(&spec.PodReplacementPolicy, batchv1.TerminatingOrFailed)
	} else {
		setIfNil(&spec.PodReplacementPolicy, batchv1.Failed)
	}
}

func setServiceDefaults(spec *corev1.ServiceSpec) {
	setIfZero(&spec.Type, corev1.ServiceTypeClusterIP)
	setIfZero(&spec.SessionAffinity, corev1.ServiceAffinityNone)
	for i := range spec.Ports {
		port := &spec.Ports[i]
		setIfZero(&port.Protocol, corev1.ProtocolTCP)
		if port.TargetPort == intstr.FromInt32(0) || port.TargetPort == intstr.FromString("") {
			port.TargetPort = intstr.FromInt32(port.Port)
		}
	}
	if spec.Type != corev1.ServiceTypeExternalName {
		setIfNil(&spec.InternalTrafficPolicy, corev1.ServiceInternalTrafficPolicyCluster)
	}
	if spec.Type == corev1.ServiceTypeNodePort || spec.Type == corev1.ServiceTypeLoadBalancer {
		setIfZero(&spec.ExternalTrafficPolicy, corev1.ServiceExternalTrafficPolicyCluster)
	}
	if spec.Type == corev1.ServiceTypeLoadBalancer {
		setIfNil(&spec.AllocateLoadBalancerNodePorts, true)
	}
}
