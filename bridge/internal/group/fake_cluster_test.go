package group

import (
	"cmp"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	jsonpatch "gopkg.in/evanphx/json-patch.v4"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// The images that do not become healthy. Any other image is healthy immediately.
const (
	crashingImage = "crash" // It stays progressing.
	failingImage  = "fail"  // A Job or a Pod fails.
)

// newNamespace is the only namespace that must be created before it is used.
const newNamespace = "new"

// fakeCluster simulates a member's API server, controllers and agent. The fixture's mutex guards it.
type fakeCluster struct {
	objects map[string]kube.Object
	// revisions has the pod templates of each workload, oldest first.
	revisions map[string][]fakeRevision
	// statuses has the status fields that a fake controller has written.
	statuses map[string]kube.Object
	// behavior, if set, replaces the image of every workload when its status is computed.
	behavior string
	// crashingSince, if set, is the start of the crash loop that the agent reports as a cause.
	crashingSince time.Time
	// startedAt, if set, is when a container without a readiness probe started, after restartCount restarts.
	startedAt    time.Time
	restartCount uint64
	// version is the resourceVersion of all objects. updated is closed when it increases.
	version int
	updated chan struct{}
	// writes has a line such as "create job/n/migrate" for each change that took effect.
	writes []string

	disconnected bool
	// drainedUntil is when an agent that is expected back returns.
	drainedUntil time.Time
	outage       outage
	// omitsCreatedCount is true if the outcome of an apply does not say whether it created the object.
	omitsCreatedCount bool
	// process names the agent's process, and ledger has the IDs of the changes that it has run.
	process string
	ledger  map[string]bool
}

func newFakeCluster() *fakeCluster {
	return &fakeCluster{
		objects: map[string]kube.Object{}, revisions: map[string][]fakeRevision{}, updated: make(chan struct{}),
		process: "1",
		ledger:  map[string]bool{}, statuses: map[string]kube.Object{},
	}
}

func (c *fakeCluster) restartAgent() { c.process, c.ledger = c.process+"'", map[string]bool{} }

func (c *fakeCluster) bumpVersion() {
	c.version++
	close(c.updated)
	c.updated = make(chan struct{})
}

func toJSON(value any) string {
	content, err := json.Marshal(value)
	if err != nil {
		panic(err)
	}
	return string(content)
}

func fromJSON(content string) kube.Object {
	o, err := kube.Decode([]byte(content))
	if err != nil {
		panic(fmt.Sprint(err, ": ", content))
	}
	return o
}

func objectKey(kind, namespace, name string) string {
	ref := kube.Ref{Kind: strings.Replace(kind, ".v1.", ".", 1), Namespace: cmp.Or(namespace, "default"), Name: name}
	if ref.HasKind("namespace", "customResourceDefinition") {
		ref.Namespace = ""
	}
	return ref.Key()
}

func notFound(kind, name string) *linkv1.Outcome {
	return serverError("NotFound", fmt.Sprintf("%s %q not found", kube.Plural(kube.NormalizeKind(kind)), name))
}

// run returns the outcome and the output of an operation.
func (c *fakeCluster) run(op *linkv1.Operation) (*linkv1.Outcome, string) {
	switch o := op.GetOperation().(type) {
	case *linkv1.Operation_Rehearsal:
		scratch := newFakeCluster()
		scratch.objects, scratch.revisions = maps.Clone(c.objects), maps.Clone(c.revisions)
		return scratch.run(o.Rehearsal.GetOperation())
	case *linkv1.Operation_Get:
		if live := c.objects[objectKey(o.Get.GetKind(), o.Get.GetNamespace(), o.Get.GetName())]; live != nil {
			return c.diagnose(o.Get), toJSON(c.withStatus(live))
		}
		return notFound(o.Get.GetKind(), o.Get.GetName()), ""
	case *linkv1.Operation_List:
		items := []kube.Object{}
		for _, key := range c.selectKeys(o.List.GetKinds()[0], o.List.GetNamespace(), o.List.GetLabelSelector()) {
			items = append(items, c.withStatus(c.objects[key]))
		}
		items = append(items, c.listRevisions(o.List.GetKinds()[0], o.List.GetNamespace())...)
		return doneOutcome(), toJSON(map[string]any{"kind": "List", "items": items})
	case *linkv1.Operation_Apply, *linkv1.Operation_Create, *linkv1.Operation_Replace:
		return c.put(op)
	case *linkv1.Operation_Delete:
		return c.delete(o.Delete), ""
	}
	return c.modify(op), ""
}

// crashLog is the log line of a crashing container.
const crashLog = "panic: no database"

// diagnose returns the outcome of a successful Get, with the causes that it requests.
func (c *fakeCluster) diagnose(get *linkv1.Get) *linkv1.Outcome {
	outcome := doneOutcome()
	if get.GetDiagnose() && !c.crashingSince.IsZero() && c.behavior == crashingImage {
		outcome.Causes = []*linkv1.Cause{{Pod: get.GetName() + "-1", Message: "crash loop",
			AgeMs: uint64(time.Since(c.crashingSince).Milliseconds())}}
		if get.GetLogLines() > 0 {
			outcome.Causes[0].LogLines = []string{crashLog}
		}
	}
	if get.GetDiagnose() && !c.startedAt.IsZero() {
		outcome.RestartCount = new(c.restartCount)
		if left := 6*time.Second - time.Since(c.startedAt); left > 0 && c.behavior == "" {
			outcome.Causes = []*linkv1.Cause{{Type: linkv1.Cause_TYPE_RECENTLY_STARTED, Transient: true,
				Message: "must stay up", ResolvesInMs: uint64(left.Milliseconds()) + 1}}
		}
	}
	return outcome
}

func (c *fakeCluster) selectKeys(kind, namespace, selector string) (keys []string) {
	parsed, err := labels.Parse(selector)
	if err != nil {
		panic(err)
	}
	for _, key := range slices.Sorted(maps.Keys(c.objects)) {
		if strings.HasPrefix(key, objectKey(kind, namespace, "")) &&
			parsed.Matches(labels.Set(c.objects[key].Labels())) {
			keys = append(keys, key)
		}
	}
	return keys
}

// put runs an apply, a create or a replace of one JSON manifest.
func (c *fakeCluster) put(op *linkv1.Operation) (*linkv1.Outcome, string) {
	o := fromJSON(string(kube.Manifests(op)))
	ref, metadata := o.Ref(), o.NestedObject("metadata")
	if ref.Name == "" {
		return serverError("Invalid", "metadata.name: Required value"), ""
	}
	key := objectKey(ref.Kind, cmp.Or(ref.Namespace, op.GetApply().GetNamespace()), ref.Name)
	live := c.objects[key]
	switch {
	case o.StringField("kind") == "Widget" && len(c.selectKeys("customResourceDefinition", "", "")) == 0:
		return &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE, Failures: []*linkv1.Failure{{
			Cause: linkv1.Failure_CAUSE_UNKNOWN_KIND, Message: `no matches for kind "Widget"`,
		}}}, ""
	case ref.Namespace == newNamespace && c.objects[objectKey("namespace", "", newNamespace)] == nil:
		return notFound("namespace", newNamespace), ""
	case o["invalid"] != nil:
		return serverError("Invalid", `unknown field "invalid"`), ""
	case op.GetCreate() != nil && live != nil:
		return serverError("AlreadyExists", ref.Name+" already exists"), ""
	case op.GetReplace() != nil && live == nil:
		return notFound(ref.Kind, ref.Name), ""
	case ref.HasKind("job") && live != nil && !reflect.DeepEqual(live["spec"], o["spec"]):
		return serverError("Invalid", "spec.template: field is immutable"), ""
	}
	if op.GetApply() != nil {
		annotations := map[string]any{kube.LastAppliedAnnotation: toJSON(o)}
		maps.Copy(annotations, metadata.NestedObject("annotations"))
		metadata["annotations"] = annotations
	}
	if namespace := strings.Split(key, "/")[1]; namespace != "" {
		metadata["namespace"] = namespace
	}
	c.store(key, o)
	outcome := doneOutcome()
	if !c.omitsCreatedCount {
		if outcome.CreatedCount = new(uint32(0)); live == nil {
			*outcome.CreatedCount = 1
		}
	}
	return outcome, toJSON(c.withStatus(o))
}

func (c *fakeCluster) store(key string, o kube.Object) {
	live, verb, uid := c.objects[key], "create", fmt.Sprint("uid-", c.version+1)
	o.NestedObject("metadata")["creationTimestamp"] = time.Now().UTC().Format(time.RFC3339)
	if live != nil {
		o.NestedObject("metadata")["creationTimestamp"] = live.NestedObject("metadata")["creationTimestamp"]
		verb, uid = "update", live.NestedObject("metadata").StringField("uid")
	} else {
		delete(c.revisions, key)
	}
	c.addRevision(key, o.NestedObject("spec")["template"])
	o.NestedObject("metadata")["uid"], c.objects[key] = uid, o
	c.writes = append(c.writes, verb+" "+key)
	if toJSON(live) != toJSON(o) {
		c.bumpVersion()
	}
}

func (c *fakeCluster) delete(op *linkv1.Delete) *linkv1.Outcome {
	keys := []string{objectKey(op.GetKind(), op.GetNamespace(), op.GetName())}
	if op.GetName() == "" {
		keys = c.selectKeys(op.GetKind(), op.GetNamespace(), op.GetLabelSelector())
	}
	outcome := doneOutcome()
	for _, key := range keys {
		if live := c.objects[key]; live != nil {
			if uid := op.GetUid(); uid != "" && uid != live.NestedObject("metadata")["uid"] {
				return serverError("Conflict", "the UID in the precondition does not match")
			}
			outcome.Effects = append(outcome.Effects,
				&linkv1.Effect{Name: live.Ref().Name, Namespace: live.Ref().Namespace, Verb: "deleted"})
			delete(c.objects, key)
			c.writes = append(c.writes, "delete "+key)
			c.collectGarbage(live, op.GetCascade() == "orphan")
			c.bumpVersion()
		} else if !op.GetIgnoreNotFound() {
			return notFound(op.GetKind(), op.GetName())
		}
	}
	return outcome
}

// collectGarbage deletes or orphans the objects whose first owner was deleted.
func (c *fakeCluster) collectGarbage(owner kube.Object, orphan bool) {
	for key, o := range c.objects {
		switch owners := o.NestedObject("metadata").ListField("ownerReferences"); {
		case owner.Ref().HasKind("namespace") && o.Ref().Namespace == owner.Ref().Name,
			owner.Ref().HasKind("customResourceDefinition") && o.StringField("kind") == "Widget":
			delete(c.objects, key)
		case len(owners) == 0 || owners[0]["uid"] != owner.NestedObject("metadata")["uid"]:
		case orphan:
			c.objects[key] = fromJSON(toJSON(o)) // A dry run shares the objects with the cluster.
			delete(c.objects[key].NestedObject("metadata"), "ownerReferences")
		default:
			delete(c.objects, key)
			c.collectGarbage(o, false)
		}
	}
}

// modify runs a scale, a patch or a rollout command.
func (c *fakeCluster) modify(op *linkv1.Operation) *linkv1.Outcome {
	p, err := plan.New([]*linkv1.Operation{op}, "", nil)
	if err != nil {
		panic(err)
	}
	ref := p.Steps[0].Ref
	key := objectKey(ref.Kind, ref.Namespace, ref.Name)
	if c.objects[key] == nil {
		return notFound(ref.Kind, ref.Name)
	}
	content := []byte(toJSON(c.objects[key]))
	o := fromJSON(string(content))
	switch patch := op.GetPatch(); {
	case op.GetScale() != nil:
		o = o.WithReplicas(int64(op.GetScale().GetReplicas()))
	case op.GetRolloutRestart() != nil:
		o.NestedObject("spec", "template")["metadata"] = map[string]any{
			"annotations": map[string]any{"kubectl.kubernetes.io/restartedAt": fmt.Sprint(c.version)}}
	case op.GetRolloutUndo() != nil:
		revision, found := c.findRevision(key, op.GetRolloutUndo().GetToRevision())
		if !found {
			return member.FailedOutcome("no rollout history found")
		}
		o.NestedObject("spec")["template"] = revision.template
	case patch != nil:
		if content, err = applyPatch(content, patch); err != nil {
			return serverError("Invalid", err.Error())
		}
		o = fromJSON(string(content))
	}
	c.store(key, o)
	return doneOutcome()
}

func applyPatch(content []byte, patch *linkv1.Patch) ([]byte, error) {
	if patch.GetType() != "json" {
		return jsonpatch.MergePatch(content, patch.GetPatch())
	}
	decoded, err := jsonpatch.DecodePatch(patch.GetPatch())
	if err != nil {
		return nil, err
	}
	return decoded.Apply(content)
}

// withStatus returns a copy of an object with the status that its controller would give it.
func (c *fakeCluster) withStatus(stored kube.Object) kube.Object {
	o := fromJSON(toJSON(stored))
	o.NestedObject("metadata")["resourceVersion"], o.NestedObject("metadata")["generation"] = fmt.Sprint(c.version), 1
	image := cmp.Or(c.behavior, o.NestedObject("spec", "template").StringField("image"))
	switch ref := o.Ref(); {
	case ref.IsController():
		generation := crc32.ChecksumIEEE([]byte(toJSON(o.NestedObject("spec")))) // changes with the spec
		o.NestedObject("metadata")["generation"] = generation
		replicas, ready := o.NestedObject("spec")["replicas"], o.NestedObject("spec")["replicas"]
		if image == crashingImage || image == failingImage {
			ready = 0
		}
		o["status"] = map[string]any{
			"observedGeneration": generation, "replicas": replicas, "updatedReplicas": replicas,
			"fullyLabeledReplicas": replicas, "readyReplicas": ready, "availableReplicas": ready,
		}
	case o.StringField("kind") == "Database" && image == crashingImage:
		o["status"] = fromJSON(`{"conditions":[{"type":"Ready","status":"False","message":"` + secretValue + `"}]}`)
	case o.StringField("kind") == "Database":
		o["status"] = fromJSON(`{"conditions":[{"type":"Ready","status":"True"}]}`)
	case ref.IsJobOrPod() && image == crashingImage:
		o["status"] = fromJSON(`{"phase":"Pending"}`)
	case ref.IsJobOrPod() && image == failingImage:
		o["status"] = fromJSON(`{"phase":"Failed","conditions":[{"type":"Failed","status":"True"}]}`)
	case ref.IsJobOrPod():
		o["status"] = fromJSON(`{"phase":"Succeeded","succeeded":1,` +
			`"conditions":[{"type":"Complete","status":"True"}]}`)
	}
	for name, value := range c.statuses[o.Ref().Key()] {
		o = o.With(value, "status", name)
	}
	return o
}
