package group

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/internal/testing/invariant"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// verificationJob returns a Job that never ends with crashingImage, fails with failingImage, and otherwise passes.
func verificationJob(name, image string) string {
	return annotated(workload("Job", name, image), "fairlead.io/verify", "true")
}

func verifiedStage(jobImage string) *stage {
	return deployStage(applyCommand(verificationJob("smoke", jobImage)), applyWeb("2"))
}

var jobSuffixPattern = regexp.MustCompile(`-[0-9a-f]{10}\b`)

// expectJobWrites compares the writes of each member with a list. The list omits the suffixes of the Jobs' names.
func (w *fixture) expectJobWrites(t *testing.T, want ...string) {
	t.Helper()
	w.mu.Lock()
	defer w.mu.Unlock()
	for i := range w.accounts {
		name := fmt.Sprintf("shop-%02d", i)
		got := jobSuffixPattern.ReplaceAllString(strings.Join(w.clusters[name].writes, ", "), "")
		if want := want[min(i, len(want)-1)]; got != want {
			t.Errorf("%s: got the writes %q, want %q", name, got, want)
		}
	}
}

const (
	smokeWrites    = "create job/n/smoke, delete job/n/smoke"
	verifiedWrites = "create " + webKey + ", " + smokeWrites
)

// setTerminationMessage gives every Job a failed pod.
func (w *fixture) setTerminationMessage(message string) {
	w.intercept = func(_ string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
		if !strings.HasPrefix(op.GetList().GetLabelSelector(), "job-name=") {
			return nil, "", nil
		}
		return doneOutcome(), `{"items":[{"status":{"containerStatuses":[{"name":"check","state":{"terminated":` +
			`{"exitCode":1,"message":` + toJSON(message) + `}}}]}}]}`, nil
	}
}

func (w *fixture) storedSummary(s *stage) (summary string) {
	w.withLock(func() { summary = w.journal[s.id].Plan })
	return summary
}

func TestVerification_RunsInEveryMemberWithAnyStrategy(t *testing.T) {
	job := verificationJob("smoke", "1")
	for name, commands := range map[string][]command{
		"apply":        {applyCommand(job)},
		"server-side":  {{"apply --server-side=true -o json -f -", job}},
		"replace":      {{"replace -o json -f -", job}},
		"recreate":     {inNamespace("delete job/smoke --ignore-not-found=true"), applyCommand(job)},
		"versioned":    {applyCommand(strings.Replace(versioned(job, "v003"), `"annotations":{`, `"annotations":{"fairlead.io/verify":"true",`, 1))},
		"generateName": {{"create -o json -f -", strings.Replace(job, `"name":"smoke"`, `"generateName":"smoke-"`, 1)}},
	} {
		runWithFixture(t, name, func(t *testing.T, w *fixture) {
			w.kubectl("*", applyCommand(workload("Job", "smoke", "unrelated")))
			s := deployStage(append(commands, applyWeb("2"))...)
			result, err := s.call(t.Context(), w.groups())
			must.NoError(t, err)
			if result.GetError() != "" {
				t.Fatal(result.GetError())
			}
			w.expectJobWrites(t, verifiedWrites)
			w.expect(t, "job/n/smoke", "unrelated unrelated unrelated", imageField)
			for _, output := range result.GetOutputs()[:len(commands)] {
				if output.GetCode() != 0 || strings.Contains(string(output.GetStdout()), "smoke") {
					t.Errorf("Orca would wait for the Job, or fail: %v", output)
				}
			}
			expectText(t, string(result.GetOutputs()[len(commands)].GetStdout()), `"uid"`, `"web"`)
			expectText(t, s.log(), "wave 1 of 3: 0 of 1 clusters done, 1 verifying",
				"wave 3 of 3: 0 of 1 clusters done, 1 verifying")
			expectText(t, w.storedSummary(s), `"reasonCode":"Verified"`)
			stored := w.storedSummary(s) + string(w.journal[s.id].EncryptedDetail)
			if strings.Contains(stored, "smoke") || len(w.desired) != 1 {
				t.Errorf("the Job is in the diff, the write set or the %d desired objects: %s", len(w.desired), stored)
			}
		})
	}
}

func TestVerification_WaitsForHealthAndSoak(t *testing.T) {
	runWithFixture(t, "soak", func(t *testing.T, w *fixture) {
		w.specs[0].Waves[0].Soak = time.Minute
		ended := w.start(t, verifiedStage("1"))
		w.expectJobWrites(t, "create "+webKey, "")
		expectText(t, <-ended, "")
		w.expectJobWrites(t, verifiedWrites)
	})
	runWithFixture(t, "health checks are off", func(t *testing.T, w *fixture) {
		w.specs[0].ReadinessTimeout = 0
		w.setBehavior("shop-02", crashingImage)
		ended := w.start(t, verifiedStage("1"))
		w.expectJobWrites(t, verifiedWrites, verifiedWrites, "create "+webKey)
		w.setBehavior("shop-02", "")
		expectText(t, <-ended, "")
		w.expectJobWrites(t, verifiedWrites)
	})
}

func TestVerification_RollsBackWithTerminationMessage(t *testing.T) {
	runWithAutoRollback(t, "the second member has a failing value", func(t *testing.T, w *fixture) {
		w.setValues("1", failingImage)
		w.setTerminationMessage("\x1b[31mGET /\r\n\u202ereturned 500\x1b[0m " + strings.Repeat("x", 4000))
		s := verifiedStage(tagPlaceholder)
		problem := w.rollOut(t, s)
		expectText(t, problem, "in wave 2 of 3", "shop-01: verification job smoke-", "failed: GET / returned 500 x",
			"x…", "rolled back 2 of 2")
		expectText(t, w.storedSummary(s), "VerificationFailed", "returned 500")
		restored := fmt.Sprintf("create %[1]s, update %[1]s, %s, update %[1]s", webKey, smokeWrites)
		w.expectJobWrites(t, restored, restored, "create "+webKey)
		w.expect(t, webKey, "1 1 1", imageField)
	})
}

func TestVerification_KeepsSecretsAndLogsOutOfTheJournal(t *testing.T) {
	for _, field := range []string{`"secretKeyRef":{}`, `"secretRef":{}`, `"secret":{}`,
		`"terminationMessagePolicy":"FallbackToLogsOnError"`} {
		runWithFixture(t, field, func(t *testing.T, w *fixture) {
			w.setTerminationMessage("login with correct-horse-battery was denied")
			s := deployStage(applyCommand(`{"apiVersion":"v1","kind":"Secret","metadata":{"name":"a","namespace":"n"},`+
				`"stringData":{"a":"correct-horse-battery"}}`),
				applyCommand(strings.Replace(verificationJob("smoke", failingImage), `"args"`, field+`,"args"`, 1)))
			problem := w.rollOut(t, s)
			expectText(t, problem, "was denied")
			if strings.Contains(problem+s.log(), "horse") || strings.Contains(w.storedSummary(s), "denied") {
				t.Errorf("got %q, and stored %s", problem, w.storedSummary(s))
			}
		})
	}
}

func TestVerification_NeverPassesWithoutAResult(t *testing.T) {
	for want, interfere := range map[string]func(*testing.T, *fixture){
		"did not finish within 10m0s": func(*testing.T, *fixture) {},
		"was deleted before its result was known": func(_ *testing.T, w *fixture) {
			w.edit("shop-00", func(c *fakeCluster) { c.delete(&linkv1.Delete{Kind: "job", Namespace: "n"}) })
		},
		"not resolved within 1m": func(_ *testing.T, w *fixture) {
			w.edit("shop-00", func(c *fakeCluster) { c.behavior, c.crashingSince = crashingImage, time.Now() })
		},
		"aborted by ada:\n  shop-00: not verified": func(t *testing.T, w *fixture) {
			_, err := w.groups().Supervisor.Abort(t.Context(), "shops", "", "ada")
			must.NoError(t, err)
		},
	} {
		runWithFixture(t, want, func(t *testing.T, w *fixture) {
			w.specs[0].Waves[0].Soak = time.Second
			s := verifiedStage(crashingImage)
			ended := w.start(t, s)
			expectText(t, w.storedSummary(s), `"phase":"verifying"`, "is running (timeout 10m0s)")
			interfere(t, w)
			expectText(t, <-ended, want)
			w.expectJobWrites(t, verifiedWrites, "")
		})
	}
}

func TestVerification_HandlesDisconnectedAgent(t *testing.T) {
	job := strings.Replace(verificationJob("smoke", crashingImage), `"replicas":2`,
		`"activeDeadlineSeconds":90.0,"ttlSecondsAfterFinished":0`, 1)
	for outage, want := range map[time.Duration][]string{
		time.Minute: {""}, time.Hour: {"did not finish within 1m30s", "not connected"},
	} {
		runWithFixture(t, outage.String(), func(t *testing.T, w *fixture) {
			ended := w.start(t, deployStage(applyCommand(job)))
			w.edit("shop-00", func(c *fakeCluster) {
				c.disconnected = true
				expectText(t, toJSON(c.objects), `"ttlSecondsAfterFinished":3600`, `"backoffLimit":0`)
			})
			time.Sleep(outage)
			for name := range w.clusters {
				w.edit(name, func(c *fakeCluster) { c.disconnected, c.behavior = false, "1" })
			}
			expectText(t, <-ended, want...)
		})
	}
}

func TestVerification_RunsOnceAfterCrashAtAnyPoint(t *testing.T) {
	invariant.AtMostOnce(t)
	for _, restartAgents := range []bool{false, true} {
		t.Run(fmt.Sprint("agents restart=", restartAgents), func(t *testing.T) {
			forEachCrashPoint(t, func(w *fixture) *stage {
				w.specs[0].Waves = []groupspec.Wave{{Accounts: 1}}
				return deployStage(applyCommand(verificationJob("a", "1")), applyCommand(verificationJob("b", "1")))
			}, func(t *testing.T, w *fixture, s *stage) {
				for _, c := range w.clusters {
					if restartAgents {
						c.restartAgent()
					}
				}
				w.mustRollOut(t, s)
				w.expectJobWrites(t, "create job/n/a, create job/n/b, delete job/n/a, delete job/n/b")
			})
		})
	}
}

func TestVerification_DoesNotRepeatJobThatVanishedDuringRestart(t *testing.T) {
	invariant.AtMostOnce(t)
	withFixture(t, func(t *testing.T, w *fixture) {
		s := deployStage(applyCommand(verificationJob("smoke", crashingImage)))
		b, ctx := w.newCrashableBridge(t)
		time.AfterFunc(10*time.Second, func() { w.withLock(b.crash) })
		_, _ = s.call(ctx, b.groups()) // The result of a crashed bridge is lost.
		w.edit("shop-00", func(c *fakeCluster) {
			c.delete(&linkv1.Delete{Kind: "job", Namespace: "n"})
			c.restartAgent()
		})
		expectText(t, w.rollOut(t, s), "was deleted before its result was known")
		w.expectJobWrites(t, smokeWrites, "")
	})
}

func TestVerification_WorksInOtherRollouts(t *testing.T) {
	runWithFixture(t, "new plans for each wave", func(t *testing.T, w *fixture) {
		s := verifiedStage("1")
		s.planFor = func(string) ([]command, error) { return s.commands, nil }
		w.mustRollOut(t, s)
		w.expectJobWrites(t, verifiedWrites)
		if len(w.changed) != 9 {
			t.Errorf("got the changes %v, want three for each member", w.changed)
		}
	})
	runWithFixture(t, "fairlead kubectl", func(t *testing.T, w *fixture) {
		_, problem := w.run(t, applyCommand(verificationJob("smoke", "1")+applyWeb("2").stdin).op(), true)
		expectText(t, problem, "")
		w.expectJobWrites(t, verifiedWrites)
	})
	runWithFixture(t, "a tolerated failure", func(t *testing.T, w *fixture) {
		w.specs[0].MaxFailures = 1
		w.setValues("1", failingImage)
		s := verifiedStage(tagPlaceholder)
		s.planFor = func(string) ([]command, error) { return s.commands, nil }
		w.mustRollOut(t, s)
		expectText(t, s.log(), "shop-01: verification job", "succeeded in 2 of 3")
	})
	runWithAutoRollback(t, "only Jobs", func(t *testing.T, w *fixture) {
		expectText(t, w.rollOut(t, deployStage(applyCommand(verificationJob("smoke", failingImage)),
			applyCommand(verificationJob("later", "1")))), "0 of 3 clusters changed", "verification job smoke-")
		w.expectJobWrites(t, verifiedWrites, "create "+webKey)
		statuses, err := w.groups().Statuses.Rollouts(t.Context(), "shops", "", 1)
		if must.NoError(t, err); statuses[0].Rollback != nil {
			t.Error("the status announces a rollback, although nothing was changed")
		}
	})
	runWithFixture(t, "a new namespace", func(t *testing.T, w *fixture) {
		w.mustRollOut(t, deployStage(applyCommand(strings.Replace(verificationJob("smoke", "1"), `"n"`, `"new"`, 1)),
			applyCommand(`{"apiVersion":"v1","kind":"Namespace","metadata":{"name":"new"}}`)))
		w.expectJobWrites(t, "create namespace//new, create job/new/smoke, delete job/new/smoke")
	})
}

func TestVerification_RejectsBadInputBeforeAnyChange(t *testing.T) {
	job := verificationJob("smoke", "1")
	edited := func(old, replacement string) *stage {
		return deployStage(applyWeb("2"), applyCommand(strings.Replace(job, old, replacement, 1)))
	}
	for want, s := range map[string]*stage{
		`invalid value "false": use "true"`:                                            edited(`"true"`, `"false"`),
		`invalid value true: use "true"`:                                               edited(`"true"`, `true`),
		`CronJob "smoke" in namespace "n": annotation fairlead.io/verify applies only`: edited(`"Job"`, `"CronJob"`),
		"applies only to a batch/v1 Job":                                               edited(`batch/v1`, `example.com/v1`),
		`did you mean "fairlead.io/verify"`:                                            edited(`verify`, `verfy`),
		`unknown field "invalid"`:                                                      edited(`"spec"`, `"invalid":1,"spec"`),
		"has no metadata.name":                                                         edited(`"name":"smoke",`, ``),
		`namespace "other" is not allowed`:                                             edited(`"n"`, `"other"`),
		"cannot get jobs":                                                              edited(`smoke`, `unreadable`),
		"only in a Deploy (Manifest) stage":                                            newStage("RunJob", applyCommand(job)),
		"cannot be set by a patch": newStage("Patch", inNamespace(
			`patch job smoke --type merge --patch {"metadata":{"annotations":{"fairlead.io/verify":"true"}}}`)),
	} {
		runWithFixture(t, want, func(t *testing.T, w *fixture) {
			w.accounts[2].Declaration.Namespaces = []string{"n"}
			w.intercept = func(_ string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
				if strings.HasPrefix(op.GetGet().GetName(), "unreadable") {
					return serverError("Forbidden", "cannot get jobs"), "", nil
				}
				return nil, "", nil
			}
			expectText(t, w.rollOut(t, s), want, "nothing was changed")
			w.expectWrites(t)
		})
	}
	runWithFixture(t, "old plugin", func(t *testing.T, w *fixture) {
		_, problem := runWithOptions(t.Context(), w.groups(), applyCommand(job).op(), fromOldPlugin)
		expectText(t, problem, "rollout feature")
		w.expectWrites(t)
	})
}

func TestVerification_NamesAreShortAndUnique(t *testing.T) {
	op := applyCommand(verificationJob(strings.Repeat("a.", 100)+"a", "1")).op()
	names := map[string]bool{}
	for _, id := range []string{"first", "first", "second"} {
		p, err := plan.New([]*linkv1.Operation{op, op}, id, nil)
		must.NoError(t, err)
		for _, step := range p.Verifications {
			if names[step.Ref.Name] = true; len(step.Ref.Name) > 63 || strings.Contains(step.Ref.Name, ".-") {
				t.Errorf("invalid name %q", step.Ref.Name)
			}
		}
	}
	if len(names) != 4 {
		t.Errorf("got %v, want one name for each rollout and Job", names)
	}
}

func TestVerification_IsLeftOutOfDiff(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		manifests := []byte(verificationJob("smoke", "1") + applyWeb("1").stdin)
		report, err := w.groups().Comparer.DiffGroup(t.Context(), "shops", manifests, "")
		must.NoError(t, err)
		if got := toJSON(report); strings.Contains(got, "smoke") || !strings.Contains(got, "web") {
			t.Errorf("got %s, want only the Deployment", got)
		}
		_, err = w.groups().Comparer.DiffAccount(t.Context(), "shop-00", manifests, "")
		expectText(t, fmt.Sprint(err), "works only in a group")
	})
}

func TestVerification_StartsNoJobAfterAFreeze(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.specs[0].Waves = []groupspec.Wave{{Accounts: 3}}
		ended := w.start(t, deployStage(applyCommand(verificationJob("smoke", crashingImage)),
			applyCommand(verificationJob("later", "1"))))
		w.freeze("shops")
		expectText(t, <-ended, "the group is frozen", "not verified")
		w.expectJobWrites(t, smokeWrites)
	})
}
