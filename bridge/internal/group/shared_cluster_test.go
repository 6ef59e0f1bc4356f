package group

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// shareCluster makes shop-02 a second account of the cluster of shop-01.
func (w *fixture) shareCluster() {
	w.clusters["shop-02"] = w.clusters["shop-01"]
	w.accounts[0].Declaration.Cluster = []string{"ca:1", "uid:a"}
	w.accounts[1].Declaration.Cluster = []string{"ca:1", "uid:b"}
	w.accounts[2].Declaration.Cluster = []string{"ca:1", "uid:b"}
}

func TestPreview_NamesMembersOfOneCluster(t *testing.T) {
	account := func(ids ...string) *linkv1.Account { return &linkv1.Account{Cluster: ids} }
	for name, c := range map[string]struct {
		first, second *linkv1.Account
		want          string
	}{
		"same UID":         {account("ca:1", "uid:a"), account("ca:2", "uid:a"), "are the same cluster"},
		"same CA and UID":  {account("ca:1", "uid:a"), account("ca:1", "uid:a"), "are the same cluster"},
		"only the same CA": {account("ca:1", "uid:a"), account("ca:1", "uid:b"), ""},
		"one lacks a UID":  {account("ca:1", "ca:2", "uid:a"), account("ca:1", "ca:2"), "may be the same cluster"},
		"unknown clusters": {account(), account(), ""},
		"disjoint namespaces": {&linkv1.Account{Cluster: []string{"uid:a"}, Namespaces: []string{"a"}},
			&linkv1.Account{Cluster: []string{"uid:a"}, Namespaces: []string{"b"}}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			w := newFixture(2)
			c.first.Name = "shop-00"
			c.second.Name = "shop-01"
			w.accounts[0].Declaration = c.first
			w.accounts[1].Declaration = c.second

			preview, err := w.groups().Directory.Preview(allVisible, &w.specs[0])
			must.NoError(t, err)
			got := strings.Join(preview.GetWarnings(), "\n")
			expectText(t, got, c.want)
			if c.want != "" && (len(preview.GetWarnings()) != 1 || !strings.Contains(got, "shop-00, shop-01")) {
				t.Errorf("got %q, want one warning that names both accounts", got)
			}
		})
	}
}

func TestPreflight_RejectsChangeThatMembersOfOneClusterCannotRepeat(t *testing.T) {
	job := strings.Replace(workload("Job", "migrate-", "1"), `"name"`, `"generateName"`, 1)
	patch := inNamespace(`patch deployment web --type merge --patch {"spec":{"template":{"image":"2"}}}`)
	for name, c := range map[string]struct {
		stage      *stage
		isRejected bool
	}{
		"generated Job":    {newStage("RunJob", command{"create -o json -f -", job}), true},
		"named Job":        {newStage("RunJob", recreate("Job", "migrate", "1")...), true},
		"patch":            {newStage("Patch", patch), true},
		"different values": {deployStage(applyWeb("((fairlead.account))")), true},
		"apply":            {deployStage(applyWeb("2")), false},
		"scale":            {newStage("Scale", inNamespace("scale deployment/web --replicas=3")), false},
		"restart":          {newStage("RollingRestart", inNamespace("rollout restart deployment/web")), false},
		"delete":           {newStage("Delete", inNamespace("delete deployment/web --ignore-not-found=true")), false},
	} {
		runWithFixture(t, name, func(t *testing.T, w *fixture) {
			w.specs[0].Substitute = name == "different values"
			w.shareCluster()
			w.kubectl("*", applyWeb("1"))

			problem := w.rollOut(t, c.stage)
			if !c.isRejected {
				expectText(t, problem, "")
				return
			}
			expectText(t, problem, "shop-01 and shop-02 are the same cluster", "nothing was changed")
			if len(w.changed) > 0 {
				t.Errorf("the stage changed %v", w.changed)
			}
		})
	}
}

func TestPreflight_AcceptsJobIfMembersOfOneClusterDoNotMeet(t *testing.T) {
	runWithFixture(t, "one is skipped", func(t *testing.T, w *fixture) {
		w.specs[0].SkipDisconnected = true
		w.shareCluster()
		w.clusters["shop-02"] = newFakeCluster()
		w.setConnected("shop-02", false)
		w.mustRollOut(t, newStage("RunJob", recreate("Job", "migrate", "1")...))
	})
	runWithFixture(t, "different default namespaces", func(t *testing.T, w *fixture) {
		w.shareCluster()
		w.clusters["shop-02"] = newFakeCluster() // A fake cluster has only one default namespace.
		w.accounts[1].Declaration.DefaultNamespace = "a"
		w.accounts[2].Declaration.DefaultNamespace = "b"
		job := strings.Replace(workload("Job", "migrate", "1"), `,"namespace":"n"`, "", 1)
		w.mustRollOut(t, newStage("RunJob", command{"create -o json -f -", job}))
	})
}
