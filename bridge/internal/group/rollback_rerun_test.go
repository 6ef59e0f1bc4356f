package group

import (
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/internal/testing/must"
)

// This file tests automatic rollbacks that leave a member to a newer rollout.

// rerun is a rollout that soaks in the canary, which an earlier stopped rollout has changed to version 2.
type rerun struct {
	*fixture

	earlierID, id string
	ended         <-chan string
}

func runDuringRerun(t *testing.T, test func(t *testing.T, r rerun, image string)) {
	t.Helper()
	for name, image := range map[string]string{"same version": "2", "other version": "3"} {
		runWithAutoRollback(t, name, func(t *testing.T, w *fixture) {
			w.specs[0].Waves = []groupspec.Wave{{Accounts: 1, Soak: 5 * time.Minute}, {Share: 1}}
			earlier, later := deployStage(applyWeb("2")), deployStage(applyWeb(image))
			w.pollTask(t, earlier, time.Hour)
			w.pollTask(t, later, time.Hour)
			earlierEnded := w.start(t, earlier)
			r := rerun{fixture: w, earlierID: earlier.id, id: later.id, ended: w.start(t, later)}
			if image == "2" { // The same version does not supersede the earlier rollout.
				r.abort(t, earlier.id)
			}
			expectText(t, <-earlierEnded, "0 of 1 changed clusters restored")
			w.expectIncomplete(t, 0, 0) // Waiting for a rollout is no reason for an alert.
			w.expect(t, webKey, image+" 1 1", imageField)
			test(t, r, image)
		})
	}
}

func (r rerun) abort(t *testing.T, id string) {
	t.Helper()
	_, err := r.groups().Supervisor.Abort(t.Context(), "shops", id, "ada")
	must.NoError(t, err)
}

func TestAutoRollback_ResumesAfterFailedRerun(t *testing.T) {
	runDuringRerun(t, func(t *testing.T, r rerun, _ string) {
		r.abort(t, r.id)
		message := <-r.ended
		r.expectIncomplete(t, 0, 0)
		r.expect(t, webKey, "1 1 1", imageField)
		expectText(t, message, "its rollback resumes automatically")
		expectText(t, r.storedRollback(r.earlierID).Summary(), "rolled back 1 of 1")
		expectText(t, r.storedRollback(r.id).Summary(), "rolled back 1 of 1")
		if n := r.desired[[2]string{"shops", webKey}].UntrackedChangeCount; n != 0 {
			t.Errorf("the desired state has %d untracked changes", n)
		}
	})
}

func TestAutoRollback_KeepsSuccessfulRerun(t *testing.T) {
	runDuringRerun(t, func(t *testing.T, r rerun, image string) {
		expectText(t, r.storedRollback(r.earlierID).NextStep(""), "unless the newer rollout replaces the change")
		expectText(t, <-r.ended, "")
		r.expectIncomplete(t, 0, 0)
		r.expect(t, webKey, image+" "+image+" "+image, imageField)
		expectText(t, r.storedRollback(r.earlierID).Message(), r.id+" has replaced the change")
	})
}

func TestAutoRollback_AlertsIfMemberIsUnavailableAfterRerun(t *testing.T) {
	runDuringRerun(t, func(t *testing.T, r rerun, _ string) {
		r.abort(t, r.id)
		<-r.ended
		r.setOutage("shop-00", agentDisconnected)
		r.expectIncomplete(t, 1, 1)
		r.setOutage("shop-00", noOutage)
		r.expectIncomplete(t, 0, 0)
		r.expect(t, webKey, "1 1 1", imageField)
	})
}
