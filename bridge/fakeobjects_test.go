package bridge_test

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"maps"
	"strings"
	"sync"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/kube"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// fakeObjects is a set of fake clusters whose objects have the metadata that a rollback needs. Unlike a real cluster,
// it can be saved with a recorded install and loaded again with the same UIDs.
type fakeObjects struct {
	mu sync.Mutex
	// Objects is indexed by account and resource name, as in "cafe-1/web".
	Objects  map[string]kube.Object `json:"objects"`
	Revision int                    `json:"revision"`
	// denied holds the writes that fail after a successful dry run, as in "patch cafe-1".
	denied map[string]bool
}

func (f *fakeObjects) deny(writes ...string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.denied = map[string]bool{}
	for _, write := range writes {
		f.denied[write] = true
	}
}

// get returns an object, or nil. Stored objects are never modified.
func (f *fakeObjects) get(account, name string) kube.Object {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.Objects[account+"/"+name]
}

func (f *fakeObjects) handle(start *linkv1.Start) (string, *linkv1.Failure) {
	f.mu.Lock()
	defer f.mu.Unlock()
	account, op := start.GetAccount(), start.GetOperation()
	dryRun := op.GetRehearsal() != nil
	if dryRun {
		op = op.GetRehearsal().GetOperation()
	}
	switch {
	case op.GetGet() != nil:
		if o := f.Objects[account+"/"+op.GetGet().GetName()]; o != nil {
			return encodeOutput(o)
		}
		return "", &linkv1.Failure{Cause: linkv1.Failure_CAUSE_SERVER, Reason: "NotFound", Code: 404,
			Message: fmt.Sprintf("%q not found", op.GetGet().GetName())}
	case op.GetList() != nil:
		items := []kube.Object{}
		for key, o := range f.Objects {
			if strings.HasPrefix(key, account+"/") && o.Ref().HasKind(op.GetList().GetKinds()...) {
				items = append(items, o)
			}
		}
		return encodeOutput(kube.Object{"apiVersion": "v1", "kind": "List", "items": items})
	case op.GetApply() != nil:
		return f.write("apply", account, "", op.GetApply().GetManifests(), dryRun)
	case op.GetPatch().GetType() == "merge":
		return f.write("patch", account, op.GetPatch().GetName(), op.GetPatch().GetPatch(), dryRun)
	case op.GetDelete() != nil:
		if !dryRun {
			delete(f.Objects, account+"/"+op.GetDelete().GetName())
		}
		return "", nil
	}
	return "", &linkv1.Failure{Cause: linkv1.Failure_CAUSE_CLIENT, Message: fmt.Sprint("the fake cannot run ", op)}
}

// write merges a manifest or a patch into an object. A workload without replicas is healthy afterward.
func (f *fakeObjects) write(verb, account, name string, content []byte, dryRun bool) (string, *linkv1.Failure) {
	if !dryRun && f.denied[verb+" "+account] {
		return "", &linkv1.Failure{Cause: linkv1.Failure_CAUSE_SERVER, Reason: "Forbidden", Code: 403,
			Message: "admission webhook denied the request"}
	}
	patch, err := kube.Decode(content)
	if err != nil {
		return "", &linkv1.Failure{Cause: linkv1.Failure_CAUSE_CLIENT, Message: err.Error()}
	}
	f.Revision++
	metadata := map[string]any{"resourceVersion": fmt.Sprint(f.Revision)}
	if verb == "apply" {
		name = patch.Ref().Name
		metadata["annotations"] = map[string]any{"kubectl.kubernetes.io/last-applied-configuration": string(content)}
	}
	key := account + "/" + name
	if f.Objects[key] == nil {
		metadata["uid"], metadata["creationTimestamp"] = rand.Text(), time.Now().UTC().Format(time.RFC3339)
	}
	o := mergeObjects(f.Objects[key], patch)
	if o["spec"] != nil {
		metadata["generation"], o["status"] = f.Revision, map[string]any{"observedGeneration": f.Revision}
	}
	o = mergeObjects(o, kube.Object{"metadata": metadata})
	if !dryRun {
		f.Objects[key] = o
	}
	return encodeOutput(o)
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
