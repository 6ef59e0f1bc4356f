package embedded

import (
	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/validate/content"
	"k8s.io/apimachinery/pkg/api/validation"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	utilvalidation "k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"
)

// invalidFieldError returns an Invalid error for a single field.
func invalidFieldError(resource schema.GroupResource, name, path string, value any, detail string) error {
	kind := schema.GroupKind{Group: resource.Group, Kind: resource.Resource}
	return apierrors.NewInvalid(kind, name, field.ErrorList{field.Invalid(field.NewPath(path), value, detail)})
}

// validate rejects the most common mistakes, with the API server's error messages. old is nil on create.
func (k *kind) validate(o, old object) error {
	metadata := field.NewPath("metadata")
	errs := validation.ValidateObjectMetaAccessor(o, !k.ClusterScoped, k.nameValidator(), metadata)
	if old != nil {
		errs = append(errs, validation.ValidateObjectMetaAccessorUpdate(o, old, metadata)...)
	}
	if custom, ok := o.(*unstructured.Unstructured); ok {
		errs = append(errs, k.validateCustom(custom)...)
	} else {
		errs = append(errs, validateContent(o)...)
		errs = append(errs, validateUpdate(o, old)...)
	}
	if len(errs) == 0 {
		return nil
	}
	return apierrors.NewInvalid(schema.GroupKind{Group: k.Group, Kind: k.Kind}, o.GetName(), errs)
}

func (k *kind) nameValidator() validation.ValidateNameFunc {
	switch {
	case k.Group == rbacv1.GroupName:
		return func(name string, _ bool) []string { return content.IsPathSegmentName(name) }
	case k.Group == "" && k.Plural == "namespaces":
		return validation.NameIsDNSLabel
	case k.Group == "" && k.Plural == "services":
		return validation.NameIsDNS1035Label
	}
	return validation.NameIsDNSSubdomain
}

func validateContent(o object) field.ErrorList {
	spec := field.NewPath("spec")
	switch o := o.(type) {
	case *appsv1.Deployment:
		return validateWorkload("deployment", o.Spec.Replicas, o.Spec.Selector, &o.Spec.Template)
	case *appsv1.ReplicaSet:
		return validateWorkload("replicaset", o.Spec.Replicas, o.Spec.Selector, &o.Spec.Template)
	case *appsv1.StatefulSet:
		return validateWorkload("statefulset", o.Spec.Replicas, o.Spec.Selector, &o.Spec.Template)
	case *appsv1.DaemonSet:
		return validateWorkload("daemonset", nil, o.Spec.Selector, &o.Spec.Template)
	case *batchv1.Job:
		return validateJob(&o.Spec, spec)
	case *batchv1.CronJob:
		errs := validateJob(&o.Spec.JobTemplate.Spec, spec.Child("jobTemplate", "spec"))
		if o.Spec.Schedule == "" {
			errs = append(errs, field.Required(spec.Child("schedule"), ""))
		}
		return errs
	case *corev1.Pod:
		return validatePod(&o.Spec, spec)
	case *corev1.Service:
		return validateService(&o.Spec, spec)
	case *corev1.ConfigMap:
		errs := validateKeys(o.Data, field.NewPath("data"))
		return append(errs, validateKeys(o.BinaryData, field.NewPath("binaryData"))...)
	case *corev1.Secret:
		return validateKeys(o.Data, field.NewPath("data"))
	case *networkingv1.Ingress:
		if len(o.Spec.Rules) == 0 && o.Spec.DefaultBackend == nil {
			return field.ErrorList{field.Invalid(spec, o.Spec.Rules,
				"either `defaultBackend` or `rules` must be specified")}
		}
	}
	return nil
}

func validateKeys[T any](data map[string]T, path *field.Path) (errs field.ErrorList) {
	for key := range data {
		for _, message := range utilvalidation.IsConfigMapKey(key) {
			errs = append(errs, field.Invalid(path.Key(key), key, message))
		}
	}
	return errs
}

// validateWorkload validates the replicas, selector and pod template of a long-running workload.
func validateWorkload(
	kindName string, replicas *int32, selector *metav1.LabelSelector, template *corev1.PodTemplateSpec,
) field.ErrorList {
	spec := field.NewPath("spec")
	var errs field.ErrorList
	if replicas != nil {
		errs = validation.ValidateNonnegativeField(int64(*replicas), spec.Child("replicas"))
	}
	switch {
	case selector == nil:
		errs = append(errs, field.Required(spec.Child("selector"), ""))
	case len(selector.MatchLabels)+len(selector.MatchExpressions) == 0:
		errs = append(errs, field.Invalid(spec.Child("selector"), selector, "empty selector is invalid for "+kindName))
	}
	errs = append(errs, validateSelectorMatchesTemplate(selector, template, spec)...)
	errs = append(errs, validatePod(&template.Spec, spec.Child("template", "spec"))...)
	if policy := template.Spec.RestartPolicy; policy != corev1.RestartPolicyAlways {
		errs = append(errs, field.NotSupported(
			spec.Child("template", "spec", "restartPolicy"), policy, []corev1.RestartPolicy{corev1.RestartPolicyAlways},
		))
	}
	return errs
}

func validateSelectorMatchesTemplate(
	selector *metav1.LabelSelector, template *corev1.PodTemplateSpec, spec *field.Path,
) field.ErrorList {
	parsed, err := metav1.LabelSelectorAsSelector(selector)
	switch {
	case err != nil:
		return field.ErrorList{field.Invalid(spec.Child("selector"), selector, "invalid label selector")}
	case !parsed.Empty() && !parsed.Matches(labelSet(template.Labels)):
		return field.ErrorList{field.Invalid(
			spec.Child("template", "metadata", "labels"), template.Labels,
			"`selector` does not match template `labels`",
		)}
	}
	return nil
}

func validateJob(job *batchv1.JobSpec, spec *field.Path) field.ErrorList {
	errs := validatePod(&job.Template.Spec, spec.Child("template", "spec"))
	switch job.Template.Spec.RestartPolicy {
	case corev1.RestartPolicyOnFailure, corev1.RestartPolicyNever:
		return errs
	case "", corev1.RestartPolicyAlways:
		return append(
			errs, field.Required(spec.Child("template", "spec", "restartPolicy"), `valid values: "OnFailure", "Never"`),
		)
	}
	valid := []corev1.RestartPolicy{corev1.RestartPolicyOnFailure, corev1.RestartPolicyNever}
	at := spec.Child("template", "spec", "restartPolicy")
	return append(errs, field.NotSupported(at, job.Template.Spec.RestartPolicy, valid))
}

func validatePod(pod *corev1.PodSpec, spec *field.Path) field.ErrorList {
	var errs field.ErrorList
	if len(pod.Containers) == 0 {
		errs = append(errs, field.Required(spec.Child("containers"), ""))
	}
	volumes := map[string]bool{}
	for _, volume := range pod.Volumes {
		volumes[volume.Name] = true
	}
	names := map[string]bool{}
	for i := range pod.InitContainers {
		errs = append(
			errs, validateContainer(&pod.InitContainers[i], names, volumes, spec.Child("initContainers").Index(i))...,
		)
	}
	for i := range pod.Containers {
		errs = append(errs, validateContainer(&pod.Containers[i], names, volumes, spec.Child("containers").Index(i))...)
	}
	return errs
}

func validateContainer(container *corev1.Container, names, volumes map[string]bool, path *field.Path) field.ErrorList {
	var errs field.ErrorList
	if container.Name == "" {
		errs = append(errs, field.Required(path.Child("name"), ""))
	} else {
		errs = append(errs, toInvalidErrors(utilvalidation.IsDNS1123Label(container.Name), container.Name,
			path.Child("name"))...)
	}
	if container.Image == "" {
		errs = append(errs, field.Required(path.Child("image"), ""))
	}
	for i, port := range container.Ports {
		at := path.Child("ports").Index(i)
		if port.ContainerPort == 0 {
			errs = append(errs, field.Required(at.Child("containerPort"), ""))
		} else {
			errs = append(errs, toInvalidErrors(
				utilvalidation.IsValidPortNum(int(port.ContainerPort)), port.ContainerPort, at.Child("containerPort"),
			)...)
		}
	}
	for i, mount := range container.VolumeMounts {
		if !volumes[mount.Name] {
			errs = append(errs, field.NotFound(path.Child("volumeMounts").Index(i).Child("name"), mount.Name))
		}
	}
	if names[container.Name] {
		errs = append(errs, field.Duplicate(path.Child("name"), container.Name))
	}
	names[container.Name] = true
	return errs
}

func toInvalidErrors(list []string, value any, path *field.Path) (errs field.ErrorList) {
	for _, message := range list {
		errs = append(errs, field.Invalid(path, value, message))
	}
	return errs
}

func validateService(service *corev1.ServiceSpec, spec *field.Path) field.ErrorList {
	var errs field.ErrorList
	headless := service.ClusterIP == corev1.ClusterIPNone
	if len(service.Ports) == 0 && !headless && service.Type != corev1.ServiceTypeExternalName {
		errs = append(errs, field.Required(spec.Child("ports"), ""))
	}
	names := map[string]bool{}
	for i, port := range service.Ports {
		path := spec.Child("ports").Index(i)
		switch {
		case port.Name == "" && len(service.Ports) > 1:
			errs = append(errs, field.Required(path.Child("name"), ""))
		case port.Name != "":
			errs = append(errs, toInvalidErrors(utilvalidation.IsDNS1123Label(port.Name), port.Name,
				path.Child("name"))...)
			if names[port.Name] {
				errs = append(errs, field.Duplicate(path.Child("name"), port.Name))
			}
		}
		names[port.Name] = true
		errs = append(errs, toInvalidErrors(utilvalidation.IsValidPortNum(int(port.Port)), port.Port,
			path.Child("port"))...)
	}
	return errs
}
