package stagetest

import (
	"fmt"
	"strings"
)

const (
	deploymentKind = "Deployment"
	replicaSetKind = "ReplicaSet"

	application = "shop"
	// deploymentName is also the common part of the names of the versions.
	deploymentName = "web"
	// versionCluster is the moniker of the versions.
	versionCluster = "replicaSet " + deploymentName

	healthyTag  = ":ok"
	crashingTag = ":crash"

	settingVariable = "SETTING"
	trafficLabel    = "traffic"
	noteLabel       = "note"
)

// renderWorkload returns a manifest. Zero replicas are omitted. Each annotation is a JSON field.
func renderWorkload(kind, namespace, name, image string, replicas int, annotations ...string) string {
	replicasField := ""
	if replicas > 0 {
		replicasField = fmt.Sprintf(`"replicas":%d,`, replicas)
	}
	annotations = append(annotations, `"fairlead.io/fail-after":"2s"`)
	return fmt.Sprintf(`{"apiVersion":"apps/v1","kind":%q,`+
		`"metadata":{"name":%q,"namespace":%q,"annotations":{%s}},`+
		`"spec":{%s"selector":{"matchLabels":{"app":"web"}},`+
		`"template":{"metadata":{"labels":{"app":"web",%q:"on"}},"spec":{"terminationGracePeriodSeconds":0,`+
		`"containers":[{"name":"app","image":%q,"readinessProbe":{"tcpSocket":{"port":80}}}]}}}}`,
		kind, name, namespace, strings.Join(annotations, ","), replicasField, trafficLabel, image)
}

// renderVersion returns a ReplicaSet as Clouddriver names and annotates it.
func renderVersion(namespace string, number int, image string, replicas int) string {
	version := fmt.Sprintf("v%03d", number)
	return renderWorkload(replicaSetKind, namespace, deploymentName+"-"+version, image, replicas,
		`"artifact.spinnaker.io/type":"kubernetes/replicaSet"`,
		`"artifact.spinnaker.io/name":"`+deploymentName+`"`,
		`"artifact.spinnaker.io/version":"`+version+`"`,
		`"moniker.spinnaker.io/application":"`+application+`"`,
		`"moniker.spinnaker.io/cluster":"`+versionCluster+`"`,
		fmt.Sprintf(`"moniker.spinnaker.io/sequence":"%d"`, number))
}

// renderAutoscaler returns an autoscaler whose limits include all generated replicas, so that a real one never acts.
func renderAutoscaler(namespace string, isKEDA bool) string {
	labels := ""
	if isKEDA {
		labels = `"scaledobject.keda.sh/name":"queue"`
	}
	return fmt.Sprintf(`{"apiVersion":"autoscaling/v2","kind":"HorizontalPodAutoscaler",`+
		`"metadata":{"name":%[1]q,"namespace":%[2]q,"labels":{%[3]s}},"spec":{"minReplicas":1,"maxReplicas":10,`+
		`"scaleTargetRef":{"apiVersion":"apps/v1","kind":"Deployment","name":%[1]q}}}`,
		deploymentName, namespace, labels)
}

func containerPatch(field string) string {
	return `{"spec":{"template":{"spec":{"containers":[{"name":"app",` + field + `}]}}}}`
}

func scalePatch(kind, name, manager string, replicas int) Patch {
	body := fmt.Sprintf(`{"spec":{"replicas":%d}}`, replicas)
	return Patch{Kind: kind, Name: name, Manager: manager, Body: body, IsScale: true}
}
