package fakekube

import (
	"fmt"
	"hash/fnv"
	"strconv"
)

// Population describes the content of a cluster: applications that each have a Deployment, a ReplicaSet, pods and a
// Service, as deployed by Spinnaker.
type Population struct {
	// Prefix is the prefix of the application names. The default is "app".
	Prefix       string
	Applications int
	// Pods is the number of pods per application.
	Pods int
	// Namespaces is the number of namespaces to spread the applications over. The default is 10.
	Namespaces int
	// NamespacePrefix is the prefix of the namespace names. The default is "team".
	NamespacePrefix string
	// Bytes is the approximate JSON size of each object, excluding its managedFields.
	Bytes int
	// Application is the Spinnaker application of all objects. If it is empty, each application uses its own name.
	Application string
	// Pod returns the template of an application's nth pod. If it is nil, pods are generated and padded to Bytes.
	Pod func(a *Application, n int) Template
}

// Application is one application of a Population.
type Application struct {
	Cluster         *Cluster
	Namespace, Name string
	// Pods holds the names of the existing pods.
	Pods []string
	// SpinnakerApplication is the application in the monikers.
	SpinnakerApplication string
	ReplicaSetUID        string

	objectBytes int
	podTemplate func(a *Application, n int) Template
	podsCreated int
}

// Objects returns the number of objects in the population, excluding namespaces.
func (p Population) Objects() int { return p.Applications * (p.Pods + 3) }

// Populate creates the objects of p. Their names are deterministic.
func (c *Cluster) Populate(p Population) []*Application {
	if p.Namespaces == 0 {
		p.Namespaces = 10
	}
	if p.Prefix == "" {
		p.Prefix = "app"
	}
	if p.NamespacePrefix == "" {
		p.NamespacePrefix = "team"
	}
	for i := range p.Namespaces {
		c.mustPut("namespaces", "", fmt.Sprintf("%s-%d", p.NamespacePrefix, i),
			[]byte(`{"status":{"phase":"Active"}}`))
	}
	var list []*Application
	for i := range p.Applications {
		a := &Application{
			Cluster:              c,
			Namespace:            fmt.Sprintf("%s-%d", p.NamespacePrefix, i%p.Namespaces),
			Name:                 fmt.Sprintf("%s%d", p.Prefix, i),
			objectBytes:          p.Bytes,
			podTemplate:          p.Pod,
			SpinnakerApplication: p.Application,
		}
		if a.SpinnakerApplication == "" {
			a.SpinnakerApplication = a.Name
		}
		deployment := c.CreateFromTemplate("deployments", a.Namespace, a.Name, a.workloadTemplate("", p.Pods))
		a.ReplicaSetUID = c.CreateFromTemplate("replicasets", a.Namespace, a.ReplicaSet(),
			a.workloadTemplate(deployment, p.Pods))
		c.CreateFromTemplate("services", a.Namespace, a.Name, a.appendService)
		for range p.Pods {
			a.AddPod()
		}
		list = append(list, a)
	}
	return list
}

// ReplicaSet returns the name of the application's ReplicaSet.
func (a *Application) ReplicaSet() string { return a.Name + "-5d4f8c7b9" }

// AddPod creates a ready pod and returns its name.
func (a *Application) AddPod() string {
	name := fmt.Sprintf("%s-%05d", a.ReplicaSet(), a.podsCreated)
	template := a.appendPod
	if a.podTemplate != nil {
		template = a.podTemplate(a, a.podsCreated)
	}
	a.podsCreated++
	a.Cluster.CreateFromTemplate("pods", a.Namespace, name, template)
	a.Pods = append(a.Pods, name)
	return name
}

// RemovePod deletes the i-th pod.
func (a *Application) RemovePod(i int) {
	a.Cluster.Delete("pods", a.Namespace, a.Pods[i])
	a.Pods[i] = a.Pods[len(a.Pods)-1]
	a.Pods = a.Pods[:len(a.Pods)-1]
}

// AddNetworkPolicy creates a NetworkPolicy that selects the application's pods.
func (a *Application) AddNetworkPolicy() {
	a.Cluster.CreateFromTemplate("networkpolicies", a.Namespace, a.Name, func(dst []byte, s State) []byte {
		return fmt.Appendf(a.appendMetadata(dst, s, "", ""),
			`"spec":{"podSelector":{"matchLabels":{"app":%q}},"policyTypes":["Ingress"],`+
				`"ingress":[{"from":[{"podSelector":{}}],"ports":[{"port":8080,"protocol":"TCP"}]}]}}`, a.Name)
	})
}

// Remove deletes all objects of the application.
func (a *Application) Remove() {
	for _, plural := range []string{"networkpolicies", "services", "deployments"} {
		a.Cluster.Delete(plural, a.Namespace, a.Name)
	}
	a.Cluster.Delete("replicasets", a.Namespace, a.ReplicaSet())
	for len(a.Pods) > 0 {
		a.RemovePod(0)
	}
}

// appendMetadata appends the opening brace and the metadata of an object. labels and owner are JSON fragments that
// depend on the kind.
func (a *Application) appendMetadata(dst []byte, s State, labels, owner string) []byte {
	return fmt.Appendf(dst,
		`{"metadata":{"name":%q,"namespace":%q,"uid":%q,"resourceVersion":"%d","generation":1,"creationTimestamp":"2026-01-02T03:04:05Z",`+
			`"labels":{"app":%q,"app.kubernetes.io/name":%q,"app.kubernetes.io/managed-by":"spinnaker"%s},`+
			`"annotations":{"artifact.spinnaker.io/location":%q,"artifact.spinnaker.io/name":%q,"artifact.spinnaker.io/version":"","artifact.spinnaker.io/type":"kubernetes/deployment",`+
			`"moniker.spinnaker.io/application":%q,"moniker.spinnaker.io/cluster":"deployment %s"}%s,`+
			`"managedFields":[{"manager":"kube-controller-manager","operation":"Update","apiVersion":"v1","time":"2026-01-02T03:04:05Z","fieldsType":"FieldsV1","fieldsV1":`+
			`{"f:metadata":{"f:annotations":{".":{},"f:artifact.spinnaker.io/location":{},"f:artifact.spinnaker.io/name":{}},"f:labels":{".":{},"f:app":{}}},"f:spec":{"f:containers":{"k:{\"name\":\"main\"}":{".":{},"f:env":{},"f:image":{},"f:name":{}}}},"f:status":{"f:conditions":{}}}}]},`,
		s.Name, s.Namespace, s.UID, s.Version, a.Name, a.Name, labels, s.Namespace, a.Name, a.SpinnakerApplication,
		a.Name, owner)
}

// managedFieldsBytes is the size of the managedFields that appendMetadata writes and the agent drops.
const managedFieldsBytes = 500

func ownerReferencesJSON(kind, name, uid string) string {
	if uid == "" {
		return ""
	}
	return fmt.Sprintf(`,"ownerReferences":[{"apiVersion":"apps/v1","kind":%q,"name":%q,"uid":%q,"controller":true,"blockOwnerDeletion":true}]`, kind, name, uid)
}

const hashLabel = `,"pod-template-hash":"5d4f8c7b9"`

// appendContainers appends a container, and pads its environment until the object reaches the requested size. The
// object begins at offset start, and trailingBytes will follow. release becomes part of the image tag, which
// Clouddriver's views show.
func (a *Application) appendContainers(dst []byte, start, trailingBytes, release int) []byte {
	dst = fmt.Appendf(dst,
		`"containers":[{"name":"main","image":"registry.example.com/team/%s:1.42.%d","imagePullPolicy":"IfNotPresent","ports":[{"name":"http","containerPort":8080,"protocol":"TCP"}],`+
			`"resources":{"limits":{"memory":"512Mi"},"requests":{"cpu":"100m","memory":"256Mi"}},"terminationMessagePath":"/dev/termination-log","env":[`, a.Name, release)
	hash := fnv.New64a()
	_, _ = hash.Write([]byte(a.Name))
	for i := 0; len(dst)-start < a.objectBytes+managedFieldsBytes-trailingBytes; i++ {
		if i > 0 {
			dst = append(dst, ',')
		}
		_, _ = hash.Write([]byte{byte(i)})
		dst = append(dst, `{"name":"SETTING_`...)
		dst = strconv.AppendInt(dst, int64(i), 10)
		dst = append(dst, `","value":"`...)
		dst = strconv.AppendUint(dst, hash.Sum64(), 36)
		dst = append(dst, `"}`...)
	}
	return append(dst, `]}]`...)
}

func (a *Application) appendPod(dst []byte, s State) []byte {
	begin := len(dst)
	dst = a.appendMetadata(dst, s, hashLabel, ownerReferencesJSON("ReplicaSet", a.ReplicaSet(), a.ReplicaSetUID))
	dst = append(dst, `"spec":{"nodeName":"node-7","restartPolicy":"Always","serviceAccountName":"default",`...)
	dst = a.appendContainers(dst, begin, 900, 0)
	return fmt.Appendf(dst,
		`},"status":{"phase":"Running","hostIP":"10.0.0.7","podIP":"10.1.2.3","startTime":"2026-01-02T03:04:05Z","qosClass":"Burstable",`+
			`"conditions":[{"type":"Initialized","status":"True","lastTransitionTime":"2026-01-02T03:04:05Z"},{"type":"Ready","status":"True","lastTransitionTime":"2026-01-02T03:04:05Z"},`+
			`{"type":"ContainersReady","status":"True","lastTransitionTime":"2026-01-02T03:04:05Z"},{"type":"PodScheduled","status":"True","lastTransitionTime":"2026-01-02T03:04:05Z"}],`+
			`"containerStatuses":[{"name":"main","ready":true,"started":true,"restartCount":%d,"image":"registry.example.com/team/%s:1.42.0","containerID":"containerd://0123456789abcdef","state":{"running":{"startedAt":"2026-01-02T03:04:05Z"}}}]}}`,
		s.Revision, a.Name)
}

// workloadTemplate returns the template of the Deployment or, if ownerUID is set, of its ReplicaSet.
func (a *Application) workloadTemplate(ownerUID string, pods int) Template {
	labels := ""
	if ownerUID != "" {
		labels = hashLabel
	}
	return func(dst []byte, s State) []byte {
		begin := len(dst)
		dst = a.appendMetadata(dst, s, labels, ownerReferencesJSON("Deployment", a.Name, ownerUID))
		dst = fmt.Appendf(dst,
			`"spec":{"replicas":%d,"selector":{"matchLabels":{"app":%q%s}},"template":{"metadata":{"labels":{"app":%q%s}},"spec":{`, pods, a.Name, labels, a.Name, labels)
		dst = a.appendContainers(dst, begin, 300, s.Revision)
		return fmt.Appendf(dst,
			`}}},"status":{"replicas":%d,"readyReplicas":%d,"availableReplicas":%d,"observedGeneration":%d}}`, pods,
			pods, pods, s.Revision+1)
	}
}

func (a *Application) appendService(dst []byte, s State) []byte {
	dst = a.appendMetadata(dst, s, "", "")
	return fmt.Appendf(dst,
		`"spec":{"type":"ClusterIP","clusterIP":"10.2.0.%d","selector":{"app":%q},"ports":[{"name":"http","port":80,"targetPort":8080,"protocol":"TCP"}]},"status":{"loadBalancer":{}}}`, s.Revision%250, a.Name)
}
