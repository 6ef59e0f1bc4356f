package group

import (
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const tagPlaceholder = "((fairlead.values.tag))"

// setValues enables substitution. shop-01 gets the second tag by its label, and other members get the first.
func (w *fixture) setValues(standard, large string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.accounts[1].Labels = map[string]string{"tier": "large"}
	w.specs[0].Substitute, w.specs[0].Values = true, groupspec.Values{"tag": standard, "replicas": int64(2)}
	w.specs[0].Overrides = []groupspec.Override{
		{Labels: map[string]string{"tier": "large"}, Values: groupspec.Values{"tag": large}},
		{Accounts: []string{"shop-00"}, Values: groupspec.Values{"replicas": int64(9)}},
	}
}

// deployVersion deploys a ConfigMap as Clouddriver would: it reuses the first version in the group's list whose last
// applied manifest has the same content, and otherwise creates the next version. It returns the version.
func (w *fixture) deployVersion(t *testing.T, value string) string {
	t.Helper()
	output, problem := w.run(t, inNamespace("-o json get configMap").op(), false)
	expectText(t, problem, "")
	items, err := kube.DecodeManifests([]byte(output))
	must.NoError(t, err)
	manifest, number := configMap("a", value), len(items)
	for _, item := range items {
		if kube.EqualIgnoringMetadata(item.Annotation(kube.LastAppliedAnnotation), manifest) {
			_, number, _ = item.Version()
			break
		}
	}
	version := fmt.Sprintf("v%03d", number)
	w.mustRollOut(t, deployStage(applyCommand(versioned(manifest, version))))
	return version
}

func TestValues_EachMemberGetsItsOwn(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.setValues("s", "l")
		s := deployStage(applyWeb("((fairlead.account)):" + tagPlaceholder))
		w.mustRollOut(t, s)
		w.expect(t, webKey, "shop-00:s shop-01:l shop-02:s", imageField)
		if strings.Contains(s.log(), "Warning") {
			t.Errorf("unexpected warning: %s", s.log())
		}
		_, problem := w.run(t, inNamespace(`patch deployment web --type merge --patch `+
			`{"spec":{"replicas":"((fairlead.values.replicas))"}}`).op(), true)
		expectText(t, problem, "")
		w.expect(t, webKey, "9 2 2", replicasField)
	})
}

func TestValues_MissingValueFailsPreflight(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.setValues("s", "l")
		delete(w.specs[0].Values, "tag")
		expectText(t, w.rollOut(t, deployStage(applyCommand(configMap("a", "1")), applyWeb(tagPlaceholder))),
			"2 of 3 clusters rejected the change; nothing was changed:\n  deployment web: spec.template.image: "+
				tagPlaceholder+" has no default and no matching override in shop-00 and shop-02")
		w.expectWrites(t)
	})
}

func TestValues_LimitsSizeOfSubstitutedManifests(t *testing.T) {
	const members, placeholders, valueBytes = 17, 1000, 4096
	w := newFixture(members)
	w.setValues(strings.Repeat("s", valueBytes), strings.Repeat("l", valueBytes))
	text := "((fairlead.account))" + strings.Repeat(tagPlaceholder, placeholders-1)
	expectText(t, w.rollOut(t, deployStage(applyCommand(configMap("a", text)))), "exceed 64 MiB", "nothing was changed")
	w.expectWrites(t)
}

func TestValues_OldPluginCannotCopySourceCapacity(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.setValues("s", "l")
		manifest := strings.Replace(workload("Deployment", "web", tagPlaceholder), `"metadata":{`,
			`"metadata":{"annotations":{"strategy.spinnaker.io/use-source-capacity":"true"},`, 1)
		_, problem := runWithOptions(t.Context(), w.groups(), applyCommand(manifest).op(), fromOldPlugin)
		expectText(t, problem, "rollout feature", "; this command was not started")
		w.expectWrites(t)
		_, problem = runWithOptions(t.Context(), w.groups(), applyWeb(tagPlaceholder).op(), fromOldPlugin)
		expectText(t, problem, "")
		w.expect(t, webKey, "s l s", imageField)
	})
}

func TestValues_WarnsOnce(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		s := deployStage()
		s.planFor = func(string) ([]command, error) { return []command{applyWeb(tagPlaceholder)}, nil }
		w.mustRollOut(t, s)
		if strings.Count(s.log(), "deployment web has a ((fairlead…)) placeholder, which is not replaced") != 1 {
			t.Errorf("want one warning in:\n%s", s.log())
		}
		w.expect(t, webKey, strings.TrimSpace(strings.Repeat(tagPlaceholder+" ", 3)), imageField)
		w.expectIdleSync(t)
	})
}

func TestValues_SurviveCrashAndChangeOfGroup(t *testing.T) {
	forEachCrashPoint(t, func(w *fixture) *stage {
		w.setValues("s", "l")
		return deployStage(applyWeb(tagPlaceholder))
	}, func(t *testing.T, w *fixture, s *stage) {
		if len(w.journal) > 0 {
			w.setValues("changed", "changed")
			w.accounts[1].Labels, w.specs[0].Substitute = nil, false
		}
		w.mustRollOut(t, s)
		w.expect(t, webKey, "s l s", imageField)
	})
}

func TestValues_SurviveReplan(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.setValues("s", "l")
		s := deployStage()
		s.planFor = func(string) ([]command, error) {
			if len(w.changed) > 0 {
				w.setValues("changed", "changed")
			}
			return []command{applyWeb(tagPlaceholder)}, nil
		}
		w.mustRollOut(t, s)
		w.expect(t, webKey, "s l s", imageField)
		expectText(t, fmt.Sprint(w.specs[0].Values["tag"]), "changed")
	})
}

func TestValues_OnlyDifferentValuesConflict(t *testing.T) {
	for large, want := range map[string]string{"l": "", "changed": "rollout stopped"} {
		runWithFixture(t, large, func(t *testing.T, w *fixture) {
			w.setValues("s", "l")
			w.setBehavior("shop-00", crashingImage)
			first := w.start(t, deployStage(applyWeb(tagPlaceholder)))
			w.setValues("s", large)
			second := w.start(t, deployStage(applyWeb(tagPlaceholder)))
			w.setBehavior("shop-00", "")
			expectText(t, <-first, want)
			expectText(t, <-second, "")
			w.expect(t, webKey, "s "+large+" s", imageField)
		})
	}
}

func TestValues_VersionFollowsContentOfAllMembers(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		expectText(t, w.deployVersion(t, tagPlaceholder), "v000") // This version has the literal placeholder.
		w.setValues("s", "l")
		expectText(t, w.deployVersion(t, tagPlaceholder), "v001")
		w.addMember()
		expectText(t, w.deployVersion(t, tagPlaceholder), "v001")
		w.setValues("s", "xl")
		for range 2 {
			expectText(t, w.deployVersion(t, tagPlaceholder), "v002")
		}
		w.expect(t, "configmap/n/a-v001", "s l s s", dataField)
		w.expect(t, "configmap/n/a-v002", "s xl s s", dataField)
	})
}

func TestSync_SubstitutesCurrentValues(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.setValues("s", "l")
		w.mustRollOut(t, deployStage(applyWeb("((fairlead.account)):"+tagPlaceholder)))
		w.expectIdleSync(t)
		w.addMember()
		w.setValues("m", "xl")
		expectText(t, w.sync(t).Error, "")
		w.expect(t, webKey, "shop-00:m shop-01:xl shop-02:m shop-03:m", imageField)
		w.expectIdleSync(t)

		w.specs[0].Substitute = false
		expectText(t, w.sync(t).Error, `no longer sets "substitute: true"`)
		w.specs[0].Substitute = true
		w.kubectl("*", applyWeb("deployed-through-the-members"))
		w.expectSync(t, "ConcurrentChange ConcurrentChange ConcurrentChange ConcurrentChange")
	})
}

func TestSync_NeverChangesExistingVersion(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.setValues("s", "l")
		w.deployVersion(t, tagPlaceholder)
		w.setValues("m", "xl")
		w.addMember()
		expectText(t, fmt.Sprint(w.sync(t).Accounts[0]), "deploy again to create a new version")
		w.expect(t, "configmap/n/a-v000", "s l s m", dataField)
		w.deployVersion(t, tagPlaceholder)
		if result := w.sync(t); len(w.changed) > 0 || strings.Contains(fmt.Sprint(result), "a-v000") {
			t.Errorf("changed %v and got %+v, want the old version to be ignored", w.changed, result)
		}
	})
}

func TestDesiredState_HasNoValuesOfAnyMember(t *testing.T) {
	// manifestFor returns the manifest as Clouddriver plans it for a member with the use-source-capacity strategy.
	manifestFor := func(member, image string) string {
		o := fromJSON(workload("Deployment", "web", image))
		o.NestedObject("metadata")["annotations"] = map[string]any{"strategy.spinnaker.io/use-source-capacity": "true"}
		o.NestedObject("spec")["replicas"] = map[string]any{
			"shop-00": 9, "shop-01": 5, "shop-02": 2, "shops": "((fairlead.values.replicas))",
		}[member]
		return toJSON(o)
	}
	withFixture(t, func(t *testing.T, w *fixture) {
		w.setValues("s", "l")
		s := deployStage()
		s.planFor = func(member string) ([]command, error) {
			return []command{applyCommand(manifestFor(member, "1"))}, nil
		}
		w.mustRollOut(t, s)
		w.addMember()
		expectText(t, w.sync(t).Error, "")
		w.expect(t, webKey, "9 5 2 2", replicasField)

		// A bridge without substitution decodes the stored operation like this.
		stored := &linkv1.Operation{}
		must.NoError(t, proto.Unmarshal(w.desired[[2]string{"shops", webKey}].EncryptedManifest, stored))
		if _, err := plan.New([]*linkv1.Operation{stored}, "", nil); err == nil {
			t.Errorf("an older bridge would apply %v", stored)
		}

		s = deployStage()
		s.planFor = func(member string) ([]command, error) { return []command{applyWeb("copied-from-" + member)}, nil }
		w.mustRollOut(t, s)
		w.expectIdleSync(t, webKey)
	})
}

// withTraffic returns a Deployment that Clouddriver has attached to the Service "front".
func withTraffic(image string) command {
	return applyCommand(strings.Replace(workload("Deployment", "web", image), `"metadata":{`,
		`"metadata":{"annotations":{"traffic.spinnaker.io/load-balancers":"[\"service front\"]"},`, 1))
}

func TestDesiredState_HasNoValuesFromServiceSelector(t *testing.T) {
	for selector, outdated := range map[string][]string{"s": nil, tagPlaceholder: {webKey}} {
		runWithFixture(t, selector, func(t *testing.T, w *fixture) {
			w.setValues("s", "s")
			w.mustRollOut(t, deployStage(applyCommand(`{"apiVersion":"v1","kind":"Service",`+
				`"metadata":{"name":"front","namespace":"n"},"spec":{"selector":{"tag":"`+selector+`"}}}`)))
			w.mustRollOut(t, deployStage(withTraffic("1")))
			w.expectIdleSync(t, outdated...)
		})
	}
}

func TestValues_OldPluginCannotCopyServiceSelector(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.setValues("s", "l")
		_, problem := runWithOptions(t.Context(), w.groups(), withTraffic("1").op(), fromOldPlugin)
		expectText(t, problem, "traffic management", "rollout feature", "; this command was not started")
		w.expectWrites(t)
	})
}

func TestValues_LimitsSizeOfSnapshot(t *testing.T) {
	w := newFixture(8)
	w.specs[0].Substitute = true
	var text string
	for _, member := range registry.AccountNames(w.accounts) {
		values := groupspec.Values{}
		text = ""
		for i := range 100 {
			values[fmt.Sprint("v", i)] = member + strings.Repeat("x", 4000)
			text += fmt.Sprintf("((fairlead.values.v%d))", i)
		}
		w.specs[0].Overrides = append(w.specs[0].Overrides,
			groupspec.Override{Accounts: []string{member}, Values: values})
	}
	expectText(t, w.rollOut(t, deployStage(applyCommand(configMap("a", text)))), "exceed 2 MiB", "nothing was changed")
	w.expectWrites(t)
}
