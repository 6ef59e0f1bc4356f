package prefetch

import (
	"context"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
)

// StatusTask returns the caller's task, which is expected to read each object that its stage has written. It returns
// nil unless the caller is a task of Orca.
func (p *Prefetcher) StatusTask(ctx context.Context, account string) *Task {
	caller := call.CallerOf(ctx)
	isOrcaTask := strings.Count(caller.Execution, ":") == 2
	if p == nil || !isOrcaTask {
		return nil
	}
	stage := caller.Execution[:strings.LastIndex(caller.Execution, ":")]
	key := taskKey{account: account, user: caller.User, execution: caller.Execution, isStatus: true}
	return p.findOrAddTask(key, func() []kube.Ref { return p.listWrittenObjects(ctx, account, stage) })
}

// listWrittenObjects reads a stage's objects from the history, because another bridge may have written them.
func (p *Prefetcher) listWrittenObjects(ctx context.Context, account, stage string) []kube.Ref {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	writes, err := p.opts.History.Operations(ctx,
		store.OperationFilter{Account: account, Execution: stage, MutationsOnly: true, Limit: maxReadsPerTask})
	if err != nil {
		return nil // Status reads do not depend on the database.
	}

	var objects []kube.Ref
	for _, write := range writes {
		// Clouddriver writes one object with each command.
		key, _, _ := strings.Cut(write.ObjectKeys, "\n")
		if object, ok := parseObjectKey(key); ok && !slices.Contains(objects, object) {
			objects = append(objects, object)
		}
	}
	return objects
}

// parseObjectKey reverses kube.Ref.Key. It reports whether the key names one object.
func parseObjectKey(key string) (kube.Ref, bool) {
	kind, rest, _ := strings.Cut(key, "/")
	namespace, name, _ := strings.Cut(rest, "/")
	return kube.Ref{Kind: kube.NormalizeKind(kind), Namespace: namespace, Name: name}, kind != "" && name != ""
}
