package group

import (
	"maps"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/group/revert"
	"github.com/fairlead/fairlead/bridge/internal/group/syncer"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// rollOutToOtherGroup runs a stage on a second group, which skips disconnected members.
func (w *fixture) rollOutToOtherGroup(t *testing.T, s *stage, accounts ...string) {
	t.Helper()
	w.specs = append(w.specs[:1],
		groupspec.Spec{Name: "other", Accounts: accounts, SkipDisconnected: true, SyncOnConnect: true})
	s.group = "other"
	w.mustRollOut(t, s)
}

// backUpDatabase returns a function that restores the current state of the database, without a bridge noticing it.
func (w *fixture) backUpDatabase() (restoreBackup func()) {
	rows := map[string]*journalRow{}
	for id, row := range w.journal {
		rows[id] = new(*row)
	}
	desired, deliveries, previous := maps.Clone(w.desired), maps.Clone(w.deliveries), maps.Clone(w.previous)
	return func() { w.journal, w.desired, w.deliveries, w.previous = rows, desired, deliveries, previous }
}

func TestSyncOnConnect_CopiesOnlyWhatOtherMembersRun(t *testing.T) {
	deleteWeb := inNamespace("delete deployment/web")
	for _, c := range []struct {
		name, want, code string
		change           func(*testing.T, *fixture)
	}{
		{"hotfix and rollback", "fix fix -", "Outdated", func(t *testing.T, w *fixture) {
			w.kubectl("shop-00", applyWeb("fix"))
			w.kubectl("shop-01", applyWeb("fix"))
			w.rollBack(t, revert.RollbackOptions{})
		}},
		{"hotfix in one member", "1 fix -", "MembersDisagree", func(_ *testing.T, w *fixture) {
			w.kubectl("shop-01", applyWeb("fix"))
		}},
		{"deploy through another group", "2 2 -", "MembersDisagree", func(t *testing.T, w *fixture) {
			w.rollOutToOtherGroup(t, deployStage(applyWeb("2")), "shop-00", "shop-01")
		}},
		{"delete through another group", "- - -", "MembersDisagree", func(t *testing.T, w *fixture) {
			w.rollOutToOtherGroup(t, newStage("Delete", deleteWeb), "shop-00", "shop-01")
		}},
		{"delete through each account", "- - -", "MembersDisagree", func(_ *testing.T, w *fixture) {
			w.kubectl("shop-00", deleteWeb)
			w.kubectl("shop-01", deleteWeb)
		}},
		{"patch that cannot be stored", "fix fix -", "Outdated", func(t *testing.T, w *fixture) {
			w.rollOutWithout(t, "shop-02", newStage("Patch", inNamespace(`patch deployment web --type json --patch `+
				`[{"op":"remove","path":"/metadata/uid"},{"op":"add","path":"/spec/template/image","value":"fix"}]`)))
		}},
		{"undetected restore", "- - -", "MembersDisagree", func(t *testing.T, w *fixture) {
			defer w.backUpDatabase()()
			w.rollBack(t, revert.RollbackOptions{})
		}},
	} {
		runWithFixture(t, c.name, func(t *testing.T, w *fixture) {
			w.deployWithout(t, "shop-02", applyCommand(configMap("a", "1")), applyWeb("1"))
			time.Sleep(time.Minute)
			c.change(t, w)
			w.syncAutomatically(t, time.Hour)
			w.expect(t, webKey, c.want, imageField)
			if len(w.changed) > 0 {
				t.Errorf("changed %v, want no part of the release to be copied", w.changed)
			}
			w.expectBehind(t, "- - "+c.code)
		})
	}
}

func TestSyncOnConnect_SyncsOtherApplications(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		const application = "moniker.spinnaker.io/application"
		w.mustRollOut(t, deployStage(applyCommand(annotated(configMap("a", "1"), application, "web"))))
		w.mustRollOut(t, deployStage(applyCommand(annotated(configMap("b", "1"), application, "api"))))
		w.mustRollOut(t, deployStage(applyCommand(annotated(workload("Deployment", "web", "1"), application, "web"))))
		w.kubectl("shop-01", inNamespace("delete configMap/a"))
		w.addMember()
		w.syncAutomatically(t, time.Hour)
		w.expect(t, "configmap/n/b", "1 1 1 1", dataField)
		w.expect(t, webKey, "1 1 1 -", imageField)
		w.expectBehind(t, "- - - MembersDisagree", "fairlead group drift shops")
		expectText(t, w.audit[0].Detail, "configmap/n/a", "shop-01")

		// The workload must not start without the ConfigMap that is still held.
		w.kubectl("shop-01", applyCommand(annotated(configMap("a", "1"), application, "web")))
		w.deployWithout(t, "shop-03", applyCommand(annotated(workload("Deployment", "web", "2"), application, "web")))
		w.syncAutomatically(t, time.Hour)
		w.expect(t, webKey, "2 2 2 -", imageField)
	})
}

func TestSyncOnConnect_PrefersLaterDeployOfOverlappingGroup(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.specs[0].Accounts = []string{"shop-00", "shop-02"}
		w.deployWithout(t, "shop-02", applyWeb("1"))
		w.setConnected("shop-02", false)
		w.rollOutToOtherGroup(t, deployStage(applyWeb("2")), "shop-01", "shop-02")
		w.setConnected("shop-02", true)
		w.specs[1].SyncOnConnect = false
		w.syncAutomatically(t, time.Minute)
		w.expect(t, webKey, "1 2 -", imageField)
		w.expectBehind(t, "- - Superseded", "another group")
		w.specs[1].SyncOnConnect = true
		w.syncAutomatically(t, time.Minute)
		w.expect(t, webKey, "1 2 2", imageField)
		w.expectBehind(t, "- - -")
	})
}

func TestSyncOnConnect_NeedsOneReadableMember(t *testing.T) {
	runWithFixture(t, "disconnected", func(t *testing.T, w *fixture) {
		w.leaveBehind(t)
		w.clusters["shop-00"].process, w.clusters["shop-02"].process = "", ""
		w.syncAutomatically(t, time.Hour)
		w.expectBehind(t, "- NoMemberAvailable -", "no connected member is known to run it")
		w.clusters["shop-02"].process = "2"
		w.syncAutomatically(t, time.Minute)
		w.expect(t, webKey, "2 2 2", imageField)
	})
	runWithFixture(t, "denied", func(t *testing.T, w *fixture) {
		w.leaveBehind(t)
		w.intercept = func(member string, _ *linkv1.Operation) (*linkv1.Outcome, string, error) {
			if member != "shop-01" {
				return serverError("Forbidden", "denied"), "", nil
			}
			return nil, "", nil
		}
		w.syncAutomatically(t, time.Hour)
		w.expect(t, webKey, "2 1 2", imageField)
		w.expectBehind(t, "- NoMemberAvailable -")
	})
}

func TestSyncOnConnect_ChecksOtherMembersAgainBeforeLaterWave(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.leaveBehind(t)
		w.addMember()
		w.specs[0].Waves[0].Soak = 5 * time.Minute
		time.AfterFunc(time.Minute, func() { w.kubectl("shop-00", applyWeb("fix")) })
		w.syncAutomatically(t, time.Hour)
		w.expect(t, webKey, "fix 2 2 -", imageField)
		w.expectBehind(t, "- - - MembersDisagree")
	})
}

// dropReleases makes the desired state look as if release 0.4.0 had stored it.
func (w *fixture) dropReleases(t *testing.T) {
	t.Helper()
	for key, row := range w.desired {
		op := &linkv1.Operation{}
		must.NoError(t, proto.Unmarshal(row.EncryptedManifest, op))
		op.Caller = nil
		content, err := proto.Marshal(op)
		must.NoError(t, err)
		row.EncryptedManifest = content
		w.desired[key] = row
	}
}

func TestSyncOnConnect_CopiesOlderReleaseOnlyWithoutValuesAndJobs(t *testing.T) {
	for want, s := range map[string]*stage{
		"-": deployStage(applyWeb("2")), "NotVerified": verifiedStage("1"),
		"ValuesNotDeployed": deployStage(applyWeb(tagPlaceholder)),
	} {
		runWithFixture(t, want, func(t *testing.T, w *fixture) {
			w.setValues("2", "2")
			w.rollOutWithout(t, "shop-02", s)
			w.dropReleases(t)
			w.syncAutomatically(t, time.Minute)
			w.expectBehind(t, "- - "+want)
			w.sync(t)
			w.expect(t, webKey, "2 2 2", imageField)
		})
	}
}

func TestSyncOnConnect_PromisesNoSyncOfOlderRelease(t *testing.T) {
	for code, c := range map[string]struct {
		stage *stage
		fix   string
	}{
		"ValuesNotDeployed": {deployStage(applyWeb(tagPlaceholder)), `run "fairlead group sync shops"`},
		"WaitingForRollout": {verifiedStage("1"), "if the release had verification Jobs"},
	} {
		runWithFixture(t, code, func(t *testing.T, w *fixture) {
			w.setValues("2", "2")
			w.specs[0].SyncOnConnect = true
			w.rollOutWithout(t, "shop-02", c.stage)
			w.dropReleases(t)
			w.expectBehind(t, "- - "+code, c.fix)
		})
	}
}

func TestSyncOnConnect_UsesDeployedValues(t *testing.T) {
	manifest := applyWeb(tagPlaceholder + ":((fairlead.labels.region))")
	setRegions := func(w *fixture) {
		for i := range w.accounts {
			w.accounts[i].Labels = map[string]string{"region": "eu", "tier": w.accounts[i].Labels["tier"]}
		}
	}
	runWithFixture(t, "after an edit of values and labels", func(t *testing.T, w *fixture) {
		w.setValues("s", "l")
		setRegions(w)
		w.deployWithout(t, "shop-01", manifest)
		w.setValues("next", "next-l")
		w.addMember()
		setRegions(w)
		w.accounts[1].Labels["region"] = "next"
		w.syncAutomatically(t, time.Hour)
		w.expect(t, webKey, "s:eu l:eu s:eu s:eu", imageField)
		w.expectBehind(t, "- - - -")
	})
	runWithFixture(t, "unless a new member has a new override", func(t *testing.T, w *fixture) {
		w.setValues("s", "l")
		w.mustRollOut(t, deployStage(applyWeb(tagPlaceholder)))
		w.addMember()
		w.specs[0].Overrides = append(w.specs[0].Overrides,
			groupspec.Override{Accounts: []string{"shop-03"}, Values: groupspec.Values{"tag": "own"}})
		w.syncAutomatically(t, time.Hour)
		w.expect(t, webKey, "s l s -", imageField)
		w.expectBehind(t, "- - - ValuesNotDeployed")
		w.sync(t)
		w.expect(t, webKey, "s l s own", imageField)
	})
}

// addField adds an environment variable to web, with the managed fields that the fake cluster does not track.
func (w *fixture) addField(member, manager string) {
	w.edit(member, func(c *fakeCluster) {
		c.objects[webKey].NestedObject("spec", "template")["env"] = "fix"
		c.objects[webKey].NestedObject("metadata")["managedFields"] = []any{map[string]any{
			"manager": manager, "operation": "Update", "time": time.Now().Format(time.RFC3339),
			"fieldsV1": fromJSON(`{"f:spec":{"f:template":{"f:env":{}}}}`),
		}}
	})
}

func TestSync_SkipsReleaseThatNoOtherMemberRuns(t *testing.T) {
	for name, c := range map[string]struct {
		want, result string
		change       func(w *fixture, member string)
	}{
		"hotfix": {"fix fix -", "MembersDisagree", func(w *fixture, member string) {
			w.kubectl(member, applyWeb("fix"))
		}},
		"added field": {"1 1 1", "", func(w *fixture, member string) { w.addField(member, "kubectl-set") }},
		"delete": {"- - -", "MembersDisagree", func(w *fixture, member string) {
			w.kubectl(member, inNamespace("delete deployment/web"))
		}},
		"scale to zero": {"1 1 -", "MembersDisagree", func(w *fixture, member string) {
			w.kubectl(member, inNamespace("scale deployment/web --replicas=0"))
		}},
		"scale": {"1 1 1", "", func(w *fixture, member string) {
			w.kubectl(member, inNamespace("scale deployment/web --replicas=7"))
		}},
		"new values":           {"1 1 2", "", func(w *fixture, _ string) { w.setValues("2", "2") }},
		"hotfix in one member": {"fix 1 1", "", func(w *fixture, _ string) { w.kubectl("shop-00", applyWeb("fix")) }},
	} {
		runWithFixture(t, name, func(t *testing.T, w *fixture) {
			w.setValues("1", "1")
			w.deployWithout(t, "shop-02", applyCommand(configMap("a", "1")), applyWeb(tagPlaceholder))
			time.Sleep(time.Minute)
			c.change(w, "shop-00")
			c.change(w, "shop-01")
			request := syncer.Request{Group: "shops", Accounts: []string{"shop-02"}}
			result, err := w.groups().Syncer.Sync(t.Context(), allVisible, request)
			must.NoError(t, err)
			w.expect(t, webKey, c.want, imageField)
			for _, o := range result.Accounts[0].OutOfSyncObjects {
				if string(o.ProblemCode) != c.result {
					t.Errorf("got %+v, want the code %q", o, c.result)
				}
			}
			request.Overwrite = true
			_, err = w.groups().Syncer.Sync(t.Context(), allVisible, request)
			must.NoError(t, err)
			w.expectBehind(t, "- - -")
		})
	}
}

func TestSync_CopiesReleaseThatItRepairsInOtherMembers(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.deployWithout(t, "shop-02", applyWeb("1"))
		w.kubectl("shop-00", inNamespace("delete deployment/web"))
		w.kubectl("shop-01", inNamespace("delete deployment/web"))
		w.expectSync(t, "ok ok ok")
	})
}

func TestSyncOnConnect_IgnoresFieldThatManifestDoesNotSet(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.leaveBehind(t)
		w.addField("shop-00", "kubectl-set")
		w.syncAutomatically(t, time.Hour)
		w.expectBehind(t, "- - -")
	})
}

func TestSync_RequiresDeployForVersionWithOtherContent(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.mustRollOut(t, deployStage(applyCommand(versioned(configMap("a", "1"), "v000"))))
		w.addMember()
		w.kubectl("shop-03", applyCommand(versioned(configMap("a", "other"), "v000")))
		w.syncAutomatically(t, time.Hour)
		w.expectBehind(t, "- - - VersionConflict", "deploy again")
		w.expectSync(t, "- - - VersionConflict", "deploy again")
	})
}

func TestSyncOnConnect_NeedsMemberWithReadyPod(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.leaveBehind(t)
		w.clusters["shop-00"].behavior, w.clusters["shop-02"].behavior = crashingImage, crashingImage
		w.syncAutomatically(t, 2*time.Minute)
		w.expect(t, webKey, "2 1 2", imageField)
		w.expectBehind(t, "- NoMemberAvailable -", "ready pod", "retried automatically")
		w.clusters["shop-02"].behavior = ""
		w.syncAutomatically(t, time.Hour)
		w.expect(t, webKey, "2 2 2", imageField)
	})
}

func TestSyncOnConnect_ChecksConfigMapThatMissedWorkloadUses(t *testing.T) {
	for _, c := range []struct{ member, name, want string }{
		{"shop-00", "used", "MembersDisagree"}, {"shop-00", "unused", "-"}, {"shop-02", "used", "-"},
	} {
		runWithFixture(t, c.name+" in "+c.member, func(t *testing.T, w *fixture) {
			w.mustRollOut(t, deployStage(applyCommand(configMap(c.name, "1"))))
			w.kubectl(c.member, applyCommand(configMap(c.name, "2")))
			w.deployWithout(t, "shop-02", applyCommand(annotated(workload("Deployment", "web", "1"), "config", "used")))
			w.syncAutomatically(t, time.Hour)
			w.expectBehind(t, "- - "+c.want)
		})
	}
}
