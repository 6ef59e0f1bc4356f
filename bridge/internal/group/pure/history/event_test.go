package history

import (
	"maps"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
)

func deployment(namespace string) kube.Ref {
	return kube.Ref{Kind: "Deployment.apps", Namespace: namespace, Name: "web"}
}

// newEvent returns a successful deploy to the members a and b.
func newEvent(keys ...string) *Event {
	e := &Event{Source: &Source{Action: Deploy, Outcome: rollout.Complete}, WriteSet: map[string]string{},
		State: rollout.State{Members: []rollout.Member{{Name: "a", Changed: true}, {Name: "b", Changed: true}}}}
	for _, key := range keys {
		e.WriteSet[key] = ""
	}
	return e
}

func TestChange_UsesDefaultNamespaceOfEachMember(t *testing.T) {
	planned := deployment("").Key()
	e := newEvent(planned, deployment("team-a").Key(), deployment("team-b").Key())
	e.Details = map[string]*MemberDetail{
		"a": {Objects: map[string]TrackedObject{planned: {Ref: deployment("team-a")}}},
		"b": {Objects: map[string]TrackedObject{planned: {Ref: deployment("team-b")}}},
	}
	for namespace, want := range map[string]bool{"": true, "team-a": true, "team-b": false, "default": false} {
		if _, got := e.Change("a", Object{Ref: deployment(namespace)}); got != want {
			t.Errorf("namespace %q: got a change: %t, want %t", namespace, got, want)
		}
	}
	if changes := e.ChangesIn("a"); len(changes) != 1 || changes[0].Key != planned {
		t.Errorf("got changes %+v, want only %s", changes, planned)
	}
}

func TestChange_MatchesObjectOfOperation(t *testing.T) {
	for _, c := range []struct {
		recorded, object     string
		isWritten, isCertain bool
	}{
		{"deployment/n/web", "deploy/n/web", true, true},
		{"deployment/n/web", "deployment/other/web", false, false},
		{"deployment//web", "deployment/default/web", true, true},
		{"deployment//web", "deployment/n/web", true, false},
		{"deployment/n/web", "deployment//web", true, false},
		{"deployment/n/", "deployment/n/web", true, false},
		{"pod/n/", "deployment/n/web", false, false},
		{"//", "deployment/n/web", true, false},
		{"crontabs/n/a", "CronTab.example.com/n/a", true, true},
		{"crontab.example.org/n/a", "CronTab.example.com/n/a", false, false},
		{"service/n/a", "Service.serving.knative.dev/n/a", false, false},
	} {
		got, _ := newEvent(c.recorded).Change("a", Object{Ref: parseKey(c.object)})
		if got.IsWritten != c.isWritten || got.HasSucceeded() != c.isCertain {
			t.Errorf("%+v: got %+v", c, got)
		}
	}
}

func TestChange_IsNotInEffectAfterPartialRollback(t *testing.T) {
	e := newEvent(deployment("n").Key())
	e.Rollback = &rollback.Report{Members: []rollback.MemberResult{{Name: "a", State: rollback.MemberNotRestored,
		Objects: []rollback.ObjectResult{{Ref: deployment("n"), State: rollback.Restored}}}}}
	if changes := e.Changes(Object{Ref: deployment("n")}); changes[0].IsInEffect() || !changes[1].IsInEffect() {
		t.Errorf("got %+v, want only the change of b in effect", changes)
	}
}

func TestActionOf_KnowsClouddriverOperations(t *testing.T) {
	for class, want := range map[string]Action{
		"DeployManifest": Deploy, "RunJob": RunJob, "EnableManifest": Enable, "DisableManifest": Disable,
		"UndoRolloutManifest": Undo, "CleanupArtifacts": Cleanup, "DeleteManifest": Delete, "ScaleManifest": Scale,
		"ResizeServerGroup": Scale, "RollingRestartManifest": Restart, "PauseRolloutManifest": PauseOrResume,
		"ResumeRolloutManifest": PauseOrResume, "PatchManifest": Modify,
	} {
		if got := ActionOf(VerbOf("Kubernetes" + class + "Operation")); got != want {
			t.Errorf("%s: got action %d, want %d", class, got, want)
		}
	}
}

func TestChange_IgnoresNamespaceOfClusterScopedObject(t *testing.T) {
	e := newEvent("clusterrole/shop/a", "clusterrole//a")
	e.Details = map[string]*MemberDetail{
		"a": {Objects: map[string]TrackedObject{"clusterrole/shop/a": {Ref: parseKey("clusterrole//a")}}},
	}
	if c, _ := e.Change("a", Object{Ref: parseKey("clusterrole/team/a")}); !c.HasSucceeded() {
		t.Errorf("got %+v, want a successful change", c)
	}
}

func TestLaterChanges_CountsOlderRolloutOnlyForSameManifest(t *testing.T) {
	older, target := newEvent(), newEvent()
	older.WriteSet = map[string]string{"namespace//n": "same", "deployment/n/web": "1"}
	target.WriteSet = map[string]string{"namespace//n": "same", "deployment/n/web": "2"}
	older.HasStarted, target.StartedAt = true, time.Unix(1, 0)
	later := NewLaterChanges(RollbackScope{Target: target})
	if later.Add(older); !maps.Equal(later.ReplacedManifests, map[string]bool{"namespace//n": true}) {
		t.Errorf("got replaced manifests %v, want only the Namespace", later.ReplacedManifests)
	}
}
