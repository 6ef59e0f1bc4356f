package cli

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
)

func TestGroupSet_StoresTheFlags(t *testing.T) {
	t.Parallel()
	f := newGroupFixture(t)
	f.connect("shop-1")
	const flags = "--readiness-timeout 1d --max-failures 2 --skip-disconnected --wait-for-disconnected 5m"
	expectOutput(t, "group set extra --accounts shop-* "+flags, 0, "Saved group extra")
	f.await("group list -o name", "extra\n")
	expectOutput(t, "group show extra -o json", 0,
		`settle\":\"24h`, `maximumFailures\":2`, `skipAbsent\":true`, `awaitAbsent\":\"5m`)
	expectOutput(t, "group delete extra", 0, "Deleted group extra")

	expectOutput(t, "group set g --accounts a --readiness-timeout 1day", cmdutil.ExitUsage, `invalid duration "1day"`)
	expectOutput(t, "group reset", 0, "Reset the circuit breaker")
}

func TestGroupName_IsRecognizedWhereAnAccountIsExpected(t *testing.T) {
	t.Parallel()
	newGroupFixture(t).connect("shop-1")
	expectOutput(t, "account show shops", cmdutil.ExitNotFound, `"shops" is a group, not an account`)
	expectOutput(t, "account resync shops", cmdutil.ExitNotFound, `"shops" is a group, not an account`)
	expectOutput(t, "kubectl empty -- get pods", cmdutil.ExitFailed, `group "empty" is unavailable`)
	if out := expectOutput(t, "freeze shops --for 1h --reason test", 0); strings.Contains(out, "warning") {
		t.Error("freezing a group prints a warning")
	}
}

func TestGroupSet_ErrorsUseTheTermsOfTheCommand(t *testing.T) {
	t.Parallel()
	useBridge(t, "test")
	const set = "group set g --accounts a "
	expectOutput(t, set+"--readiness-timeout foo", cmdutil.ExitUsage, `--readiness-timeout: invalid duration "foo"`)
	expectOutput(t, set+"--wait-for-disconnected=-5m", cmdutil.ExitUsage, "--wait-for-disconnected must not be negative")
	expectOutput(t, set+"--max-failures=-1", cmdutil.ExitUsage, `"--max-failures" flag: must be a non-negative integer`)
	expectOutput(t, set+"--dry-run=no", cmdutil.ExitUsage, `"--dry-run" flag: must be true or false`)
	expectOutput(t, set+"--waves many", cmdutil.ExitUsage, `nothing was changed: waves: invalid value "many"`)
}

func TestGroupSet_ShowsTheMembersThatLeave(t *testing.T) {
	t.Parallel()
	newGroupFixture(t).connect("shop-1", "shop-2")
	expectOutput(t, "group set g --accounts shop-*", 0, "Saved group g.", "shop-2")
	expectOutput(t, "group set g --accounts typo-*", 0, "Removed (2): shop-1, shop-2")
}

func hasWarning(output string) bool { return strings.Contains(output, "warning: ") }
