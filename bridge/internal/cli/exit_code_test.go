package cli

import (
	"context"
	"errors"
	"testing"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/cli/uninstallcmd"
)

// Scripts compare the numbers, so this test does not use the constants as its expectation.
func TestExitCode_HasTheDocumentedValues(t *testing.T) {
	t.Parallel()
	failure := errors.New("it failed")
	for name, test := range map[string]struct {
		err  error
		want int
	}{
		"success":                 {nil, 0},
		"failure":                 {failure, 1},
		"interrupted":             {context.Canceled, 130},
		"kubectl's code":          {cmdutil.SilentExitError(17), 17},
		"unreachable bridge":      {connect.NewError(connect.CodeUnavailable, failure), 3},
		"unauthenticated":         {connect.NewError(connect.CodeUnauthenticated, failure), 4},
		"permission denied":       {connect.NewError(connect.CodePermissionDenied, failure), 4},
		"not found":               {connect.NewError(connect.CodeNotFound, failure), 5},
		"invalid argument":        {connect.NewError(connect.CodeInvalidArgument, failure), 2},
		"failed check":            {&cmdutil.ExitError{Code: cmdutil.ExitCheckFailed}, 6},
		"data after an uninstall": {uninstallcmd.ExitDataRemains, 2},
	} {
		o := &cmdutil.Options{ArgsValidated: true}
		if got := o.ExitCode(o.ExplainError(test.err)); got != test.want {
			t.Errorf("%s: got %d, want %d", name, got, test.want)
		}
	}
	if got := (&cmdutil.Options{}).ExitCode(errors.New("unknown flag")); got != 2 {
		t.Errorf("an unknown flag: got %d, want 2", got)
	}
}
