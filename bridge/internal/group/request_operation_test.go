package group

import (
	"bytes"
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/internal/testing/must"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

func withInvalidField(manifest string) string {
	return strings.Replace(manifest, "{", `{"invalid":true,`, 1)
}

func TestRollout_RejectedManifestBlocksWholeStage(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		problem := w.rollOut(t, deployStage(applyCommand(configMap("a", "1")), applyCommand(withInvalidField(configMap("b", "1")))))
		expectText(t, problem, "3 of 3 clusters rejected", "configMap b: ")
		w.expectWrites(t)
	})
}

func TestRollout_RecreatesMemberByMember(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.kubectl("*", applyWeb("1"))
		rejected := recreate("Deployment", "web", "2")
		rejected[1].stdin = withInvalidField(rejected[1].stdin)
		expectText(t, w.rollOut(t, deployStage(rejected...)), "nothing was changed")
		w.expectWrites(t)
		expectText(t, w.rollOut(t, deployStage(recreate("Deployment", "web", crashingImage)...)), "stopped in wave 1")
		w.expect(t, webKey, "crash 1 1", imageField)
	})
}

func TestRollout_RejectsMalformedRequest(t *testing.T) {
	for want, change := range map[string]func(*clouddriverv1.RolloutRequest){
		"no longer exists":          func(m *clouddriverv1.RolloutRequest) { m.Account = "shop-00" },
		"command 7 is out of range": func(m *clouddriverv1.RolloutRequest) { m.Plans[0].Commands[0] = 7 },
		"not a valid JSON":          func(m *clouddriverv1.RolloutRequest) { m.Commands[0].Stdin = []byte("{") },
		"exec is not supported":     func(m *clouddriverv1.RolloutRequest) { m.Commands[0].Arguments = []string{"exec"} },
		"contains a read-only command": func(m *clouddriverv1.RolloutRequest) {
			m.Commands[0].Arguments = strings.Fields("-o json get pod")
		},
	} {
		runWithFixture(t, want, func(t *testing.T, w *fixture) {
			m, problem := deployStage(applyWeb("1")).request(0), ""
			change(m)
			must.NoError(t, w.groups().Rollout(t.Context(), m, func(frame *clouddriverv1.RolloutResponse) {
				problem = frame.GetResult().GetError()
			}))
			expectText(t, problem, want)
			w.expectWrites(t)
		})
	}
}

func TestRollout_RetriesUntilGroupsAreLoaded(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.loading, w.specs = true, nil
		if result, err := deployStage(applyWeb("1")).call(t.Context(), w.groups()); err == nil {
			t.Errorf("want a temporary error, got the result %v", result)
		}
	})
}

func applyPod(name string) command {
	return applyCommand(strings.Replace(workload("Pod", name, "1"), `"metadata":{`, `"metadata":{"labels":{"lb":"on"},`, 1))
}

// disableStage returns a stage that removes a label from the ReplicaSet "old" and from each member's own pods.
func (w *fixture) disableStage() *stage {
	s := newStage("Disable")
	s.planFor = func(member string) (commands []command, err error) {
		w.withLock(func() {
			c := w.clusters[member]
			if c.objects["replicaset/n/old"] == nil {
				err = errTargetNotFound
				return
			}
			commands = []command{inNamespace(`patch replicaSet old --type json --patch ` +
				`[{"op":"add","path":"/spec/template/args/-","value":"off"}]`)}
			for _, key := range c.selectKeys("pod", "n", "lb=on") {
				commands = append(commands, inNamespace("patch pod "+c.objects[key].Ref().Name+
					` --type json --patch [{"op":"remove","path":"/metadata/labels/lb"}]`))
			}
		})
		return commands, err
	}
	return s
}

func (w *fixture) createPods() {
	for member := range w.clusters {
		w.kubectl(member, applyCommand(workload("ReplicaSet", "old", "1")), applyPod("a-"+member),
			applyPod("b-"+member))
	}
}

func (w *fixture) expectNoServingPods(t *testing.T) {
	t.Helper()
	for member, c := range w.clusters {
		if serving := c.selectKeys("pod", "n", "lb=on"); len(serving) > 0 {
			t.Errorf("%s: %v still serve", member, serving)
		}
	}
}

func TestRollout_ReplansEachWaveWithMembersOwnPods(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.createPods()
		w.setBehavior("shop-00", crashingImage)
		s := w.disableStage()
		ended := w.start(t, s)
		w.kubectl("shop-02", inNamespace("delete pod/a-shop-02"), applyPod("replacement"))
		w.setBehavior("shop-00", "")
		expectText(t, <-ended, "")
		w.expectNoServingPods(t)
		w.expect(t, "replicaset/n/old", "[a off] [a off] [a off]", argsField)
		if want := []string{"shop-00 shop-01 shop-02", "shop-01", "shop-02"}; !slices.Equal(s.planRequests, want) {
			t.Errorf("got the plan requests %q, want %q", s.planRequests, want)
		}
	})
}

func TestRollout_IgnoresPodThatEndedAfterPlanning(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.createPods()
		s := w.disableStage()
		planFor := s.planFor
		s.planFor = func(member string) ([]command, error) {
			w.kubectl(member, applyPod("0-ending"))
			defer w.kubectl(member, inNamespace("delete pod/0-ending"))
			return planFor(member)
		}
		w.mustRollOut(t, s)
		w.expectNoServingPods(t)
	})
}

func TestRollout_DisableNamesMemberWithoutReplicaSet(t *testing.T) {
	for name, err := range map[string]error{"no target": nil, "not found": errTargetNotFound} {
		runWithFixture(t, name, func(t *testing.T, w *fixture) {
			w.createPods()
			s := w.disableStage()
			planFor := s.planFor
			s.planFor = func(member string) ([]command, error) {
				if member == "shop-00" {
					return nil, err
				}
				return planFor(member)
			}
			w.mustRollOut(t, s)
			w.expect(t, "replicaset/n/old", "[a] [a off] [a off]", argsField)
			expectText(t, s.log(), "Warning: group shops: disable: nothing to change in shop-00", "in 2 of 3 clusters")
		})
	}
}

func TestRollout_DisableFailsIfNoMemberHasReplicaSet(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		expectText(t, w.rollOut(t, w.disableStage()), "3 of 3 clusters rejected", "no such ReplicaSet")
	})
}

func TestResume_DisablesOnceAfterCrashAtAnyPoint(t *testing.T) {
	forEachCrashPoint(t, func(w *fixture) *stage {
		w.specs[0].Waves = []groupspec.Wave{{Accounts: 1}}
		w.createPods()
		return w.disableStage()
	}, func(t *testing.T, w *fixture, s *stage) {
		w.mustRollOut(t, s)
		w.expectNoServingPods(t)
		w.expect(t, "replicaset/n/old", "[a off] [a off] [a off]", argsField)
	})
}

func TestRollout_FailsMemberWhosePlanningFails(t *testing.T) {
	for failAt, images := range map[int]string{1: "- - -", 2: "1 - -"} {
		runWithFixture(t, images, func(t *testing.T, w *fixture) {
			s, plans := deployStage(), map[string]int{}
			s.planFor = func(member string) ([]command, error) {
				if plans[member]++; member == "shop-01" && plans[member] == failAt {
					return nil, errors.New("no such service")
				}
				return []command{applyWeb("1")}, nil
			}
			expectText(t, w.rollOut(t, s), "shop-01: no such service")
			w.expect(t, webKey, images, imageField)
		})
	}
}

func TestRollout_NeverOverwritesVersion(t *testing.T) {
	version := func(value string) command { return applyCommand(versioned(configMap("a", value), "v001")) }
	runWithFixture(t, "same content", func(t *testing.T, w *fixture) {
		w.kubectl("shop-01", version("1"))
		w.mustRollOut(t, deployStage(version("1")))
	})
	runWithFixture(t, "before the dry run", func(t *testing.T, w *fixture) {
		w.kubectl("shop-01", version("other"))
		expectText(t, w.rollOut(t, deployStage(version("1"))), "shop-01: version a-v001 already exists")
		w.expect(t, "configmap/n/a-v001", "- other -", dataField)
	})
	runWithFixture(t, "unless a user names it", func(t *testing.T, w *fixture) {
		w.kubectl("shop-01", version("other"))
		_, problem := w.run(t, version("1").op(), true)
		expectText(t, problem, "")
		w.expect(t, "configmap/n/a-v001", "1 1 1", dataField)
	})
	runWithFixture(t, "during the rollout", func(t *testing.T, w *fixture) {
		w.setBehavior("shop-00", crashingImage)
		ended := w.start(t, deployStage(version("1"), applyWeb("1")))
		w.kubectl("shop-01", version("other"))
		w.setBehavior("shop-00", "")
		expectText(t, <-ended, "shop-01: version a-v001 already exists")
		w.expect(t, "configmap/n/a-v001", "1 other -", dataField)
	})
}

func TestRollout_DeploysDependenciesOfSameStage(t *testing.T) {
	const (
		definition = `{"apiVersion":"apiextensions.k8s.io/v1","kind":"CustomResourceDefinition",` +
			`"metadata":{"name":"widgets.example.com"},"spec":{"group":"example.com","names":{"kind":"Widget"}}}`
		widget = `{"apiVersion":"example.com/v1","kind":"Widget","metadata":{"name":"a","namespace":"n"}}`
	)
	inNew := strings.Replace(applyWeb("1").stdin, `"n"`, `"new"`, 1)
	for name, c := range map[string]struct{ first, second, want string }{
		"namespace":                  {sharedNamespace, inNew, ""},
		"invalid in a new namespace": {sharedNamespace, withInvalidField(inNew), `unknown field "invalid"`},
		"missing namespace":          {configMap("a", "1"), inNew, `namespaces "new" not found`},
		"definition":                 {definition, widget, ""},
		"missing definition":         {configMap("a", "1"), widget, "no matches for kind"},
	} {
		runWithFixture(t, name, func(t *testing.T, w *fixture) {
			expectText(t, w.rollOut(t, deployStage(applyCommand(c.first), applyCommand(c.second))), c.want)
			if want := map[bool]int{true: 6}[c.want == ""]; len(w.changed) != want {
				t.Errorf("changed %v, want %d changes", w.changed, want)
			}
		})
	}
}

func (w *fixture) planningRead(t *testing.T, operation, account, args string) (string, call.ReadScope, string) {
	var out bytes.Buffer
	planning := &clouddriverv1.Planning{Operation: newStage(operation).operation, Member: account}
	op := inNamespace("-o json " + args).op()
	outcome, scope, err := w.groups().PlanningRead(t.Context(), "shops", planning, op, &out)
	return out.String(), scope, (&member.Result{Outcome: outcome, Err: err}).ErrorMessage(nil)
}

func TestPlanningRead_SharesListsOfDeploy(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		version := func(value, v string) command { return applyCommand(versioned(configMap("a", value), v)) }
		w.kubectl("*", version("same", "v000"), version("1", "v001"))
		w.kubectl("shop-02", version("different", "v001"), version("2", "v002"))
		output, scope, problem := w.planningRead(t, "Deploy", "shop-00", "get configMap")
		items, err := kube.DecodeManifests([]byte(output))
		if scope != call.ReadScopeMerged || problem != "" || err != nil || len(items) != 3 {
			t.Fatalf("got scope %d, %q, %v and %s", scope, problem, err, output)
		}
		for _, item := range items { // Clouddriver must not reuse the version whose content differs.
			if reusable := item.LastApplied() != nil; reusable == (item.Ref().Name == "a-v001") {
				t.Errorf("%s: reusable = %t", item.Ref(), reusable)
			}
		}
		w.setConnected("shop-01", false)
		_, _, problem = w.planningRead(t, "Deploy", "", "get configMap")
		expectText(t, problem, "shop-01: its agent is not connected")
	})
}

func TestPlanningRead_ShowsEveryNameThatNextVersionCouldTake(t *testing.T) {
	version := func(v string) string { return versioned(configMap("a", "1"), v) }
	foreign := func(name string) string { return configMap(name, "1") }
	for name, c := range map[string]struct {
		existing []string
		// want reports for each version that Clouddriver sees whether it may be reused.
		want map[string]bool
	}{
		"version without the label": {[]string{version("v000")}, map[string]bool{"a-v000": true}},
		"foreign first name":        {[]string{foreign("a-v000")}, map[string]bool{"a-v000": false}},
		"foreign next names": {[]string{version("v008"), foreign("a-v010"), foreign("a-v009")},
			map[string]bool{"a-v008": true, "a-v009": false, "a-v010": false}},
		"foreign names that are not next": {[]string{version("v001"), foreign("a-v000"), foreign("a-v2024")},
			map[string]bool{"a-v001": true}},
	} {
		runWithFixture(t, name, func(t *testing.T, w *fixture) {
			for _, manifest := range c.existing {
				w.kubectl("shop-01", applyCommand(manifest))
			}

			output, _, problem := w.planningRead(t, "Deploy", "", "get configMap -l=team=shop")
			expectText(t, problem, "")
			items, err := kube.DecodeManifests([]byte(output))
			must.NoError(t, err)

			got := map[string]bool{}
			for _, item := range items {
				if item.IsVersioned() && item.Annotation("artifact.spinnaker.io/type") != "" {
					got[item.Ref().Name] = item.LastApplied() != nil
				}
			}
			if !maps.Equal(got, c.want) {
				t.Errorf("got the versions %v, want %v", got, c.want)
			}
		})
	}
}

func TestPlanningRead_ReadsFromMember(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		version := func(name, v string) command { return applyCommand(versioned(workload("ReplicaSet", name, "1"), v)) }
		w.kubectl("shop-00", version("web", "v1001"))
		w.kubectl("shop-01", version("web", "v999"), version("web", "v1000"), version("other", "v2000"))
		const get = "get replicaSet web-v1001"
		for _, c := range []struct {
			operation, member, args, output, problem string
			scope                                    call.ReadScope
		}{
			{"Deploy", "", get, "", "specify a member account", call.ReadScopeMemberRequired},
			{"Disable", "", "get replicaSet", "", "specify a member account", call.ReadScopeMemberRequired},
			{"Deploy", "shop-00", get, `"name":"web-v1001"`, "", call.ReadScopeMember},
			{"Deploy", "shop-01", get, `"name":"web-v1000"`, "", call.ReadScopeMember},
			{"Deploy", "shop-02", get, "", "NotFound", call.ReadScopeMember},
			{"Disable", "shop-01", get, "", "NotFound", call.ReadScopeMember},
			{"Disable", "shop-02", "get replicaSet", `"items":[]`, "", call.ReadScopeMember},
			{"Deploy", "bank-1", get, "", "no longer a member", call.ReadScopeMember},
		} {
			output, scope, problem := w.planningRead(t, c.operation, c.member, c.args)
			expectText(t, output, c.output)
			expectText(t, problem, c.problem)
			if scope != c.scope {
				t.Errorf("%+v: got scope %d", c, scope)
			}
		}
	})
}
