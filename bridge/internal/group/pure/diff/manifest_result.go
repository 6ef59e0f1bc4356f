package diff

import (
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// These notes explain results that do not come from a dry run.
const (
	NoteFromManifest = "derived from the manifest; no dry run result"
	NoteFromPatch    = "derived from the patch"
	NoteNoResult     = "no dry run result"
	NoteDisconnected = "the agent is not connected"
)

// ManifestResult returns the effect of a step with a manifest. live is nil if the object does not exist, and expected
// is nil if the dry run returned no object.
func ManifestResult(step plan.Step, live, expected plan.Object, audience Audience) Result {
	r := Result{Action: Updated}
	switch {
	case live == nil && expected == nil:
		return Result{Action: Created, Note: NoteFromManifest,
			Changes: Highlights(step.Manifest).Changes(audience)}
	case live == nil:
		return Result{Action: Created, Changes: Highlights(expected).Changes(audience)}
	case expected == nil:
		r.Note, r.Changes = NoteFromManifest, CompareWithManifest(live, step.Manifest).Changes(audience)
	default:
		r.Changes = Compare(live, expected).Changes(audience)
	}
	switch {
	case step.IsRecreate:
		r.Action = Recreated
	case len(r.Changes) > 0:
	case expected == nil:
		r.Action, r.ReasonCode = Unknown, reasoncode.NoDryRunResult
		r.Note = NoteNoResult + "; the live resource has every field of the manifest"
	default:
		r.Action = Unchanged
	}
	return r
}
