package cachefields

import "slices"

// Reader is the first reason to keep a field. Other readers may need the same field.
type Reader string

// The readers of cached resources.
const (
	// Views are the models in Clouddriver's package caching.view.model, which read the same fields in all supported
	// releases. Deck and Orca see cached resources only through these models.
	Views Reader = "Spinnaker's views"
	// Relationships are computed by package cats, or by Clouddriver's caching agents in polling mode.
	Relationships Reader = "Applications and relationships"
	// Console stands for the bridge's packages inventory, health and readiness.
	Console Reader = "Fairlead's console and health"
	// AgentOnly marks the fields that the agent decodes, but does not send.
	AgentOnly Reader = "The agent"
)

// Entry lists the fields that one reader needs.
type Entry struct {
	// Kinds is empty for all built-in kinds.
	Kinds  []string
	Reader Reader
	// In a path, {a,b} lists alternatives, and [] is each element of a list. ['KEY'] is one entry of a map of strings,
	// and * is each entry. A final () keeps an object without its content.
	Paths []string
}

func (e Entry) appliesTo(kind string) bool {
	return len(e.Kinds) == 0 || slices.Contains(e.Kinds, kind)
}

const (
	managedFields   = "metadata.managedFields"
	resourceVersion = "metadata.resourceVersion"
	lastApplied     = "metadata.annotations['kubectl.kubernetes.io/last-applied-configuration']"
)

// Table returns the fields of reduced resources of built-in kinds. A bridge may not rely on a new entry, because older
// agents do not send it. After a change, run "go test ./internal/repocheck -update".
func Table() []Entry { return slices.Concat(commonEntries(), workloadEntries(), otherEntries()) }

func commonEntries() []Entry {
	return []Entry{
		{nil, Views, []string{"{apiVersion,kind}", "metadata.{name,namespace,creationTimestamp}", "metadata.labels.*"}},
		{nil, Relationships, []string{
			"metadata.ownerReferences[].{apiVersion,kind,name,controller}",
			"metadata.annotations['moniker.spinnaker.io/{application,cluster,stack,detail,sequence}']",
			"metadata.annotations['caching.spinnaker.io/ignore']",
		}},
		{nil, AgentOnly, []string{"metadata.uid", resourceVersion}},
	}
}

func workloadEntries() []Entry {
	const images = "spec.{containers,initContainers}[].{name,image}"
	const statuses = "status.{containerStatuses,initContainerStatuses}[]."
	return []Entry{
		{[]string{"Pod", "Deployment", "ReplicaSet", "StatefulSet", "DaemonSet", "Job", "CronJob"}, Console, []string{
			"metadata.{uid,generation,deletionTimestamp}", "metadata.annotations['fairlead.io/fail-after']",
			"status.observedGeneration", "status.conditions[].{type,status,reason,message,lastTransitionTime}",
		}},
		{[]string{"Pod"}, Views, []string{"metadata.uid", "status.phase", "status.containerStatuses[].{name,ready}"}},
		{[]string{"Pod"}, Console, []string{
			images, "spec.nodeName", "status.{reason,message}", statuses + "{name,ready,imageID,restartCount}",
			statuses + "{state,lastState}.{running(),waiting.reason,terminated.reason,terminated.exitCode}",
		}},
		{[]string{"ReplicaSet", "StatefulSet", "DaemonSet", "Job", "CronJob"}, Views, []string{
			"metadata.annotations['traffic.spinnaker.io/load-balancers']",
		}},
		{[]string{"Deployment", "ReplicaSet", "StatefulSet", "DaemonSet", "Job"}, Views, []string{
			"spec.replicas", "spec.template." + images,
		}},
		{[]string{"Deployment", "ReplicaSet", "StatefulSet", "DaemonSet", "Job"}, Console, []string{
			"spec.template.spec.nodeName",
		}},
		{[]string{"Deployment", "ReplicaSet", "StatefulSet"}, Console, []string{
			"spec.{paused,minReadySeconds}",
			"status.{replicas,updatedReplicas,readyReplicas,availableReplicas,fullyLabeledReplicas}",
		}},
		{[]string{"ReplicaSet"}, Relationships, []string{
			"metadata.annotations['deployment.kubernetes.io/revision']", "spec.template.metadata.labels.*",
		}},
		{[]string{"StatefulSet"}, Relationships, []string{"spec.serviceName"}},
		{[]string{"StatefulSet"}, Console, []string{
			"spec.updateStrategy.{type,rollingUpdate.partition}",
			"status.{currentReplicas,currentRevision,updateRevision}",
		}},
		{[]string{"DaemonSet"}, Console, []string{
			"spec.updateStrategy.type", "status.{desired,current,updated}NumberScheduled",
			"status.{numberReady,numberAvailable}",
		}},
		{[]string{"Job"}, Console, []string{"spec.{completions,suspend}", "status.{active,succeeded}"}},
		{[]string{"CronJob"}, Views, []string{"spec.jobTemplate.spec.template." + images}},
		{[]string{"CronJob"}, Console, []string{"spec.suspend", "spec.jobTemplate.spec.template.spec.nodeName"}},
	}
}

func otherEntries() []Entry {
	return []Entry{
		{[]string{"Service"}, Relationships, []string{"spec.selector.*"}},
		{[]string{"Service"}, Console, []string{"spec.type"}},
		{[]string{"Ingress"}, Relationships, []string{
			"spec.{defaultBackend,backend,rules[].http.paths[].backend}.{service.name,serviceName}",
		}},
		{[]string{"NetworkPolicy"}, Views, []string{"spec.{ingress,egress}[].ports[].{port,protocol}"}},
		{[]string{"Event"}, Relationships, []string{"involvedObject.{apiVersion,kind,name}"}},
		{[]string{"Event"}, AgentOnly, []string{"{firstTimestamp,lastTimestamp,eventTime,series.lastObservedTime}"}},
		{[]string{"CustomResourceDefinition"}, Relationships, []string{"spec.{group,scope,names.kind}"}},
	}
}
