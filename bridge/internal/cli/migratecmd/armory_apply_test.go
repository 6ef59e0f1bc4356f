package migratecmd

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/internal/reasoncode"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

func TestPrintApplyResults_ReportsDeniedAccounts(t *testing.T) {
	var out strings.Builder
	o := cmdutil.NewOptions()
	o.ArgsValidated = true
	c := &cobra.Command{}
	c.SetOut(&out)
	applied := &adminv1.ApplyMigrationResponse{Wave: 1, Results: []*adminv1.MigrationResult{
		{Account: "prod", Reason: "denied", ReasonCode: string(reasoncode.PermissionDenied)}}}

	err := printApplyResults(o, c, applied, &adminv1.Wave{Wave: 1}, nil)
	if o.ExitCode(err) != cmdutil.ExitDenied || !strings.Contains(err.Error(), "an operator's token") {
		t.Errorf("got exit code %d and %v, want a denial with advice", o.ExitCode(err), err)
	}
	if strings.Contains(out.String(), "To roll back") {
		t.Errorf("the command offers to roll back an empty wave:\n%s", &out)
	}
}
