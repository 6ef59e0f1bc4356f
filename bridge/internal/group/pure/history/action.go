package history

import (
	"regexp"
	"slices"
	"strings"
)

// Action is what an event does to its objects.
type Action int

// The actions of rollouts and operations. Modify is a patch, or an operation that this release does not know.
const (
	Modify Action = iota
	Deploy
	Create
	Sync
	RunJob
	Enable
	Disable
	Undo
	Cleanup
	Delete
	Scale
	Restart
	PauseOrResume
	Rollback
)

// SyncVerb is the verb of a rollout whose plans come from the desired state.
const SyncVerb = "sync"

// actionsByVerb has the stored verbs. Bridges of every release read them, so they are identifiers that never change.
// A command has kubectl's verb, and a Clouddriver operation has the result of VerbOf.
var actionsByVerb = map[string]Action{
	"apply": Deploy, "replace": Deploy, "create": Create, "delete": Delete, "scale": Scale, "rollout undo": Undo,
	"rollout restart": Restart, "rollout pause": PauseOrResume, "rollout resume": PauseOrResume,

	"deploy": Deploy, "run job": RunJob, "enable": Enable, "disable": Disable, "undo rollout": Undo,
	"cleanup artifacts": Cleanup, "resize server group": Scale, "rolling restart": Restart,
	"pause rollout": PauseOrResume, "resume rollout": PauseOrResume,

	SyncVerb: Sync, "rollback": Rollback,
}

// ActionOf returns the action of a stored verb.
func ActionOf(verb string) Action { return actionsByVerb[verb] }

var camelCaseWordPattern = regexp.MustCompile(`[A-Z][a-z]*`)

// VerbOf returns the verb for the name of an operation class: "undo rollout" for
// KubernetesUndoRolloutManifestOperation.
func VerbOf(operation string) string {
	words := slices.DeleteFunc(camelCaseWordPattern.FindAllString(operation, -1), func(word string) bool {
		return word == "Kubernetes" || word == "Manifest" || word == "Operation"
	})
	return strings.ToLower(strings.Join(words, " "))
}

// IsRoutine reports whether the action keeps whichever version runs.
func (a Action) IsRoutine() bool { return a == Scale || a == Restart }

// Replaces reports whether the action replaces the change of an earlier action. A routine action keeps the version, so
// it replaces nothing, except that a scale replaces a scale.
func (a Action) Replaces(earlier Action) bool {
	if a == Scale {
		return earlier == Scale
	}
	return !a.IsRoutine()
}

// createsNoRevision reports whether the action is known to leave the pod template of a workload as it is.
func (a Action) createsNoRevision() bool { return a == Scale || a == Delete || a == PauseOrResume }

// WaitsFor reports whether the action lets an older rollout finish instead of stopping it. A stopped sync is repeated.
func (a Action) WaitsFor(older Action) bool { return a.IsRoutine() && older != a && older != Sync }
