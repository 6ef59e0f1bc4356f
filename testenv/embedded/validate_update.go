package embedded

import (
	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/validation"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/validation/field"
)

func labelSet(m map[string]string) labels.Set { return m }

// validateUpdate rejects changes to immutable fields.
func validateUpdate(o, before object) field.ErrorList {
	spec := field.NewPath("spec")
	switch old := before.(type) {
	case *appsv1.Deployment:
		return validation.ValidateImmutableField(
			o.(*appsv1.Deployment).Spec.Selector, old.Spec.Selector, spec.Child("selector"),
		)
	case *appsv1.ReplicaSet:
		return validation.ValidateImmutableField(
			o.(*appsv1.ReplicaSet).Spec.Selector, old.Spec.Selector, spec.Child("selector"),
		)
	case *appsv1.DaemonSet:
		return validation.ValidateImmutableField(
			o.(*appsv1.DaemonSet).Spec.Selector, old.Spec.Selector, spec.Child("selector"),
		)
	case *appsv1.StatefulSet:
		next := o.(*appsv1.StatefulSet).Spec
		errs := validation.ValidateImmutableField(next.Selector, old.Spec.Selector, spec.Child("selector"))
		errs = append(errs, validation.ValidateImmutableField(
			next.VolumeClaimTemplates, old.Spec.VolumeClaimTemplates, spec.Child("volumeClaimTemplates"),
		)...)
		errs = append(
			errs, validation.ValidateImmutableField(next.ServiceName, old.Spec.ServiceName,
				spec.Child("serviceName"))...,
		)
		return append(errs, validation.ValidateImmutableField(
			next.PodManagementPolicy, old.Spec.PodManagementPolicy, spec.Child("podManagementPolicy"),
		)...)
	case *batchv1.Job:
		next := o.(*batchv1.Job).Spec
		errs := validation.ValidateImmutableField(next.Selector, old.Spec.Selector, spec.Child("selector"))
		if old.Spec.Suspend != nil && *old.Spec.Suspend && old.Status.StartTime == nil {
			return errs
		}
		return append(errs, validation.ValidateImmutableField(next.Template, old.Spec.Template,
			spec.Child("template"))...)
	case *corev1.Pod:
		return validatePodUpdate(&o.(*corev1.Pod).Spec, &old.Spec, spec)
	case *corev1.Service:
		next := o.(*corev1.Service).Spec
		if old.Spec.Type != corev1.ServiceTypeExternalName && next.Type != corev1.ServiceTypeExternalName &&
			next.ClusterIP != old.Spec.ClusterIP {
			return field.ErrorList{field.Invalid(spec.Child("clusterIPs").Index(0), next.ClusterIPs,
				"may not change once set")}
		}
	case *corev1.ConfigMap:
		next := o.(*corev1.ConfigMap)
		dataUnchanged := equality.Semantic.DeepEqual(old.Data, next.Data) &&
			equality.Semantic.DeepEqual(old.BinaryData, next.BinaryData)
		return validateImmutableData(old.Immutable, next.Immutable, dataUnchanged)
	case *corev1.Secret:
		next := o.(*corev1.Secret)
		errs := validation.ValidateImmutableField(next.Type, old.Type, field.NewPath("type"))
		return append(
			errs, validateImmutableData(old.Immutable, next.Immutable, equality.Semantic.DeepEqual(old.Data,
				next.Data))...,
		)
	case *rbacv1.ClusterRoleBinding:
		return validateRoleRefUpdate(o.(*rbacv1.ClusterRoleBinding).RoleRef, old.RoleRef)
	case *rbacv1.RoleBinding:
		return validateRoleRefUpdate(o.(*rbacv1.RoleBinding).RoleRef, old.RoleRef)
	}
	return nil
}

func validateRoleRefUpdate(next, old rbacv1.RoleRef) field.ErrorList {
	if next != old {
		return field.ErrorList{field.Invalid(field.NewPath("roleRef"), next, "cannot change roleRef")}
	}
	return nil
}

// validateImmutableData validates an update to a ConfigMap or Secret that is marked as immutable.
func validateImmutableData(old, next *bool, dataUnchanged bool) (errs field.ErrorList) {
	if old == nil || !*old {
		return nil
	}
	if next == nil || !*next {
		errs = append(errs, field.Forbidden(field.NewPath("immutable"), "field is immutable when `immutable` is set"))
	}
	if !dataUnchanged {
		errs = append(errs, field.Forbidden(field.NewPath("data"), "field is immutable when `immutable` is set"))
	}
	return errs
}

const podUpdateForbiddenMessage = "pod updates may not change fields other than " +
	"`spec.containers[*].image`,`spec.initContainers[*].image`," +
	"`spec.activeDeadlineSeconds`,`spec.tolerations` (only additions to existing tolerations)," +
	"`spec.terminationGracePeriodSeconds` (allow it to be set to 1 if it was previously negative)"

func validatePodUpdate(next, old *corev1.PodSpec, spec *field.Path) field.ErrorList {
	if len(next.Containers) != len(old.Containers) || len(next.InitContainers) != len(old.InitContainers) {
		return field.ErrorList{field.Forbidden(spec.Child("containers"),
			"pod updates may not add or remove containers")}
	}
	normalized := next.DeepCopy()
	for i := range normalized.Containers {
		normalized.Containers[i].Image = old.Containers[i].Image
	}
	for i := range normalized.InitContainers {
		normalized.InitContainers[i].Image = old.InitContainers[i].Image
	}
	normalized.ActiveDeadlineSeconds, normalized.Tolerations = old.ActiveDeadlineSeconds, old.Tolerations
	if old.NodeName == "" {
		normalized.NodeName = old.NodeName // Allow a scheduler to set the node without a binding.
	}
	if !equality.Semantic.DeepEqual(normalized, old) {
		return field.ErrorList{field.Forbidden(spec, podUpdateForbiddenMessage)}
	}
	return nil
}
