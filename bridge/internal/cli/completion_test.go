package cli

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// completions returns the candidates for the last word of a command line, without their descriptions.
func completions(t *testing.T, line string) (names []string) {
	t.Helper()
	out, _, err := executeCLI(t, append([]string{cobra.ShellCompRequestCmd}, strings.Split(line, " ")...)...)
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(out) {
		if name, _, _ := strings.Cut(strings.TrimSpace(line), "\t"); !strings.HasPrefix(name, ":") {
			names = append(names, name)
		}
	}
	return names
}

func TestCompletion_CompletesArgumentsAndFlags(t *testing.T) {
	t.Parallel()
	f := newGroupFixture(t)
	f.connect("shop-1", "shop-2")
	addInactiveAccount(t, "spare")
	expectOutput(t, "freeze sp* --for 1d --reason test", 0)
	token := regexp.MustCompile(`tokenId: "?(\w+)`).FindStringSubmatch(
		expectOutput(t, "agent join --account new --agent-address bridge.invalid:9091 -o yaml", 0))[1]
	for line, want := range map[string]string{
		"account show ": "shop-1", "account remove shop-1 ": "shop-2", "account activate ": "spare",
		"uninstall --check ": "shop-1", "operations --account ": "shop-2", "group sync shops --account ": "shop-1",
		"token create --accounts shop-1,": "shop-1,shop-2", "group set g --except ": "shop-1",
		"adopt --accounts ": "shop-1", "group delete ": "empty", "token revoke ": token, "unfreeze ": "sp*",
		"account add a --zone ": "eu", "group set g --zones ": "eu", "token create --role ": "account-manager",
		"agent join --rbac ": "view", "operations list --outcome ": "failed", "operations --verb ": "rollout undo",
		"account list --state ": "degraded", "account dynamic --state ": "FAILED", "account list -o ": "name",
		"operations mode shop-1 ": "distributed",
	} {
		if got := completions(t, line); !slices.Contains(got, want) {
			t.Errorf("%q: got %q, want %q among them", line, got, want)
		}
	}
	for line, unwanted := range map[string]string{
		"account remove shop-1 ": "shop-1", "account show shop-1 ": "shop-2", "account activate ": "shop-1",
		"status -o ": "name", "token create --accounts shop-1,": "shop-1,shop-1",
	} {
		if got := completions(t, line); slices.Contains(got, unwanted) {
			t.Errorf("%q: got %q, want no %q", line, got, unwanted)
		}
	}
}

func TestCompletion_CompletesOperationIDs(t *testing.T) {
	t.Parallel()
	(&fakeBridge{operations: []*adminv1.Operation{{Id: "abc1", Target: maliciousText}}}).start(t)
	if got := completions(t, "operations show "); !slices.Equal(got, []string{"abc1"}) {
		t.Errorf("got %q, want abc1", got)
	}
}
