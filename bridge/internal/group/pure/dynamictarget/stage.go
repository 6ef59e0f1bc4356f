package dynamictarget

import (
	"fmt"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
)

// Criteria is Clouddriver's name for a way to select a version.
type Criteria string

// The criteria that a group supports.
const (
	Newest       Criteria = "newest"
	SecondNewest Criteria = "second_newest"
	Oldest       Criteria = "oldest"
	Smallest     Criteria = "smallest"
	Largest      Criteria = "largest"
)

// String returns the criteria as words.
func (c Criteria) String() string { return strings.ReplaceAll(string(c), "_", " ") }

// Stage is a stage with a dynamic target.
type Stage struct {
	Action   history.Action
	Criteria Criteria
	// Shown is the version that Orca has selected.
	Shown kube.Ref
	// Cluster and Application are the moniker of the versions.
	Cluster, Application string
	// Replicas is the size that a Scale stage sets.
	Replicas int64
}

// Validate returns an error if a group cannot resolve the stage's target.
func (s Stage) Validate() error {
	if !slices.Contains([]Criteria{Newest, SecondNewest, Oldest, Smallest, Largest}, s.Criteria) {
		return fmt.Errorf("a group does not support the target %q; select the resource by name", string(s.Criteria))
	}
	return nil
}

// Key returns the stage's history.Selection.Key. It cannot be the key of an object.
func (s Stage) Key() string {
	return "selection:" + kube.HashJSON([]any{s.actionName(), s.Criteria, strings.ToLower(s.Shown.Kind),
		s.Shown.Namespace, s.Cluster, s.Application, s.Replicas})
}

// actionName returns a name for the action that is the same in all releases.
func (s Stage) actionName() string {
	names := map[history.Action]string{history.Enable: "enable", history.Disable: "disable", history.Delete: "delete",
		history.Scale: "scale", history.Modify: "patch"}
	return names[s.Action]
}

// stopsTarget reports whether the target serves no traffic after the stage.
func (s Stage) stopsTarget() bool {
	if s.Action == history.Scale {
		return s.Replicas == 0
	}
	return s.Action == history.Disable || s.Action == history.Delete
}

// retiresTarget reports whether the stage stops or shrinks its target, which a member without a target does not need.
func (s Stage) retiresTarget(members map[string][]Version) bool {
	if s.stopsTarget() {
		return true
	}
	if s.Action != history.Scale {
		return false
	}

	shrinks := false
	for _, versions := range members {
		shown, found := findVersion(versions, s.Shown.Name)
		if !found {
			continue
		}
		if shown.Replicas < s.Replicas {
			return false
		}
		if shown.Replicas > s.Replicas {
			shrinks = true
		}
	}
	return shrinks
}
