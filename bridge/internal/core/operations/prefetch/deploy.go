package prefetch

import (
	"context"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

// DeployTask returns the caller's task if it deploys manifests, or nil. Only the task's first command has a hint.
func (p *Prefetcher) DeployTask(ctx context.Context, account string, hint *clouddriverv1.DeployHint) *Task {
	caller := call.CallerOf(ctx)
	if p == nil || caller.Execution == "" {
		return nil
	}
	key := taskKey{account: account, user: caller.User, execution: caller.Execution}
	if hint == nil {
		return p.findTask(key)
	}
	return p.findOrAddTask(key, func() []kube.Ref { return listDeployReads(hint) })
}

// listDeployReads returns the reads that KubernetesDeployManifestOperation makes before its first write.
func listDeployReads(hint *clouddriverv1.DeployHint) []kube.Ref {
	var reads []kube.Ref
	for _, fields := range hint.GetManifests() {
		manifest := kube.Object(fields.AsMap())
		object := manifest.Ref()
		object.Kind = kube.NormalizeKind(object.Kind)
		versions := kube.Ref{Kind: object.Kind, Namespace: object.Namespace}

		switch versioned := isVersioned(manifest, hint); {
		case versioned && usesSourceCapacity(manifest):
			// The second list finds the latest version, whose name is unknown until then.
			reads = append(reads, versions, versions)
		case versioned:
			reads = append(reads, versions)
		case usesSourceCapacity(manifest) && object.Name != "":
			reads = append(reads, object)
		}
	}
	return reads
}

func isVersioned(manifest kube.Object, hint *clouddriverv1.DeployHint) bool {
	if hint.Versioned != nil && manifest.Annotation("strategy.spinnaker.io/versioned") == "" {
		return hint.GetVersioned()
	}
	return kube.IsVersionedByDefault(manifest)
}

func usesSourceCapacity(manifest kube.Object) bool {
	canScale := manifest.Ref().HasKind("deployment", "replicaSet", "statefulSet")
	return canScale && kube.HasStrategy(manifest, "use-source-capacity")
}
