package group

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/revert"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestDesiredState_QueriesDoNotGrowWithObjects(t *testing.T) {
	var counts []int
	for _, objects := range []int{2, 50} {
		runWithFixture(t, fmt.Sprint(objects), func(t *testing.T, w *fixture) {
			count := 0
			w.fault = func(query string) fault {
				if slices.Contains([]string{"Put", "Objects", "Deliveries"}, query) {
					count++
				}
				return noFault
			}
			var keys []string
			for _, value := range []string{"1", "2"} {
				s := deployStage()
				for i := objects; i > 0; i-- {
					s.commands = append(s.commands, applyCommand(configMap(fmt.Sprint("c", i), value)))
					keys = append(keys, fmt.Sprint("create configmap/n/c", i))
				}
				w.mustRollOut(t, s)
			}
			w.rollBack(t, revert.RollbackOptions{})
			w.addMember()
			w.sync(t)
			w.expect(t, "configmap/n/c1", "1 1 1 1", dataField)
			if got := w.clusters["shop-03"].writes; !slices.Equal(got, keys[:objects]) {
				t.Errorf("got %v, want the order of the stage", got)
			}
			counts = append(counts, count)
		})
	}
	if counts[0] != counts[1] {
		t.Errorf("got %v queries for 2 and 50 objects, want the same number", counts)
	}
}

func TestDesiredState_SurvivesRolloutThatChangedNothing(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.mustRollOut(t, deployStage(applyWeb("0")))
		last := deployStage(applyWeb("1"))
		w.mustRollOut(t, last)
		w.intercept = func(_ string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
			if op.GetApply() != nil {
				return serverError("Forbidden", "exceeded quota"), "", nil
			}
			return nil, "", nil
		}
		expectText(t, w.rollOut(t, deployStage(applyWeb("2"), applyCommand(configMap("new", "1")))), "exceeded quota")
		w.intercept = nil
		w.expectBehind(t, "- - -")
		w.expectIdleSync(t)
		w.rollBack(t, revert.RollbackOptions{RolloutID: last.id})
		w.addMember()
		w.expectSync(t, "- - - ok")
		w.expect(t, webKey, "0 0 0 0", imageField)
	})
}

func TestSyncOnConnect_RecreatesWhatWaitingRollbackRemoved(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		release := func(image, version string) *stage {
			return deployStage(applyCommand(versioned(configMap("cfg", image), version)), applyWeb(image))
		}
		w.specs[0].SkipDisconnected = true
		w.mustRollOut(t, release("1", "v000"))
		w.mustRollOut(t, release("2", "v001"))
		w.setConnected("shop-02", false)
		expectText(t, w.rollBack(t, revert.RollbackOptions{}), "1 waiting")
		w.mustRollOut(t, release("3", "v001"))
		time.Sleep(time.Minute)
		w.setConnected("shop-02", true)
		w.runRollbacks(t, time.Minute)
		w.expect(t, "configmap/n/cfg-v001", "3 3 -", dataField)
		w.syncAutomatically(t, time.Minute)
		w.expect(t, "configmap/n/cfg-v001", "3 3 3", dataField)
		w.expect(t, webKey, "3 3 3", imageField)
		w.expectBehind(t, "- - -")
	})
}
