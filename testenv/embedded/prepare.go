package embedded

import (
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"strconv"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/kubectl/pkg/util/qos"
)

// isGenerationTracked reports whether spec changes increment the generation of o.
func (k *kind) isGenerationTracked(o object) bool { return o.GetGeneration() > 0 }

// groupsWithGeneration lists the API groups whose kinds have a generation. hasGeneration handles the exceptions.
var groupsWithGeneration = []string{
	"apps", "batch", "policy", "networking.k8s.io", "apiextensions.k8s.io", "autoscaling", "discovery.k8s.io",
	"scheduling.k8s.io", "admissionregistration.k8s.io",
}

func (k *kind) hasGeneration() bool {
	if k.Group == "" {
		return slices.Contains([]string{"pods", "podtemplates", "replicationcontrollers"}, k.Plural)
	}
	return k.definition != nil || slices.Contains(groupsWithGeneration, k.Group) && k.Plural != "controllerrevisions"
}

// prepareForCreate sets the server-controlled fields of a new object.
func (c *Cluster) prepareForCreate(k *kind, o object) {
	if k.hasSubresource("status") {
		setStatus(o, nil)
	}
	if o.SetGeneration(0); k.hasGeneration() {
		o.SetGeneration(1)
	}
	switch o := o.(type) {
	case *corev1.Pod:
		admitPod(o)
		o.Status.Phase = corev1.PodPending
		o.Status.QOSClass = qos.GetPodQOS(o)
	case *corev1.Namespace:
		o.Status.Phase = corev1.NamespaceActive
		if !slices.Contains(o.Spec.Finalizers, corev1.FinalizerKubernetes) {
			o.Spec.Finalizers = append(o.Spec.Finalizers, corev1.FinalizerKubernetes)
		}
		setDefaults(o) // The name label needs the name, which may have just been generated.
	case *corev1.PersistentVolume:
		o.Status.Phase = corev1.VolumePending
	case *corev1.PersistentVolumeClaim:
		o.Status.Phase = corev1.ClaimPending
	case *corev1.Service:
		c.allocateAddresses(o)
	case *appsv1.DaemonSet:
		metav1.SetMetaDataAnnotation(&o.ObjectMeta, appsv1.DeprecatedTemplateGeneration, "1")
	case *batchv1.Job:
		generateJobSelector(o)
	case *unstructured.Unstructured:
		if k.Plural == crdPlural {
			establishDefinition(o)
		}
	}
}

// prepareForUpdate sets the server-controlled fields of an updated object.
func (c *Cluster) prepareForUpdate(k *kind, before, next object) {
	switch next := next.(type) {
	case *corev1.Service:
		if old := before.(*corev1.Service); next.Spec.Type != corev1.ServiceTypeExternalName &&
			next.Spec.ClusterIP == "" {
			next.Spec.ClusterIP, next.Spec.ClusterIPs = old.Spec.ClusterIP, old.Spec.ClusterIPs
		}
		c.allocateAddresses(next)
	case *appsv1.DaemonSet:
		old := before.(*appsv1.DaemonSet)
		count, _ := strconv.Atoi(old.Annotations[appsv1.DeprecatedTemplateGeneration])
		if !equality.Semantic.DeepEqual(old.Spec.Template, next.Spec.Template) {
			count++
		}
		metav1.SetMetaDataAnnotation(&next.ObjectMeta, appsv1.DeprecatedTemplateGeneration, strconv.Itoa(count))
	case *unstructured.Unstructured:
		if k.Plural == crdPlural {
			establishDefinition(next)
		}
	}
}

// restoreProtectedFields copies from old to next the fields that a write to this subresource, or to the main resource,
// must not change.
func (k *kind) restoreProtectedFields(old, next object, subresource string) {
	switch {
	case subresource == "status":
		status := statusOf(next)
		managed, annotations, finalizers := next.GetManagedFields(), next.GetAnnotations(), next.GetFinalizers()
		replaceContent(next, old)
		setStatus(next, status)
		next.SetManagedFields(managed)
		if k.isTyped() {
			next.SetAnnotations(annotations)
			next.SetFinalizers(finalizers)
		}
	case k.hasSubresource("status"):
		setStatus(next, statusOf(old))
	}
	if namespace, ok := next.(*corev1.Namespace); ok && subresource != "finalize" {
		namespace.Spec.Finalizers = old.(*corev1.Namespace).Spec.Finalizers
	}
}

func replaceContent(o, src object) {
	src = src.DeepCopyObject().(object)
	if custom, ok := o.(*unstructured.Unstructured); ok {
		custom.Object = src.(*unstructured.Unstructured).Object
		return
	}
	reflect.ValueOf(o).Elem().Set(reflect.ValueOf(src).Elem())
}

// statusOf returns the status of o for use with setStatus, or nil if o has none.
func statusOf(o object) any {
	if custom, ok := o.(*unstructured.Unstructured); ok {
		return custom.Object["status"]
	}
	if status := reflect.ValueOf(o).Elem().FieldByName("Status"); status.IsValid() {
		return status.Interface()
	}
	return nil
}

// setStatus sets the status of o. A nil status clears it.
func setStatus(o object, status any) {
	if custom, ok := o.(*unstructured.Unstructured); ok {
		if custom.Object["status"] = status; status == nil {
			delete(custom.Object, "status")
		}
		return
	}
	field := reflect.ValueOf(o).Elem().FieldByName("Status")
	switch {
	case !field.IsValid():
	case status == nil:
		field.SetZero()
	default:
		field.Set(reflect.ValueOf(status))
	}
}

// isSameSpec reports whether a and b are equal apart from their metadata and, if ignoreStatus is set, their status.
func isSameSpec(a, b object, ignoreStatus bool) bool {
	a, b = a.DeepCopyObject().(object), b.DeepCopyObject().(object)
	for _, o := range []object{a, b} {
		if ignoreStatus {
			setStatus(o, nil)
		}
		if custom, ok := o.(*unstructured.Unstructured); ok {
			delete(custom.Object, "metadata")
			continue
		}
		reflect.ValueOf(o).Elem().FieldByName("ObjectMeta").SetZero()
	}
	return equality.Semantic.DeepEqual(a, b)
}

// checkNamespaceActive returns an error if the namespace does not exist or is terminating.
func (c *Cluster) checkNamespaceActive(k *kind, namespace string) error {
	if namespace == "" {
		return nil
	}
	stored, ok := c.namespaces.store.Get("", namespace)
	if !ok {
		return apierrors.NewNotFound(c.namespaces.groupResource(), namespace)
	}
	if c.namespaces.load(stored, "v1").GetDeletionTimestamp() == nil {
		return nil
	}
	err := apierrors.NewForbidden(k.groupResource(), "", fmt.Errorf(
		"unable to create new content in namespace %s because it is being terminated", namespace,
	))
	err.ErrStatus.Details.Causes = []metav1.StatusCause{{
		Type: corev1.NamespaceTerminatingCause, Field: "metadata.namespace",
		Message: fmt.Sprintf("namespace %s is being terminated", namespace),
	}}
	return err
}

// Services get cluster IPs and node ports above clusterIPBase and nodePortBase.
var clusterIPBase = netip.AddrFrom4([4]byte{10, 96, 0, 10})

const nodePortBase = 30000

// allocateAddresses assigns the cluster IP and node ports that a Service needs and does not specify.
func (c *Cluster) allocateAddresses(s *corev1.Service) {
	single, ipv4 := corev1.IPFamilyPolicySingleStack, []corev1.IPFamily{corev1.IPv4Protocol}
	if s.Spec.Type == corev1.ServiceTypeExternalName {
		s.Spec.ClusterIP, s.Spec.ClusterIPs, s.Spec.IPFamilies, s.Spec.IPFamilyPolicy = "", nil, nil, nil
		return
	}
	if s.Spec.ClusterIP == "" {
		s.Spec.ClusterIP = c.allocateClusterIP()
	}
	s.Spec.ClusterIPs = []string{s.Spec.ClusterIP}
	if s.Spec.IPFamilyPolicy == nil {
		s.Spec.IPFamilyPolicy = &single
	}
	if s.Spec.IPFamilies == nil {
		s.Spec.IPFamilies = ipv4
	}
	for i := range s.Spec.Ports {
		port := &s.Spec.Ports[i]
		switch needsNodePort := s.Spec.Type == corev1.ServiceTypeNodePort ||
			s.Spec.Type == corev1.ServiceTypeLoadBalancer; {
		case !needsNodePort:
			port.NodePort = 0
		case port.NodePort == 0:
			c.nodePortCount++
			port.NodePort = nodePortBase + c.nodePortCount
		}
	}
}

func (c *Cluster) allocateClusterIP() string {
	taken := map[string]bool{}
	for _, stored := range c.services.store.List("") {
		taken[c.services.load(stored, "v1").(*corev1.Service).Spec.ClusterIP] = true
	}
	for {
		if c.lastClusterIP = c.lastClusterIP.Next(); !taken[c.lastClusterIP.String()] {
			return c.lastClusterIP.String()
		}
	}
}

// generateJobSelector labels the pod template with the job's UID and selects that label, unless the job has a manual
// selector.
func generateJobSelector(job *batchv1.Job) {
	if job.Spec.ManualSelector != nil && *job.Spec.ManualSelector {
		return
	}
	if job.Spec.Template.Labels == nil {
		job.Spec.Template.Labels = map[string]string{}
	}
	if len(job.Labels) == 0 {
		job.Labels = job.Spec.Template.Labels
	}
	for name, value := range map[string]string{
		"job-name": job.Name, batchv1.JobNameLabel: job.Name,
		"controller-uid": string(job.UID), batchv1.ControllerUidLabel: string(job.UID),
	} {
		job.Spec.Template.Labels[name] = value
	}
	if job.Spec.Selector == nil {
		job.Spec.Selector = &metav1.LabelSelector{}
	}
	metav1.AddLabelToSelector(job.Spec.Selector, batchv1.ControllerUidLabel, string(job.UID))
}
