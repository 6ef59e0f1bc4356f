package history

import (
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
)

// Selection records what a dynamic target, such as "largest", meant in each member. The journal stores it, so JSON
// names never change.
type Selection struct {
	// Key is equal for the runs of the same stage.
	Key string `json:"key"`
	// Versions lists the names of all versions in the group, oldest first.
	Versions []string `json:"versions"`
	// Shown is the version that the first run of the stage showed, and Newest was the group's newest version then.
	Shown  string `json:"shown"`
	Newest string `json:"newest"`
	// Retires is true if the stage takes its target out of service.
	Retires bool `json:"retires,omitempty"`
	// Targets has each member that was resolved. An empty name means that the member has nothing to change.
	Targets map[string]string `json:"targets"`
}

// Rerun finds the rollout that a stage with a dynamic target finishes. A change alters what "largest" or "oldest" is, so
// resolving the target again would change a second version in the members that are already finished.
type Rerun struct {
	// Members lists the group's members. Pipeline and Stage identify the caller's stage, if there is one.
	Members         []string
	Pipeline, Stage string
	// Unfinished is the rollout to finish, or nil.
	Unfinished *Event
}

// Add adds the next older rollout of the same stage, and reports whether even older ones matter.
func (r *Rerun) Add(e *Event) bool {
	if len(e.AffectedMembers()) == 0 {
		return true // The rollout has changed nothing, or was rolled back.
	}
	isOtherStageOfPipeline := r.Pipeline != "" && e.Pipeline == r.Pipeline && e.Stage != r.Stage
	if !isOtherStageOfPipeline && r.hasWorkLeft(e) {
		r.Unfinished = e
	}
	return false
}

func (r *Rerun) hasWorkLeft(e *Event) bool {
	if !e.isStanding() {
		return true
	}
	return slices.ContainsFunc(e.State.Members, func(m rollout.Member) bool {
		isLeftBehind := m.Phase == rollout.Skipped || m.Phase == rollout.Failed
		return isLeftBehind && slices.Contains(r.Members, m.Name)
	})
}

// FindWithdrawnDeploy returns the latest deploy of the timeline's object if it has failed or was rolled back, or nil.
func (t Timeline) FindWithdrawnDeploy() *Event {
	i := slices.IndexFunc(t.Events, func(e *Event) bool { return e.Action == Deploy && e.HasStarted })
	if i < 0 || t.Events[i].isStanding() {
		return nil
	}
	return t.Events[i]
}
