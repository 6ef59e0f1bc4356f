// Package workloads generates the manifests of fake Deployments with their ReplicaSets and pods, for tests and
// benchmarks that fill the cache without a cluster.
package workloads

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"strings"
	"time"
)

// Deployment describes a Deployment in the namespace "shop", unless Namespace is set.
type Deployment struct {
	Name, Namespace string
	// Images has one image for each container.
	Images []string
	// PreviousImages, if set, are those of a previous ReplicaSet, which has PreviousPods pods.
	PreviousImages []string
	PreviousPods   int
	// Pods is the number of desired pods. The last ones are pending, and those before them are in a crash loop.
	Pods, Crashing, Pending int
	// Age is the age of all resources and conditions.
	Age time.Duration
	// EnvironmentBytes is the approximate size of the environment variables of each container.
	EnvironmentBytes int
}

// ReplicaSetName returns the name of the current ReplicaSet.
func (d Deployment) ReplicaSetName() string { return d.replicaSetName(d.Images) }

// PodName returns the name of one of the current ReplicaSet's pods.
func (d Deployment) PodName(i int) string { return fmt.Sprintf("%s-p%02d", d.ReplicaSetName(), i) }

func (d Deployment) replicaSetName(images []string) string {
	return fmt.Sprintf("%s-%08x", d.Name, crc32.ChecksumIEEE([]byte(strings.Join(images, " "))))
}

// Manifests returns the Deployment, a Service, the ReplicaSets and the pods as JSON.
func (d Deployment) Manifests() []string {
	ready := d.Pods - d.Crashing - d.Pending
	list := []string{
		fmt.Sprintf(`{"apiVersion":"apps/v1","kind":"Deployment",%s,"spec":{"replicas":%d,"template":{"spec":{%s}}},"status":{"observedGeneration":1,"replicas":%d,"updatedReplicas":%[2]d,"readyReplicas":%[5]d,"availableReplicas":%[5]d}}`,
			d.metadata(d.Name, "", ""), d.Pods, d.containers(d.Images), d.Pods+d.PreviousPods, ready+d.PreviousPods),
		fmt.Sprintf(`{"apiVersion":"v1","kind":"Service",%s,"spec":{"type":"LoadBalancer"}}`, d.metadata(d.Name, "", "")),
	}
	list = append(list, d.replicaSet(d.Images, ready, d.Crashing, d.Pending)...)
	if d.PreviousImages != nil {
		list = append(list, d.replicaSet(d.PreviousImages, d.PreviousPods, 0, 0)...)
	}
	return list
}

func (d Deployment) timestamp() string { return time.Now().Add(-d.Age).UTC().Format(time.RFC3339) }

func (d Deployment) metadata(name, ownerKind, ownerName string) string {
	owner := ""
	if ownerKind != "" {
		owner = fmt.Sprintf(`,"ownerReferences":[{"apiVersion":"apps/v1","kind":%q,"name":%q,"controller":true,"uid":"1"}]`,
			ownerKind, ownerName)
	}
	return fmt.Sprintf(`"metadata":{"name":%q,"namespace":%q,"generation":1,"creationTimestamp":%q%s}`, name,
		cmp.Or(d.Namespace, "shop"), d.timestamp(), owner)
}

func (d Deployment) containers(images []string) string {
	const variable = `{"name":"SETTING_%03d","value":"3kq9zt1x7c0vb"}`
	var env, containers []string
	for i := range d.EnvironmentBytes / len(variable) {
		env = append(env, fmt.Sprintf(variable, i))
	}
	for i, image := range images {
		containers = append(containers, fmt.Sprintf(`{"name":%q,"image":%q,"env":[%s]}`, containerName(i), image,
			strings.Join(env, ",")))
	}
	return `"containers":[` + strings.Join(containers, ",") + "]"
}

func containerName(i int) string {
	if i == 0 {
		return "app"
	}
	return fmt.Sprint("sidecar-", i)
}

func (d Deployment) replicaSet(images []string, ready, crashing, pending int) []string {
	name, pods := d.replicaSetName(images), ready+crashing+pending
	list := []string{fmt.Sprintf(`{"apiVersion":"apps/v1","kind":"ReplicaSet",%s,"spec":{"replicas":%d,"template":{"spec":{%s}}},"status":{"observedGeneration":1,"replicas":%[2]d,"fullyLabeledReplicas":%[2]d,"readyReplicas":%[4]d,"availableReplicas":%[4]d}}`,
		d.metadata(name, "Deployment", d.Name), pods, d.containers(images), ready)}
	for i := range pods {
		phase, isReady, container := "Running", "True", `"ready":true,"state":{"running":{}}`
		switch {
		case i >= ready+crashing:
			phase, isReady, container = "Pending", "False", `"state":{"waiting":{"reason":"ContainerCreating"}}`
		case i >= ready:
			isReady = "False"
			container = `"restartCount":7,"state":{"waiting":{"reason":"CrashLoopBackOff"}},"lastState":{"terminated":{"exitCode":137,"reason":"OOMKilled"}}`
		}
		list = append(list, fmt.Sprintf(`{"apiVersion":"v1","kind":"Pod",%s,"spec":{"nodeName":"node-7",%s},"status":{"phase":%q,"conditions":[{"type":"PodScheduled","status":"True","lastTransitionTime":%[4]q},{"type":"Ready","status":%[5]q,"lastTransitionTime":%[4]q}],"containerStatuses":[{"name":"app",%[6]s}]}}`,
			d.metadata(fmt.Sprintf("%s-p%02d", name, i), "ReplicaSet", name), d.containers(images), phase,
			d.timestamp(), isReady, container))
	}
	return list
}
