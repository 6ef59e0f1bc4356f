package embedded

import (
	"context"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
)

// runCleanup calls cleanUp after writes, until ctx is canceled.
func (c *Cluster) runCleanup(ctx context.Context) error {
	for {
		select {
		case <-c.cleanupNeeded:
		case <-ctx.Done():
			return nil
		}
		c.mu.Lock()
		c.cleanUp()
		c.mu.Unlock()
	}
}

// cleanUp deletes dependents whose owners no longer exist, and terminating namespaces with their content.
func (c *Cluster) cleanUp() {
	c.collectGarbage()
	for _, namespace := range sets.List(c.terminatingNamespaces) {
		c.finalizeNamespace(namespace)
	}
	c.collectGarbage()
}

// finalizeNamespace deletes the content of a namespace, and then the namespace once it is empty.
func (c *Cluster) finalizeNamespace(namespace string) {
	remaining := false
	for _, k := range c.kinds.listable() {
		if k.ClusterScoped {
			continue
		}
		for _, stored := range k.store.List(namespace) {
			w := &write{
				cluster: c, kind: k, version: k.Version, namespace: namespace, name: stored.Name,
				manager: "kube-controller-manager",
			}
			_, removed, _ := w.delete(&metav1.DeleteOptions{PropagationPolicy: backgroundPropagation()})
			remaining = remaining || !removed
		}
	}
	if remaining {
		return // Removing the remaining objects triggers another cleanup.
	}
	w := &write{cluster: c, kind: c.namespaces, version: "v1", name: namespace, manager: "kube-controller-manager"}
	if o, err := w.read(); err == nil {
		o.(*corev1.Namespace).Spec.Finalizers = nil
		if len(o.GetFinalizers()) == 0 {
			w.remove(o)
		}
	}
}

func backgroundPropagation() *metav1.DeletionPropagation {
	policy := metav1.DeletePropagationBackground
	return &policy
}

// bootstrap creates the default namespaces and the kubernetes Service.
func (c *Cluster) bootstrap() {
	for _, name := range []string{
		metav1.NamespaceSystem, metav1.NamespacePublic, corev1.NamespaceNodeLease, metav1.NamespaceDefault,
	} {
		c.mustCreate(c.namespaces, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: name}})
	}
	c.mustCreate(c.services, &corev1.Service{
		ObjectMeta: metav1.ObjectMeta{Name: "kubernetes", Namespace: metav1.NamespaceDefault, Labels: map[string]string{
			"component": "apiserver", "provider": "kubernetes",
		}},
		Spec: corev1.ServiceSpec{ClusterIP: "10.96.0.1", Ports: []corev1.ServicePort{{Name: "https", Port: 443}}},
	})
}

// rootCAConfigMap is the name of the ConfigMap with the cluster's CA certificate.
const rootCAConfigMap = "kube-root-ca.crt"

// ensureNamespaceDefaults creates the default service account and the root CA ConfigMap if they are missing.
func (c *Cluster) ensureNamespaceDefaults(namespace string) {
	if _, exists := c.serviceAccounts.store.Get(namespace, "default"); !exists {
		c.mustCreate(c.serviceAccounts, &corev1.ServiceAccount{ObjectMeta: metav1.ObjectMeta{Name: "default",
			Namespace: namespace}})
	}
	if _, exists := c.configMaps.store.Get(namespace, rootCAConfigMap); exists {
		return
	}
	c.mustCreate(c.configMaps, &corev1.ConfigMap{
		ObjectMeta: metav1.ObjectMeta{
			Name:      rootCAConfigMap,
			Namespace: namespace,
			Annotations: map[string]string{
				"kubernetes.io/description": "Contains a CA bundle that can be used to verify the kube-apiserver when using internal endpoints such as the internal service IP or " +
					"kubernetes.default.svc. No other usage is guaranteed across distributions of Kubernetes clusters."},
		},
		Data: map[string]string{"ca.crt": string(c.identity.caPEM)},
	})
}

// mustCreate creates a system object, and panics on error.
func (c *Cluster) mustCreate(k *kind, o object) {
	o.GetObjectKind().SetGroupVersionKind(k.gvk(k.Version))
	setDefaults(o)
	w := &write{
		cluster:   c,
		kind:      k,
		version:   k.Version,
		namespace: o.GetNamespace(),
		manager:   "kube-controller-manager",
	}
	if _, err := w.create(o); err != nil {
		panic(err)
	}
}
