package scenario

import (
	"context"
	"fmt"

	"connectrpc.com/connect"

	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
)

// AwaitFinding waits until the first bridge's doctor reports a check at the given level, and returns the text.
func AwaitFinding(ctx context.Context, env *testenv.Env, check, level string) (text string, err error) {
	admin, err := env.Bridges[0].AdminClient()
	if err != nil {
		return "", err
	}
	err = testenv.Wait(ctx, func(ctx context.Context) error {
		response, err := admin.Diagnose(ctx, connect.NewRequest(&adminv1.DiagnoseRequest{}))
		if err != nil {
			return err
		}
		var found []*adminv1.Finding
		for _, finding := range response.Msg.GetFindings() {
			if finding.GetCheck() != check {
				continue
			}
			if found = append(found, finding); finding.GetLevel() == level {
				text = finding.GetText()
				return nil
			}
		}
		return fmt.Errorf("the check %s reports %v, want the level %q", check, found, level)
	})
	return text, err
}
