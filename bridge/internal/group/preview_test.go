package group

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/group/compare"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/diff"
	"github.com/fairlead/fairlead/internal/limits"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func (w *fixture) preview(t *testing.T, manifests ...string) *diff.Report {
	t.Helper()
	report, err := w.groups().Comparer.DiffGroup(t.Context(), "shops", []byte(strings.Join(manifests, "\n")), "")
	must.NoError(t, err)
	if len(w.changed)+len(w.journal) > 0 {
		t.Errorf("the diff changed %v and started %d rollouts", w.changed, len(w.journal))
	}
	return report
}

func TestDiffGroup_RejectsInvalidManifests(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		for manifests, want := range map[string]string{
			"":                                    "found 0 manifests",
			`{"kind":"Service"}`:                  "has no apiVersion",
			`{"apiVersion":"v1","kind":"Secret"}`: "has no metadata.name",
			configMap("a", "1") + configMap("a", "2"):                 "defined more than once",
			strings.Replace(configMap("a", "1"), `"n"`, `"other"`, 1): `is in namespace "other", not in "n"`,
		} {
			_, err := w.groups().Comparer.DiffGroup(t.Context(), "shops", []byte(manifests), "n")
			if !errors.Is(err, compare.ErrInvalidManifests) || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: got %v, want %q", manifests, err, want)
			}
		}
	})
}

func TestDiffGroup_ReadsNothingOutsideRestrictions(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.accounts[0].Declaration.OmitNamespaces = []string{"n"}
		w.accounts[1].Declaration.Namespaces = []string{"other"}
		w.intercept = func(member string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
			if member != "shop-02" {
				t.Errorf("%s got %v", member, op)
			}
			return nil, "", nil
		}
		report := w.preview(t, configMap("a", "1"))
		expectText(t, strings.Join(report.Summary(), "\n"), `namespace "n" is not allowed`,
			"1 cluster: created (shop-02)")
	})
}

func TestDiffGroup_NeverReportsUnchangedWithoutDryRun(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.kubectl("*", applyWeb("web:1"))
		w.intercept = func(_ string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
			if op.GetRehearsal() == nil {
				return nil, "", nil
			}
			return serverError("BadRequest", `admission webhook "audit" does not support dry run`), "", nil
		}
		if report := w.preview(t, workload("Deployment", "web", "web:1")); !report.Incomplete || report.HasChanges {
			t.Errorf("got %q, want an unknown result", report.Summary())
		}
		expectSummary(t, w.preview(t, workload("Deployment", "web", "web:2")),
			"deployment/n/web: 3 clusters: template.image 1 → 2 ["+diff.NoteFromManifest+"]")
	})
}

func TestDiffGroup_OmitsClusterMessagesForSecrets(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.intercept = func(_ string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
			if op.GetRehearsal() != nil {
				return serverError("Invalid", "Invalid value: "+secretValue), "", nil
			}
			return nil, "", nil
		}
		expectSummary(t, w.preview(t, strings.Replace(configMap("a", "1"), "ConfigMap", "Secret", 1)),
			"secret/n/a: 3 clusters: unknown [the dry run was rejected: Invalid (details omitted: may contain Secret data)]")
	})
}

func TestDrift_ReportsUncheckedResourcesAndSkipsOldVersions(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		for _, version := range []string{"v000", "v001"} {
			w.mustRollOut(t, deployStage(applyCommand(versioned(workload("ReplicaSet", "api", version), version))))
		}
		w.mustRollOut(t, newStage("Patch", inNamespace(`patch replicaset api-v000 --type merge --patch {"spec":{"a":1}}`)))
		w.intercept = func(account string, _ *linkv1.Operation) (*linkv1.Outcome, string, error) {
			if account == "shop-00" {
				return serverError("Forbidden", "cannot get replicasets"), "", nil
			}
			return nil, "", nil
		}
		w.setConnected("shop-01", false)
		w.dryRuns = nil
		report, err := w.groups().Comparer.Drift(t.Context(), allVisible, "shops", nil)
		must.NoError(t, err)
		expectSummary(t, report,
			"replicaset/n/api-v001: 1 cluster: unknown [cannot get replicasets] (shop-00); 1 cluster: unchanged (shop-02)",
			"not compared: 1 cluster: "+(&member.Result{Err: disconnectedError{}}).ErrorMessage(nil)+" (shop-01)")
		if len(w.dryRuns) > 0 {
			t.Errorf("members without drift got dry runs: %v", w.dryRuns)
		}
	})
}

func TestDrift_ExplainsChangedValues(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.specs[0].Substitute = true
		w.accounts[0].Labels = map[string]string{"tag": "1"}
		w.accounts[1].Labels, w.accounts[2].Labels = w.accounts[0].Labels, w.accounts[0].Labels
		w.mustRollOut(t, deployStage(applyWeb("web:((fairlead.labels.tag))")))
		w.accounts[2].Labels = map[string]string{"tag": "2"}
		report, err := w.groups().Comparer.Drift(t.Context(), allVisible, "shops", nil)
		must.NoError(t, err)
		expectSummary(t, report, "deployment/n/web: 2 clusters: unchanged; "+
			"1 cluster: template.image 2 → 1 [deployed with other values than the group has now] (shop-02)")
	})
}

func TestDiffGroup_SelectsOneVersionForAllMembers(t *testing.T) {
	for name, c := range map[string]struct{ deployed, large, want string }{
		"same values":            {tagPlaceholder, "l", "unchanged: configmap/n/a"},
		"one value changes":      {tagPlaceholder, "xl", "2 clusters: updated [new version]"},
		"literal to placeholder": {"s", "s", "3 clusters: updated [new version]"},
	} {
		runWithFixture(t, name, func(t *testing.T, w *fixture) {
			w.setValues("s", "l")
			w.deployVersion(t, c.deployed)
			w.setValues("s", c.large)
			report, err := w.groups().Comparer.DiffGroup(t.Context(), "shops", []byte(configMap("a", tagPlaceholder)),
				"")
			must.NoError(t, err)
			expectText(t, strings.Join(report.Summary(), "\n"), c.want)
			if isNew := w.deployVersion(t, tagPlaceholder) != "v000"; isNew != report.HasChanges {
				t.Errorf("the deploy created a version: %t; the diff has changes: %t", isNew, report.HasChanges)
			}
		})
	}
}

// largeListRunner answers lists slowly with a large response, and records the most bytes that were buffered at once.
type largeListRunner struct {
	call.Runner

	mu                 sync.Mutex
	buffered, maxBytes int
}

func (r *largeListRunner) add(n int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.buffered += n
	r.maxBytes = max(r.maxBytes, r.buffered)
}

func (r *largeListRunner) Run(ctx context.Context, account string, op *linkv1.Operation, opts call.Options,
	output io.Writer) (*linkv1.Outcome, error) {
	buffer, isLimited := output.(*member.Buffer)
	if op.GetList() == nil || !isLimited {
		return r.Runner.Run(ctx, account, op, opts, output)
	}
	_, err := io.WriteString(output, `{"items":[]}`+strings.Repeat(" ", 3<<20))
	r.add(buffer.Len())
	defer r.add(-buffer.Len())
	time.Sleep(time.Second)
	return doneOutcome(), err
}

func TestDiffGroup_LimitsMemoryOfLists(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		for range 9 {
			w.addMember()
		}
		g := w.groups()
		runner := &largeListRunner{Runner: g.pool.Runner}
		g.pool.Runner = runner
		report, err := g.Comparer.DiffGroup(t.Context(), "shops", []byte(configMap("a", "1")), "")
		must.NoError(t, err)
		expectText(t, strings.Join(report.Summary(), "\n"), "12 clusters: created")
		if runner.maxBytes > 2*limits.ObjectBytes {
			t.Errorf("buffered %d MiB at once", runner.maxBytes>>20)
		}
	})
}

func TestDiffGroup_WaitsForCapacity(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		g := w.groups()
		time.AfterFunc(2*member.ReadTimeout, occupy(t, g, "shop-00"))
		report, err := g.Comparer.DiffGroup(t.Context(), "shops", []byte(configMap("a", "1")), "")
		must.NoError(t, err)
		expectText(t, strings.Join(report.Summary(), "\n"), "3 clusters: created")
		time.Sleep(2 * member.ReadTimeout)
	})
}

func TestDrift_ReportsResourcesWithoutStoredManifest(t *testing.T) {
	for name, c := range map[string]struct {
		deploy func(*testing.T, *fixture)
		want   string
	}{
		"incomplete first rollout": {func(t *testing.T, w *fixture) {
			expectText(t, w.rollOut(t, deployStage(applyWeb(crashingImage))), "not healthy")
		}, "deployment/n/web: 3 clusters: unknown"},
		"version with different plans": {func(t *testing.T, w *fixture) {
			w.setValues("s", "l")
			w.mustRollOut(t, deployStage(applyCommand(versioned(workload("ReplicaSet", "api", "1"), "v000"))))
			s := deployStage()
			s.planFor = func(member string) ([]command, error) {
				return []command{applyCommand(versioned(workload("ReplicaSet", "api", member), "v001"))}, nil
			}
			w.mustRollOut(t, s)
		}, "replicaset/n/api-v001: 3 clusters: unknown"},
		"too many resources": {func(_ *testing.T, w *fixture) {
			row := w.desired[[2]string{"shops", "configmap/n/a"}]
			for i := range store.MaxGroupObjects - 1 {
				w.desired[[2]string{"shops", fmt.Sprint(i)}] = row
			}
		}, "older resources"},
	} {
		runWithFixture(t, name, func(t *testing.T, w *fixture) {
			w.mustRollOut(t, deployStage(applyCommand(configMap("a", "1"))))
			c.deploy(t, w)
			report, err := w.groups().Comparer.Drift(t.Context(), allVisible, "shops", nil)
			must.NoError(t, err)
			if expectText(t, strings.Join(report.Summary(), "\n"), c.want); !report.Incomplete {
				t.Error("the report is complete")
			}
		})
	}
}
