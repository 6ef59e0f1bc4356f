package bridgetest

import (
	"cmp"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// FakeClusters runs the operations of fake agents in memory. Its objects have the metadata that a rollback needs.
// Unlike a real cluster, it can be saved as JSON with a recorded install and loaded again with the same UIDs. The zero
// value has no objects.
type FakeClusters struct {
	mu sync.Mutex
	// Objects is indexed by account and resource name, as in "cafe-1/web". Access it through Edit.
	Objects  map[string]kube.Object `json:"objects"`
	Revision int                    `json:"revision"`

	reject  func(Write) *linkv1.Failure
	isReady func(account string) bool
	writes  []string
}

// Write is an apply or a patch of one object.
type Write struct {
	Verb, Account, Name string
	IsDryRun            bool
}

// SetReject sets the function that returns the API server's error for a write, or nil to accept the write.
func (f *FakeClusters) SetReject(reject func(Write) *linkv1.Failure) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.reject = reject
}

// Deny makes writes such as "patch cafe-1" fail after a successful dry run. It replaces the function of SetReject.
func (f *FakeClusters) Deny(writes ...string) {
	f.SetReject(func(w Write) *linkv1.Failure {
		if w.IsDryRun || !slices.Contains(writes, w.Verb+" "+w.Account) {
			return nil
		}
		return &linkv1.Failure{Cause: linkv1.Failure_CAUSE_SERVER, Reason: "Forbidden", Code: 403,
			Message: "admission webhook denied the request"}
	})
}

// SetReady sets the function that reports whether the pods of an account are ready. Nil means that all are.
func (f *FakeClusters) SetReady(isReady func(account string) bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.isReady = isReady
}

// Get returns a stored object, or nil. Operations replace objects, and never modify them.
func (f *FakeClusters) Get(account, name string) kube.Object {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.Objects[account+"/"+name]
}

// Edit calls edit with the stored objects, while no operation runs.
func (f *FakeClusters) Edit(edit func(objects map[string]kube.Object)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	edit(f.Objects)
}

// Apply applies a JSON manifest, as a user with direct access to the cluster would.
func (f *FakeClusters) Apply(t testing.TB, account, manifest string) {
	t.Helper()
	f.mu.Lock()
	defer f.mu.Unlock()
	if _, failure := f.write(Write{Verb: "apply", Account: account}, []byte(manifest)); failure != nil {
		t.Fatalf("apply %s in %s: %v", manifest, account, failure)
	}
}

// SortedWrites returns the applies and scales so far, sorted.
func (f *FakeClusters) SortedWrites() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Sorted(slices.Values(f.writes))
}

// Handle runs an operation. Pass it to Agent.HandleOperations.
func (f *FakeClusters) Handle(start *linkv1.Start) (string, *linkv1.Failure) {
	f.mu.Lock()
	defer f.mu.Unlock()
	account, op := start.GetAccount(), start.GetOperation()
	isDryRun := op.GetRehearsal() != nil
	if isDryRun {
		op = op.GetRehearsal().GetOperation()
	}
	switch {
	case op.GetGet() != nil:
		if o := f.Objects[account+"/"+op.GetGet().GetName()]; o != nil {
			return encodeOutput(f.withReplicaStatus(account, o))
		}
		return "", &linkv1.Failure{Cause: linkv1.Failure_CAUSE_SERVER, Reason: "NotFound", Code: 404,
			Message: fmt.Sprintf("%q not found", op.GetGet().GetName())}
	case op.GetList() != nil:
		items := []kube.Object{}
		for key, o := range f.Objects {
			if strings.HasPrefix(key, account+"/") && o.Ref().HasKind(op.GetList().GetKinds()...) {
				items = append(items, f.withReplicaStatus(account, o))
			}
		}
		return encodeOutput(kube.Object{"apiVersion": "v1", "kind": "List", "items": items})
	case op.GetApply() != nil:
		return f.write(Write{Verb: "apply", Account: account, IsDryRun: isDryRun}, op.GetApply().GetManifests())
	case op.GetPatch().GetType() == "merge":
		w := Write{Verb: "patch", Account: account, Name: op.GetPatch().GetName(), IsDryRun: isDryRun}
		return f.write(w, op.GetPatch().GetPatch())
	case op.GetScale() != nil:
		if scale := op.GetScale(); !isDryRun {
			f.writes = append(f.writes, fmt.Sprintf("scale %s to %d", scale.GetName(), scale.GetReplicas()))
		}
		return "", nil
	case op.GetDelete() != nil:
		if !isDryRun {
			delete(f.Objects, account+"/"+op.GetDelete().GetName())
		}
		return "", nil
	}
	return "", &linkv1.Failure{Cause: linkv1.Failure_CAUSE_CLIENT, Message: fmt.Sprint("the fake cannot run ", op)}
}

// write merges a manifest or a patch into an object.
func (f *FakeClusters) write(w Write, content []byte) (string, *linkv1.Failure) {
	patch, err := kube.Decode(content)
	if err != nil {
		return "", &linkv1.Failure{Cause: linkv1.Failure_CAUSE_CLIENT, Message: err.Error()}
	}
	w.Name = cmp.Or(w.Name, patch.Ref().Name)
	if f.reject != nil {
		if failure := f.reject(w); failure != nil {
			return "", failure
		}
	}

	f.Revision++
	metadata := map[string]any{"resourceVersion": fmt.Sprint(f.Revision)}
	if w.Verb == "apply" {
		metadata["annotations"] = map[string]any{kube.LastAppliedAnnotation: string(content)}
	}
	key := w.Account + "/" + w.Name
	if f.Objects[key] == nil {
		metadata["uid"], metadata["creationTimestamp"] = rand.Text(), time.Now().UTC().Format(time.RFC3339)
	}
	o := mergeObjects(f.Objects[key], patch)
	if o["spec"] != nil {
		metadata["generation"], o["status"] = f.Revision, map[string]any{"observedGeneration": f.Revision}
	}
	o = mergeObjects(o, kube.Object{"metadata": metadata})
	if w.IsDryRun {
		return encodeOutput(o)
	}

	if f.Objects == nil {
		f.Objects = map[string]kube.Object{}
	}
	f.Objects[key] = o
	if w.Verb == "apply" {
		f.writes = append(f.writes, "apply "+strings.TrimSpace(string(content)))
	}
	return encodeOutput(f.withReplicaStatus(w.Account, o))
}

// withReplicaStatus returns a workload with the replica counts that its controller would report.
func (f *FakeClusters) withReplicaStatus(account string, o kube.Object) kube.Object {
	replicas := o.NestedObject("spec")["replicas"]
	if replicas == nil {
		return o
	}
	ready := replicas
	if f.isReady != nil && !f.isReady(account) {
		ready = 0
	}
	return mergeObjects(o, kube.Object{"status": map[string]any{"replicas": replicas, "updatedReplicas": replicas,
		"readyReplicas": ready, "availableReplicas": ready}})
}

// mergeObjects returns a copy of o with a JSON merge patch applied.
func mergeObjects(o, patch kube.Object) map[string]any {
	merged := map[string]any{}
	maps.Copy(merged, o)
	for name, value := range patch {
		switch value := value.(type) {
		case nil:
			delete(merged, name)
		case map[string]any:
			merged[name] = mergeObjects(o.NestedObject(name), value)
		default:
			merged[name] = value
		}
	}
	return merged
}

func encodeOutput(o kube.Object) (string, *linkv1.Failure) {
	content, err := json.Marshal(o)
	if err != nil {
		return "", &linkv1.Failure{Cause: linkv1.Failure_CAUSE_CLIENT, Message: err.Error()}
	}
	return string(content), nil
}
