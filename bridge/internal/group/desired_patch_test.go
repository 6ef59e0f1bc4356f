package group

import (
	"fmt"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/group/revert"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func patchTemplate(fields string) *stage {
	return newStage("Patch", inNamespace(`patch deployment web --type merge --patch {"spec":{"template":`+fields+`}}`))
}

func TestDesiredState_FollowsPatch(t *testing.T) {
	run := func(name string, test func(t *testing.T, w *fixture)) {
		runWithFixture(t, name, func(t *testing.T, w *fixture) {
			w.mustRollOut(t, deployStage(applyWeb("1")))
			time.Sleep(time.Minute)
			test(t, w)
		})
	}
	run("missed or joined later", func(t *testing.T, w *fixture) {
		w.mustRollOut(t, patchTemplate(`{"image":"2"}`))
		w.expectIdleSync(t)
		w.rollOutWithout(t, "shop-01", patchTemplate(`{"image":"3"}`))
		w.addMember()
		w.expectBehind(t, "- Behind - Behind")
		w.syncAutomatically(t, time.Minute)
		w.expect(t, webKey, "3 3 3 3", imageField)
		w.expect(t, webKey, "1 1 1 1", func(o kube.Object) any { return imageField(o.LastApplied()) })
		w.expectBehind(t, "- - - -")
		w.rollBack(t, revert.RollbackOptions{RolloutID: w.newestRollout(t).ID})
		w.expect(t, webKey, "3 2 3 -", imageField)
	})
	run("stored once", func(t *testing.T, w *fixture) {
		w.intercept = func(name string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
			if name == "shop-02" && op.GetPatch() != nil {
				w.failQueries(5*time.Second, ambiguousCommit, "Put")
			}
			return nil, "", nil
		}
		w.mustRollOut(t, newStage("Patch", appendArg()))
		w.expectSync(t, "- - -")
		w.expectIdleSync(t)
	})
	run("rolled back", func(t *testing.T, w *fixture) {
		w.rollOutWithout(t, "shop-01", patchTemplate(`{"image":"2"}`))
		w.rollBack(t, revert.RollbackOptions{})
		w.expectBehind(t, "- - -")
		w.addMember()
		w.expectSync(t, "- - - ok")
		w.expect(t, webKey, "1 1 1 1", imageField)
	})
	run("replicas", func(t *testing.T, w *fixture) {
		w.mustRollOut(t, newStage("Scale", inNamespace("scale deployment/web --replicas=4")))
		w.mustRollOut(t, patchTemplate(`{"image":"2"}`))
		w.expectSync(t, "- - -")
		w.mustRollOut(t, newStage("Patch", inNamespace(`patch deployment web --patch {"spec":{"replicas":2}}`)))
		w.addMember()
		w.expectSync(t, "- - - ok")
		w.expect(t, webKey, "2 2 2 2", replicasField)
	})
	run("values", func(t *testing.T, w *fixture) {
		w.setValues("small", "big")
		w.mustRollOut(t, patchTemplate(`{"image":"`+tagPlaceholder+`"}`))
		w.addMember()
		w.syncAutomatically(t, time.Minute)
		w.expectSync(t, "- - - -")
		expectText(t, fmt.Sprint(imageField(w.clusters["shop-03"].objects[webKey])), "small")
	})
	run("keeps an earlier hotfix", func(t *testing.T, w *fixture) {
		w.rollOutToHotfixGroup(t, deployStage(applyWeb("hotfix")))
		w.mustRollOut(t, newStage("Patch", appendArg()))
		w.expectSync(t, "- Superseded -")
	})
	run("of another user", func(t *testing.T, w *fixture) {
		w.mustRollOut(t, deployStage(applyCommand(configMap("a", "1")), applyWeb("1")))
		time.Sleep(time.Minute)
		_, problem := runOn(call.WithCaller(t.Context(), call.Caller{User: "grace"}), w.groups(),
			inNamespace(`patch configMap a --patch {"data":{"a":"2"}}`).op(), true)
		expectText(t, problem, "")
		w.addMember()
		w.syncAutomatically(t, time.Minute)
		w.expect(t, webKey, "1 1 1 -", imageField)
		w.expectSync(t, "- - - ok,ok")
		expectText(t, w.clusters["shop-03"].writes[0], "create configmap/n/a")
	})
	run("of a field that the manifest lacks", func(t *testing.T, w *fixture) {
		w.kubectl("*", inNamespace(`patch deployment web --patch {"spec":{"strategy":{"a/b":"1","other":"1"}}}`))
		w.mustRollOut(t, newStage("Patch", inNamespace(`patch deployment web --type json --patch `+
			`[{"op":"replace","path":"/spec/strategy/a~1b","value":"2"}]`)))
		w.addMember()
		w.expectSync(t, "- - - ok")
		w.expect(t, webKey, "2 2 2 2", func(o kube.Object) any { return o.NestedObject("spec", "strategy")["a/b"] })
	})
	run("not if the manifest lacks a list", func(t *testing.T, w *fixture) {
		w.kubectl("*", inNamespace(`patch deployment web --patch {"spec":{"hosts":["a"]}}`))
		w.mustRollOut(t, newStage("Patch", inNamespace(`patch deployment web --type json --patch `+
			`[{"op":"add","path":"/spec/hosts/-","value":"b"}]`)))
		w.expectIdleSync(t, webKey)
	})
	run("not if an index selects another item", func(t *testing.T, w *fixture) {
		const env = `{"name":"A","value":"1"},{"name":"B","value":"1"}]`
		w.mustRollOut(t, patchTemplate(`{"spec":{"containers":[{"name":"app","env":[`+env+`}]}}`))
		const patch = `patch deployment web --type json --patch [{"op":"add",` +
			`"path":"/spec/template/spec/containers/0/env/`
		w.kubectl("*", inNamespace(patch+`0","value":{"name":"INJECTED"}}]`))
		w.expectIdleSync(t)
		w.mustRollOut(t, newStage("Patch", inNamespace(patch+`1/value","value":"2"}]`)))
		w.expectIdleSync(t, webKey)
	})
	run("not after a failed deploy", func(t *testing.T, w *fixture) {
		expectText(t, w.rollOut(t, deployStage(applyWeb(crashingImage))), "stopped in wave 1")
		w.mustRollOut(t, patchTemplate(`{"image":"2"}`))
		w.expectIdleSync(t, webKey)
	})
	run("not if a member missed a removal", func(t *testing.T, w *fixture) {
		w.mustRollOut(t, patchTemplate(`{"debug":"on"}`))
		w.rollOutWithout(t, "shop-01", patchTemplate(`{"debug":null}`))
		w.expectSync(t, "- Outdated -")
		w.expectBehind(t, "- Outdated -", "missed a change to")
	})
}

func TestDesiredState_FollowsPatchOfSecret(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.mustRollOut(t, deployStage(applyCommand(
			`{"apiVersion":"v1","kind":"Secret","metadata":{"name":"s","namespace":"n"},"stringData":{"a":"old"}}`)))
		w.mustRollOut(t, newStage("Patch", inNamespace(`patch secret s --patch {"data":{"a":"bmV3"}}`)))
		w.addMember()
		w.sync(t)
		w.expect(t, "secret/n/s", "bmV3 bmV3 bmV3 bmV3", dataField)
	})
}

func TestDesiredState_FollowsEnabledVersion(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		setTraffic := func(operation, version, label string) {
			w.mustRollOut(t, newStage(operation, inNamespace(
				"patch replicaSet api-"+version+` --patch {"metadata":{"labels":{"traffic":"`+label+`"}}}`)))
		}
		for _, version := range []string{"v000", "v001"} {
			w.mustRollOut(t, deployStage(applyCommand(versioned(workload("ReplicaSet", "api", version), version))))
			time.Sleep(time.Minute)
		}
		setTraffic("Disable", "v000", "off")
		setTraffic("Enable", "v000", "on")
		setTraffic("Disable", "v001", "off")
		w.addMember()
		w.expectSync(t, "- - - ok")
		traffic := func(o kube.Object) any { return o.Labels()["traffic"] }
		w.expect(t, "replicaset/n/api-v000", "on on on on", traffic)
		w.expect(t, "replicaset/n/api-v001", "off off off -", traffic)
	})
}

// patchLiveObject returns a patch of web that does not apply to its manifest, which therefore becomes outdated.
func patchLiveObject(arg string) *stage {
	return newStage("Patch", inNamespace(`patch deployment web --type json --patch `+
		`[{"op":"remove","path":"/metadata/uid"},{"op":"add","path":"/spec/template/args/-","value":"`+arg+`"}]`))
}
