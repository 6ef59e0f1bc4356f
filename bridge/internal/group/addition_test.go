package group

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/group/revert"
)

// applyWebWithSettings applies web with an annotation and a variable in its pod template.
func applyWebWithSettings(image string) command {
	return applyCommand(strings.Replace(applyWeb(image).stdin, `"template":{`, `"selector":{"matchLabels":{"app":"web"}},
		"template":{"metadata":{"annotations":{"own":"1"}},
		"spec":{"containers":[{"name":"app","env":[{"name":"OWN","value":"1"}]}]},`, 1))
}

func mergeIntoTemplate(fields string) command {
	return inNamespace(`patch deployment web --type merge --patch {"spec":{"template":{` + fields + `}}}`)
}

func annotatePods(name, value string) command {
	return mergeIntoTemplate(fmt.Sprintf(`"metadata":{"annotations":{%q:%q}}`, name, value))
}

func appendVariable(name string) command {
	return inNamespace(`patch deployment web --type json --patch [{"op":"add",` +
		`"path":"/spec/template/spec/containers/0/env/-","value":{"name":"` + name + `","value":"1"}}]`)
}

// operatorAnnotation is one that a secrets operator writes to restart the pods.
const operatorAnnotation = "secrets.example.com/update.web"

func TestRollout_StopsOnlyForChangeOfWhatItWrites(t *testing.T) {
	for name, c := range map[string]struct {
		change command
		isEdit bool
	}{
		"other annotation": {annotatePods(operatorAnnotation, "b"), false},
		"other variable":   {appendVariable("SECRET_HASH"), false},
		"other field":      {mergeIntoTemplate(`"spec":{"priorityClassName":"high"}`), false},
		"own annotation":   {annotatePods("own", "2"), true},
		"own variable":     {mergeIntoTemplate(`"spec":{"containers":[{"name":"app"}]}`), true},
		"image":            {mergeIntoTemplate(`"image":"fix"`), true},
	} {
		for member, conflict := range map[string]string{
			"shop-00": "no longer has this change", "shop-01": "was changed after the rollout started",
		} {
			runWithSoak(t, name+" in "+member, func(t *testing.T, w *fixture) {
				w.kubectl("*", applyWebWithSettings("1"), annotatePods(operatorAnnotation, "a"))
				ended := w.start(t, deployStage(applyWebWithSettings("2")))
				w.kubectl(member, c.change)
				if c.isEdit {
					expectText(t, <-ended, member, conflict)
					return
				}
				expectText(t, <-ended, "")
				w.expect(t, webKey, "2 2 2", imageField)
			})
		}
	}
}

func TestPatch_StopsOnlyForChangeOfWhatItWrites(t *testing.T) {
	const conflict = "no longer has this change"
	for name, c := range map[string]struct {
		patch, change command
		want          string
	}{
		"same annotation":  {annotatePods("new", "1"), annotatePods("new", "2"), conflict},
		"other annotation": {annotatePods("new", "1"), annotatePods(operatorAnnotation, "a"), ""},
		"removed field":    {mergeIntoTemplate(`"args":null`), mergeIntoTemplate(`"args":["b"]`), conflict},
		"other variable":   {appendVariable("NEW"), appendVariable("SECRET_HASH"), ""},
		"undo":             {appendVariable("NEW"), undoWeb(), conflict},
	} {
		runWithSoak(t, name, func(t *testing.T, w *fixture) {
			w.kubectl("*", applyWebWithSettings("1"))
			ended := w.start(t, newStage("Patch", c.patch))
			w.kubectl("shop-00", c.change)
			expectText(t, <-ended, c.want)
		})
	}
}

func TestRollout_StopsIfRemovalOfFieldIsUndone(t *testing.T) {
	runWithSoak(t, "undo", func(t *testing.T, w *fixture) {
		w.kubectl("*", applyWeb("1"))
		ended := w.start(t, deployStage(applyCommand(strings.Replace(applyWeb("1").stdin, `,"args":["a"]`, "", 1))))
		w.kubectl("shop-00", undoWeb())
		expectText(t, <-ended, "no longer has this change")
	})
}

// restartWithUnreadyPods makes an operator replace the pod of the canary with one that is not ready.
func (w *fixture) restartWithUnreadyPods() {
	w.withLock(func() {
		c := w.clusters["shop-00"]
		c.run(annotatePods(operatorAnnotation, "b").op())
		c.behavior = crashingImage
		c.objects["pod/n/web-abc-x"] = c.objects["pod/n/web-abc-x"].With("new", "metadata", "uid").With(nil, "status")
	})
}

func TestSoak_WaitsForPodsThatOperatorRestarts(t *testing.T) {
	startRestart := func(t *testing.T, w *fixture) <-chan string {
		w.servePods()
		w.putPod("web-abc", 0)
		w.edit("shop-00", func(c *fakeCluster) {
			c.objects["pod/n/web-abc-x"].NestedObject("status")["conditions"] = []any{
				map[string]any{"type": "Ready", "status": "True"}}
		})
		ended := w.start(t, deployStage(applyWebWithSettings("1")))
		w.restartWithUnreadyPods()
		return ended
	}
	runWithSoak(t, "they become ready", func(t *testing.T, w *fixture) {
		ended := startRestart(t, w)
		time.Sleep(45 * time.Second)
		w.setBehavior("shop-00", "")
		w.expectSoakEndsIn(t, 40*time.Second)
		expectText(t, <-ended, "")
	})
	runWithSoak(t, "they stay unready", func(t *testing.T, w *fixture) {
		expectText(t, <-startRestart(t, w), "shop-00", "during the soak", "0 of 2 pods")
		w.expect(t, webKey, "1 - -", imageField)
	})
}

func TestRollBack_IgnoresOverwrittenAddition(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.kubectl("*", applyWebWithSettings("1"), annotatePods(operatorAnnotation, "a"))
		w.mustRollOut(t, deployStage(applyWebWithSettings("2"))) // Like a replace, the fake apply drops the annotation.
		w.kubectl("*", annotatePods(operatorAnnotation, "b"))
		w.rollBack(t, revert.RollbackOptions{})
		w.expect(t, webKey, "1 1 1", imageField)
	})
}

func TestUndo_CountsOnlyAdditionsOfRolloutsAsReleases(t *testing.T) {
	for name, restart := range map[string]command{
		"annotation": annotatePods(operatorAnnotation, "a"), "variable": appendVariable("SECRET_HASH"),
	} {
		runWithFixture(t, name+" after a deploy", func(t *testing.T, w *fixture) {
			w.mustRollOut(t, deployStage(applyWebWithSettings("1")))
			w.mustRollOut(t, deployStage(applyWebWithSettings("2")))
			w.kubectl("*", restart)
			w.mustRollOut(t, newStage("UndoRollout", undoWeb()))
			w.expect(t, webKey, "1 1 1", imageField)
		})
		runWithFixture(t, name+" after a patch", func(t *testing.T, w *fixture) {
			w.mustRollOut(t, deployStage(applyWebWithSettings("1")))
			w.mustRollOut(t, deployStage(applyWebWithSettings("2")))
			w.mustRollOut(t, newStage("Patch", annotatePods("new", "1")))
			w.kubectl("*", restart)
			w.mustRollOut(t, newStage("UndoRollout", undoWeb()))
			w.expect(t, webKey, "2 2 2", imageField)
			w.expect(t, webKey, "<nil> <nil> <nil>", func(o kube.Object) any {
				return o.NestedObject("spec", "template", "metadata", "annotations")["new"]
			})
		})
	}
}

func TestUndo_DistinguishesRevisionsByVariableThatRolloutAdded(t *testing.T) {
	runWithFixture(t, "revision number", func(t *testing.T, w *fixture) {
		w.mustRollOut(t, deployStage(applyWebWithSettings("1")))
		w.kubectl("shop-02", applyWebWithSettings("hotfix"))
		w.mustRollOut(t, deployStage(applyWebWithSettings("2")))
		w.mustRollOut(t, newStage("Patch", appendVariable("SETTING")))
		w.mustRollOut(t, deployStage(applyWebWithSettings("3")))

		// Revision 3 is the patch in the other members, but the release before it in shop-02.
		expectText(t, w.rollOut(t, newStage("UndoRollout", undoWebTo(3))), "revision 3 is not the same release")
	})
}
