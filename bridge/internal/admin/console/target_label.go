package console

import (
	"regexp"
	"strings"
)

// commonKinds are the kinds whose spelling the console knows without asking a cluster.
const commonKinds = "ClusterRole ClusterRoleBinding ConfigMap ControllerRevision CronJob CustomResourceDefinition " +
	"DaemonSet Deployment Event HorizontalPodAutoscaler Ingress Job Namespace NetworkPolicy PersistentVolume " +
	"PersistentVolumeClaim Pod PodDisruptionBudget ReplicaSet Role RoleBinding Secret Service ServiceAccount " +
	"StatefulSet StorageClass"

var (
	// targetPattern matches "[NAMESPACE/]KIND[,KIND][ NAME]".
	targetPattern = regexp.MustCompile(`^([^/ ]+/)?([^/ ]+)( .*)?$`)
	// kindSuffixPattern matches a version with any group, or a built-in group.
	kindSuffixPattern = regexp.MustCompile(`\.(v\d\w*(\..*)?|apps|batch|policy|autoscaling|.*\.k8s\.io)$`)
)

// targetLabel returns the target of an operation with its kinds spelled as in a manifest. The history keeps the
// caller's spelling, such as "deployment" or "Deployment.v1.apps".
func targetLabel(target string) string {
	match := targetPattern.FindStringSubmatch(target)
	if match == nil {
		return target
	}
	kinds := strings.Split(match[2], ",")
	for i, kind := range kinds {
		kinds[i] = manifestKind(kind)
	}
	return match[1] + strings.Join(kinds, ",") + match[3]
}

func manifestKind(spelling string) string {
	name := kindSuffixPattern.ReplaceAllString(spelling, "")
	for kind := range strings.FieldsSeq(commonKinds) {
		if strings.EqualFold(name, kind) || strings.EqualFold(name, kind+"s") {
			return kind
		}
	}
	return name
}
