package cli

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestKubectl_ShowsWavesAndClustersOnlyInATerminal(t *testing.T) {
	t.Parallel()
	f := newGroupFixture(t)
	f.connect("shop-1", "shop-2")
	expectOutput(t, "group set quick --accounts shop-* --waves 1 --readiness-timeout 0s", 0)
	file := filepath.Join(t.TempDir(), "web.yaml")
	must.NoError(t, os.WriteFile(file, []byte("apiVersion: v1\nkind: Service\nmetadata: {name: web}\n"), 0o600))
	expectOutput(t, "kubectl shop-1 -- -n shop apply -f "+file, 0)
	expectOutput(t, "kubectl shop-1 -- apply", cmdutil.ExitFailed, "-f FILE")
	for _, test := range []struct {
		line       string
		isTerminal bool
		want       string
	}{
		{"get service web", true, `lack shop/service web:\s+shop-2\n`},
		{"apply -f " + file, true, `(?s)Started rollout \w+ of group quick\n.*wave 1 of 2: 1 of 1 cluster done\n` +
			`.*wave 2 of 2: 1 of 1 cluster done\nservice/web applied\n$`},
		{"get service web", true, `CLUSTER +NAME +AGE\nshop-1 +web .*\nshop-2 +web `},
		{"apply -f " + file, false, `(?s)^\{.*\}\s*$`},
		{"get service web", false, `(?s)^\{.*\}\s*$`},
	} {
		expectMatch(t, "kubectl quick -- -n shop "+test.line, test.isTerminal, test.want)
	}
	for isTerminal, want := range map[bool]string{
		true: `(?s)Rollout \w+: sync by .*wave 1 of 1: 1 of 1 cluster done\nACCOUNT`, false: `^ACCOUNT`,
	} {
		f.clusters.Edit(func(objects map[string]kube.Object) { delete(objects, "shop-2/web") })
		expectMatch(t, "group sync quick --overwrite", isTerminal, want)
	}
}

// expectMatch runs a command that must succeed, and matches its combined output with a regular expression.
func expectMatch(t *testing.T, line string, isTerminal bool, want string) {
	t.Helper()
	var out strings.Builder
	o := newOptions(t)
	o.IsTerminal = func(any) bool { return isTerminal }
	c := newRootCommand(o)
	c.SetOut(&out)
	c.SetErr(&out)
	c.SetArgs(strings.Fields(line))
	if err := c.ExecuteContext(t.Context()); err != nil || !regexp.MustCompile(want).MatchString(out.String()) {
		t.Errorf("%s: got %q, %v; want %s", line, &out, err, want)
	}
}
