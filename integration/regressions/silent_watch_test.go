package regressions

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

// After a restore, a watch resumes from a resource version of the lost history, and misses changes without an error.
// See https://github.com/kubernetes/kubernetes/issues/107457. One account reaches the restored cluster while its
// resource version is lower than before, and the other account only after it has become higher.
func TestWatchCheck_FollowsEtcdRestore(t *testing.T) {
	original := testenv.Kube(t)
	before := createMemberNamespace(t, original, "restored")
	lower, higher := startMemberGateway(t, original), startMemberGateway(t, original)
	restored := original.RestoreCopy(t)
	env := startWatchCheckEnv(t, 1, 2, lower.account(t, "lower", before.name), higher.account(t, "higher", before.name))
	after := openMemberNamespace(t, restored, before.name)
	advance := func(n memberNamespace, revision int) (reached int) {
		for i := 0; reached < revision; i++ {
			var err error
			reached, err = strconv.Atoi(n.apply("counter", fmt.Sprint("v", i)))
			must.NoError(t, err)
		}
		n.remove("counter")
		return reached
	}
	lostRevision := advance(before, advance(after, 1)+200)
	before.remove("old")
	before.apply("web", "v2")
	before.apply("later", "v1")
	for _, account := range []string{"lower", "higher"} {
		awaitServiceVersions(t, env, account, map[string]string{"web": "v2", "later": "v1"})
	}

	after.apply("after", "v1")
	want := map[string]string{"web": "v1", "old": "v1", "after": "v1"}
	lower.forwardTo(t, restored)
	awaitServiceVersions(t, env, "lower", want)
	requireAgentLog(t, env, "lower", "the cluster's resource version went back")

	advance(after, lostRevision+200)
	higher.forwardTo(t, restored)
	awaitServiceVersions(t, env, "higher", want)
	requireAgentLog(t, env, "higher", "watch missed changes")
}

func TestWatchCheck_RepairsEventsThatProxyDrops(t *testing.T) {
	n := createMemberNamespace(t, testenv.Kube(t), "dropped-events")
	gateway := startMemberGateway(t, testenv.Kube(t))
	env := startWatchCheckEnv(t, 1, 2, gateway.account(t, "member", n.name))
	awaitServiceVersions(t, env, "member", map[string]string{"web": "v1", "old": "v1"})
	gateway.dropsEvents.Store(true)
	n.remove("old")
	n.apply("web", "v2")
	n.apply("later", "v1")
	awaitServiceVersions(t, env, "member", map[string]string{"web": "v2", "later": "v1"})
	requireAgentLog(t, env, "member", "watch missed changes")
}

// The watch checks are off, so only the resync can repair the cache. The agent is connected to the first bridge.
func TestResync_ListsFromAPIServer(t *testing.T) {
	n := createMemberNamespace(t, testenv.Kube(t), "resync")
	gateway := startMemberGateway(t, testenv.Kube(t))
	env := startWatchCheckEnv(t, 2, 0, gateway.account(t, "member", n.name))
	cli := testenv.Program(t, testenv.CLIProgram)
	awaitServiceVersions(t, env, "member", map[string]string{"web": "v1", "old": "v1"})
	gateway.dropsEvents.Store(true)
	n.remove("old")
	var want map[string]string
	for i, bridge := range env.Bridges {
		awaitConnectedAccount(t, bridge, "member")
		want = map[string]string{"web": fmt.Sprint("v", i+2)}
		n.apply("web", want["web"])
		code, output := runResync(t, cli, bridge, "member")
		if code != 0 || !strings.Contains(output, "service - repaired") ||
			!strings.Contains(output, "deployment - in sync") || strings.Contains(output, "Warning") {
			t.Errorf("bridge %d: exit code %d: %s", i, code, output)
		}
		requireServiceVersions(t, env, "member", want)
	}

	gateway.failsLists.Store(true)
	code, output := runResync(t, cli, env.Bridges[1], "member")
	if code != 1 || !strings.Contains(output, "service - not listed") ||
		strings.Contains(output, "service - in sync") || !strings.Contains(output, "deployment - in sync") {
		t.Errorf("with a failing list: exit code %d: %s", code, output)
	}
	requireServiceVersions(t, env, "member", want)
}
