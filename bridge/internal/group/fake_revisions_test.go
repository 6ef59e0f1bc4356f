package group

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
)

// fakeRevision is a pod template that a fake controller keeps for an undo.
type fakeRevision struct {
	number   int64
	template any
	// firstNumber is the number at the revision's creation. It also serves as the creation time, in seconds.
	firstNumber int64
}

// addRevision makes a template the latest revision of a workload. Like Kubernetes, it renumbers a known template.
func (c *fakeCluster) addRevision(key string, template any) {
	hasTemplate := func(r fakeRevision) bool { return reflect.DeepEqual(r.template, template) }
	revisions := c.revisions[key]
	var latest fakeRevision
	if len(revisions) > 0 {
		latest = revisions[len(revisions)-1]
	}
	if hasTemplate(latest) {
		return
	}
	added := fakeRevision{number: latest.number + 1, template: template, firstNumber: latest.number + 1}
	if i := slices.IndexFunc(revisions, hasTemplate); i >= 0 {
		added.firstNumber = revisions[i].firstNumber
	}
	revisions = slices.DeleteFunc(slices.Clone(revisions), hasTemplate) // A dry run shares the list with the cluster.
	c.revisions[key] = append(revisions, added)
}

// findRevision returns the revision with a number, or the previous revision for 0.
func (c *fakeCluster) findRevision(key string, number int64) (fakeRevision, bool) {
	revisions := c.revisions[key]
	i := len(revisions) - 2
	if number > 0 {
		i = slices.IndexFunc(revisions, func(r fakeRevision) bool { return r.number == number })
	}
	if i < 0 {
		return fakeRevision{}, false
	}
	return revisions[i], true
}

// listRevisions returns the ReplicaSets of the Deployments in a namespace, if kind names them. It omits the only
// revision of a Deployment, so that the tests of a first release can create its dependents themselves.
func (c *fakeCluster) listRevisions(kind, namespace string) (items []kube.Object) {
	if !(kube.Ref{Kind: kind}).HasKind("replicaSet") {
		return nil
	}
	for _, key := range slices.Sorted(maps.Keys(c.revisions)) {
		owner := c.objects[key]
		isListed := owner.Ref().HasKind("deployment") && owner.Ref().Namespace == namespace
		if !isListed || len(c.revisions[key]) < 2 {
			continue
		}
		created, _ := time.Parse(time.RFC3339, owner.NestedObject("metadata").StringField("creationTimestamp"))
		for _, r := range c.revisions[key] {
			items = append(items, kube.Object{"apiVersion": "apps/v1", "kind": "ReplicaSet",
				"metadata": map[string]any{
					"name": fmt.Sprint(owner.Ref().Name, "-", kube.HashJSON(r.template)), "namespace": namespace,
					"uid":               fmt.Sprint(owner.UID(), "-", kube.HashJSON(r.template)),
					"creationTimestamp": created.Add(time.Duration(r.firstNumber) * time.Second).Format(time.RFC3339),
					"annotations":       map[string]any{"deployment.kubernetes.io/revision": fmt.Sprint(r.number)},
					"ownerReferences":   []any{map[string]any{"uid": owner.UID(), "controller": true}},
				},
				"spec": map[string]any{"template": r.template}})
		}
	}
	return items
}
