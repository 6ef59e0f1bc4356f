package cli

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestKubectl_ShowsWavesAndClustersOnlyInATerminal(t *testing.T) {
	newGroupFixture(t).connect("shop-1", "shop-2")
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
		{"get service web", true, `lack the resource:\s+shop-2\n`},
		{"apply -f " + file, true, `(?s)Started rollout \w+ of group quick\n.*wave 1 of 2: 1 of 1 cluster done\n` +
			`.*wave 2 of 2: 1 of 1 cluster done\nservice/web applied\n$`},
		{"get service web", true, `CLUSTER +NAME +AGE\nshop-1 +web .*\nshop-2 +web `},
		{"apply -f " + file, false, `(?s)^\{.*\}\s*$`},
		{"get service web", false, `(?s)^\{.*\}\s*$`},
	} {
		var out strings.Builder
		c := newRootCommand(&cmdutil.Options{ProgressDelay: time.Hour,
			IsTerminal: func(any) bool { return test.isTerminal }})
		c.SetOut(&out)
		c.SetErr(&out)
		c.SetArgs(strings.Fields("kubectl quick -- -n shop " + test.line))
		err := c.ExecuteContext(t.Context())
		if err != nil || !regexp.MustCompile(test.want).MatchString(out.String()) {
			t.Errorf("%s: got %q, %v; want %s", test.line, &out, err, test.want)
		}
	}
}
