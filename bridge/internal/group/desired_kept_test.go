package group

import (
	"cmp"
	"strings"
	"testing"
	"time"

	jsonpatch "gopkg.in/evanphx/json-patch.v4"
	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/util/jsonmergepatch"
	"k8s.io/apimachinery/pkg/util/strategicpatch"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/group/revert"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file tests that a deploy keeps the fields of earlier patches in the desired state, as it does in the members.

// mergeLikeKubectl makes the applies and strategic patches of all members merge, which a fakeCluster does not do.
func (w *fixture) mergeLikeKubectl(t *testing.T) {
	w.intercept = func(name string, op *linkv1.Operation) (outcome *linkv1.Outcome, text string, _ error) {
		isStrategic := op.GetPatch() != nil && cmp.Or(op.GetPatch().GetType(), "strategic") == "strategic"
		if op.GetApply() == nil && !isStrategic {
			return nil, "", nil
		}
		refs, err := kube.ChangedObjects(op)
		must.NoError(t, err)
		key := refs[0].Key()

		w.withLock(func() {
			c := w.clusters[name]
			before := c.objects[key]
			outcome, text = c.run(op)
			if before == nil {
				return
			}
			patch := op.GetPatch().GetPatch()
			if !isStrategic {
				patch = createApplyPatch(t, before, c.objects[key])
			}
			c.objects[key] = mergePatch(t, before, patch)
			text = toJSON(c.withStatus(c.objects[key]))
		})
		return outcome, text, nil
	}
}

func createApplyPatch(t *testing.T, live, manifest kube.Object) []byte {
	original := []byte(live.Annotation(kube.LastAppliedAnnotation))
	modified := []byte(toJSON(manifest))
	current := []byte(toJSON(live))
	if !live.Ref().HasKind("deployment") {
		patch, err := jsonmergepatch.CreateThreeWayJSONMergePatch(original, modified, current)
		must.NoError(t, err)
		return patch
	}
	schema, err := strategicpatch.NewPatchMetaFromStruct(appsv1.Deployment{})
	must.NoError(t, err)
	patch, err := strategicpatch.CreateThreeWayMergePatch(original, modified, current, schema, true)
	must.NoError(t, err)
	return patch
}

func mergePatch(t *testing.T, live kube.Object, patch []byte) kube.Object {
	merged, err := jsonpatch.MergePatch([]byte(toJSON(live)), patch)
	if live.Ref().HasKind("deployment") {
		merged, err = strategicpatch.StrategicMergePatch([]byte(toJSON(live)), patch, appsv1.Deployment{})
	}
	must.NoError(t, err)
	return fromJSON(string(merged))
}

// variable returns an environment variable, given as "NAME=VALUE".
func variable(text string) string {
	name, value, _ := strings.Cut(text, "=")
	return `{"name":"` + name + `","value":"` + value + `"}`
}

// webWith returns the Deployment web without replicas. Its container has the variable V, and the given ones.
func webWith(version string, variables ...string) string {
	env := variable("V=" + version)
	for _, text := range variables {
		env += "," + variable(text)
	}
	return `{"apiVersion":"apps/v1","kind":"Deployment","metadata":{"name":"web","namespace":"n"},` +
		`"spec":{"template":{"spec":{"containers":[{"name":"app","env":[` + env + `]}]}}}}`
}

func deployWebWith(version string, variables ...string) *stage {
	return deployStage(applyCommand(webWith(version, variables...)))
}

func deployServerSide(version string, variables ...string) *stage {
	return deployStage(command{"apply --server-side=true -o json -f -", webWith(version, variables...)})
}

func patchEnv(patchType, items string) command {
	return inNamespace("patch deployment web --type " + patchType +
		` --patch {"spec":{"template":{"spec":{"containers":[{"name":"app","env":[` + items + `]}]}}}}`)
}

func addVariable(text string) *stage { return newStage("Patch", patchEnv("strategic", variable(text))) }

func removeVariable(name string) *stage {
	return newStage("Patch", patchEnv("strategic", `{"name":"`+name+`","$patch":"delete"}`))
}

// variableField returns the value of an environment variable, or "unset".
func variableField(name string) func(kube.Object) any {
	return func(o kube.Object) any {
		for _, item := range o.NestedObject("spec", "template", "spec").ListField("containers")[0].ListField("env") {
			if item["name"] == name {
				return item["value"]
			}
		}
		return "unset"
	}
}

func runWithMerges(t *testing.T, name string, test func(t *testing.T, w *fixture)) {
	t.Helper()
	runWithFixture(t, name, func(t *testing.T, w *fixture) {
		w.specs[0].ReadinessTimeout = 0
		w.mergeLikeKubectl(t)
		test(t, w)
	})
}

// rollOutAll runs stages that must succeed, a minute apart.
func (w *fixture) rollOutAll(t *testing.T, stages ...*stage) {
	t.Helper()
	for _, s := range stages {
		w.mustRollOut(t, s)
		time.Sleep(time.Minute)
	}
}

func TestDesiredState_KeepsPatchAcrossDeploys(t *testing.T) {
	for name, patch := range map[string]command{
		"strategic": patchEnv("strategic", variable("PAYMENTS=off")),
		"merge":     patchEnv("merge", variable("V=1")+","+variable("PAYMENTS=off")),
		"json": inNamespace(`patch deployment web --type json --patch [{"op":"add",` +
			`"path":"/spec/template/spec/containers/0/env/-","value":` + variable("PAYMENTS=off") + `}]`),
	} {
		runWithMerges(t, name, func(t *testing.T, w *fixture) {
			w.rollOutAll(t, deployWebWith("1"), newStage("Patch", patch), deployWebWith("2"), deployWebWith("3"))
			w.expectIdleSync(t)
			w.addMember()
			w.syncAutomatically(t, time.Minute)
			w.expect(t, webKey, "3 3 3 3", variableField("V"))
			w.expect(t, webKey, "off off off off", variableField("PAYMENTS"))

			w.rollOutAll(t, deployWebWith("4"))
			w.expect(t, webKey, "off off off off", variableField("PAYMENTS"))
			w.expectBehind(t, "- - - -")
		})
	}
}

func TestDesiredState_HasPatchedFieldOnlyIfMembersDo(t *testing.T) {
	run := func(name, want string, change func(t *testing.T, w *fixture)) {
		runWithMerges(t, name, func(t *testing.T, w *fixture) {
			w.rollOutAll(t, deployWebWith("1"), addVariable("PAYMENTS=off"))
			change(t, w)
			w.expectIdleSync(t)
			w.addMember()
			w.expectSync(t, "- - - ok")
			w.expect(t, webKey, strings.TrimSpace(strings.Repeat(want+" ", 4)), variableField("PAYMENTS"))
		})
	}
	run("set by a manifest", "on", func(t *testing.T, w *fixture) { w.rollOutAll(t, deployWebWith("2", "PAYMENTS=on")) })
	run("set and dropped", "unset", func(t *testing.T, w *fixture) {
		w.rollOutAll(t, deployWebWith("2", "PAYMENTS=off"), deployWebWith("3"))
	})
	run("removed by a patch", "unset", func(t *testing.T, w *fixture) {
		w.rollOutAll(t, deployWebWith("2"), removeVariable("PAYMENTS"), deployWebWith("3"))
	})
	run("removed by an undo", "unset", func(t *testing.T, w *fixture) {
		w.rollOutAll(t, newStage("UndoRollout", undoWeb()), deployWebWith("2"))
	})
	run("deleted directly", "unset", func(t *testing.T, w *fixture) {
		w.kubectl("*", inNamespace("delete deployment/web"))
		w.rollOutAll(t, deployWebWith("2"))
	})
	run("replaced", "unset", func(t *testing.T, w *fixture) {
		w.rollOutAll(t, deployStage(command{"replace -o json -f -", webWith("2")}), deployWebWith("3"))
	})
	run("recreated", "unset", func(t *testing.T, w *fixture) {
		w.rollOutAll(t, deployStage(inNamespace("delete deployment/web"), applyCommand(webWith("2"))))
	})
	run("patch rolled back", "unset", func(t *testing.T, w *fixture) {
		w.rollBack(t, revert.RollbackOptions{})
		w.rollOutAll(t, deployWebWith("2"))
	})
	run("deploy rolled back", "off", func(t *testing.T, w *fixture) {
		w.rollOutAll(t, deployWebWith("2"), deployWebWith("3", "PAYMENTS=on"))
		w.rollBack(t, revert.RollbackOptions{})
		w.rollOutAll(t, deployWebWith("4"))
	})
	run("stored twice", "off", func(t *testing.T, w *fixture) {
		merge := w.intercept
		w.intercept = func(name string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
			if name == "shop-02" && op.GetApply() != nil {
				w.failQueries(5*time.Second, ambiguousCommit, "Put")
			}
			return merge(name, op)
		}
		w.rollOutAll(t, deployWebWith("2"))
	})
}

func TestDesiredState_DeployDoesNotMakeUpForMissedPatch(t *testing.T) {
	runWithMerges(t, "disconnected or new", func(t *testing.T, w *fixture) {
		w.rollOutAll(t, deployWebWith("1"))
		w.rollOutWithout(t, "shop-01", addVariable("PAYMENTS=off"))
		w.addMember()
		w.rollOutAll(t, deployWebWith("2"))
		w.expectBehind(t, "- Behind - Behind")
		w.syncAutomatically(t, time.Minute)
		w.expect(t, webKey, "off off off off", variableField("PAYMENTS"))
		w.expectBehind(t, "- - - -")
	})
	runWithMerges(t, "removed by hand", func(t *testing.T, w *fixture) {
		w.rollOutAll(t, deployWebWith("1"), addVariable("PAYMENTS=off"))
		w.kubectl("shop-01", patchEnv("merge", variable("V=1")))
		w.rollOutAll(t, deployWebWith("2"))
		w.addMember()
		w.syncAutomatically(t, time.Minute)
		w.expect(t, webKey, "off unset off -", variableField("PAYMENTS"))
		w.expectBehind(t, "- - - MembersDisagree")
	})
}

func TestDesiredState_KeepsPatchOfOtherKinds(t *testing.T) {
	secret := func(value string) string {
		return `{"apiVersion":"v1","kind":"Secret","metadata":{"name":"a","namespace":"n"},` +
			`"stringData":{"a":"` + value + `"}}`
	}
	for kind, manifest := range map[string]func(string) string{
		"secret":             secret,
		"gadget.example.com": func(value string) string { return customResource("example.com", value) },
	} {
		runWithMerges(t, kind, func(t *testing.T, w *fixture) {
			w.rollOutAll(t, deployStage(applyCommand(manifest("1"))),
				newStage("Patch", inNamespace("patch "+kind+` a --type merge --patch {"data":{"b":"bmV3"}}`)),
				deployStage(applyCommand(manifest("2"))))
			w.addMember()
			w.sync(t)
			patchedKey := func(o kube.Object) any { return o.NestedObject("data")["b"] }
			w.expect(t, kind+"/n/a", "bmV3 bmV3 bmV3 bmV3", patchedKey)
		})
	}
}

func TestDesiredState_KeepsScaleIfManifestHasNoReplicas(t *testing.T) {
	for name, c := range map[string]struct {
		deploy func(string, ...string) *stage
		change string
	}{
		"Scale": {deployWebWith, "scale deployment/web --replicas=4"},
		"Patch": {deployServerSide, `patch deployment web --patch {"spec":{"replicas":4}}`},
	} {
		runWithMerges(t, name, func(t *testing.T, w *fixture) {
			w.rollOutAll(t, c.deploy("1"), newStage(name, inNamespace(c.change)))
			w.expectIdleSync(t)
			w.rollOutAll(t, c.deploy("2"))
			w.addMember()
			w.expectSync(t, "- - - ok")
			w.expect(t, webKey, "4 4 4 4", replicasField)
		})
	}
}

func TestSyncOnConnect_LeavesSomeKeptPatchesToManualSync(t *testing.T) {
	runWithMerges(t, "values in the manifest", func(t *testing.T, w *fixture) {
		w.setValues("small", "big")
		w.rollOutAll(t, deployWebWith("1"), addVariable("PAYMENTS=off"), deployWebWith(tagPlaceholder))
		w.addMember()
		w.syncAutomatically(t, time.Minute)
		w.expect(t, webKey, "small big small small", variableField("V"))
		w.expect(t, webKey, "off off off off", variableField("PAYMENTS"))
	})
	runWithMerges(t, "values in the patch", func(t *testing.T, w *fixture) {
		w.setValues("small", "big")
		w.rollOutAll(t, deployWebWith("1"), addVariable("SIZE="+tagPlaceholder), deployWebWith("2"))
		w.addMember()
		w.syncAutomatically(t, time.Minute)
		w.expectBehind(t, "- - - ValuesNotDeployed")
		w.expectSync(t, "- - - ok")
		w.expect(t, webKey, "small big small small", variableField("SIZE"))
	})
	runWithMerges(t, "another user", func(t *testing.T, w *fixture) {
		w.rollOutAll(t, deployWebWith("1"))
		_, problem := runOn(call.WithCaller(t.Context(), call.Caller{User: "grace"}), w.groups(),
			patchEnv("strategic", variable("PAYMENTS=off")).op(), true)
		expectText(t, problem, "")
		w.rollOutAll(t, deployWebWith("2"))
		w.addMember()
		w.syncAutomatically(t, time.Minute)
		w.expect(t, webKey, "off off off -", variableField("PAYMENTS"))
		w.expectSync(t, "- - - ok")
	})
}

func TestSync_RefusesResourceWhileMembersKeepUnstoredPatch(t *testing.T) {
	for name, stages := range map[string]func() []*stage{
		"server-side apply": func() []*stage { return []*stage{deployServerSide("1"), addVariable("PAYMENTS=off")} },
		"client-side apply before": func() []*stage {
			return []*stage{deployWebWith("1"), addVariable("PAYMENTS=off")}
		},
		"patch of the live resource": func() []*stage {
			return []*stage{deployWebWith("1"), newStage("Patch", inNamespace(`patch deployment web --type json `+
				`--patch [{"op":"remove","path":"/metadata/uid"},{"op":"add",`+
				`"path":"/spec/template/spec/containers/0/env/-","value":`+variable("PAYMENTS=off")+`}]`))}
		},
	} {
		for fix, want := range map[string]string{"set": "off off off off", "removed": "unset unset unset unset"} {
			runWithMerges(t, name+", "+fix, func(t *testing.T, w *fixture) {
				w.rollOutAll(t, append(stages(), deployServerSide("2"), deployServerSide("3"))...)
				w.addMember()
				w.syncAutomatically(t, time.Minute)
				w.expectSync(t, "- - - Outdated", "containers[app].env[PAYMENTS]")
				w.expect(t, webKey, "off off off -", variableField("PAYMENTS"))

				if fix == "set" {
					w.rollOutWithout(t, "shop-03", deployServerSide("4", "PAYMENTS=off"))
				} else {
					w.rollOutWithout(t, "shop-03", removeVariable("PAYMENTS"))
					w.rollOutWithout(t, "shop-03", deployServerSide("4"))
				}
				w.expectSync(t, "- - - ok")
				w.expect(t, webKey, want, variableField("PAYMENTS"))
			})
		}
	}
}
