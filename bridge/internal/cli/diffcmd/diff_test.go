package diffcmd

import (
	"context"
	"errors"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

func TestExitError_UsesOneOnlyForDifferences(t *testing.T) {
	o := &cmdutil.Options{ArgsValidated: true}
	for name, c := range map[string]struct {
		diff *adminv1.Diff
		err  error
		want int
	}{
		"equal":                    {&adminv1.Diff{}, nil, 0},
		"different":                {&adminv1.Diff{HasChanges: true}, nil, 1},
		"different and incomplete": {&adminv1.Diff{HasChanges: true, Incomplete: true}, nil, cmdutil.ExitCheckFailed},
		"empty response":           {nil, nil, cmdutil.ExitCheckFailed},
		"ordinary error":           {&adminv1.Diff{}, errors.New("broken pipe"), cmdutil.ExitCheckFailed},
		"denied":                   {nil, cmdutil.NewError(cmdutil.ExitDenied, "denied"), cmdutil.ExitDenied},
		"interrupted":              {nil, context.Canceled, cmdutil.ExitInterrupted},
	} {
		if got := o.ExitCode(ExitError(o, c.diff, c.err)); got != c.want {
			t.Errorf("%s: got exit code %d, want %d", name, got, c.want)
		}
	}
}
