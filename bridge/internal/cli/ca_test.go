package cli

import (
	"context"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/cli/cacmd"
	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1/adminv1connect"
)

// stepEchoBridge returns the requested rotation step as the CA pin.
type stepEchoBridge struct {
	adminv1connect.UnimplementedAdminServiceHandler
	// progress is nil for an older bridge.
	progress *adminv1.RotationProgress
}

func (b stepEchoBridge) ReplaceAuthority(
	_ context.Context, r *connect.Request[adminv1.ReplaceAuthorityRequest],
) (*connect.Response[adminv1.ReplaceAuthorityResponse], error) {
	return connect.NewResponse(&adminv1.ReplaceAuthorityResponse{
		Pin: "step=" + r.Msg.GetStep() + ";", Progress: b.progress,
	}), nil
}

func TestCA_RunsTheStepOfEachCommand(t *testing.T) {
	t.Parallel()
	_, handler := adminv1connect.NewAdminServiceHandler(stepEchoBridge{progress: &adminv1.RotationProgress{}})
	server := httptest.NewServer(handler)
	defer server.Close()
	flags := " --bridge " + server.URL + " --token-file " + writeTempFile(t, "token", "fla_x")
	for name, step := range map[string]string{
		"show": "", "generate": "prepare", "activate": "replace", "retire": "finish", "rollback": "rollback",
	} {
		if out, code := runCLI(t, "ca "+name+flags); code != 0 || !strings.Contains(out, "step="+step+";") {
			t.Errorf("fairlead ca %s: exit code %d, want step %q in\n%s", name, code, step, out)
		}
	}
}

func TestCA_HelpOmitsReleasedNames(t *testing.T) {
	t.Parallel()
	var listed []string
	for _, c := range cacmd.NewCommand(&cmdutil.Options{}).Commands() {
		if c.IsAvailableCommand() {
			listed = append(listed, c.Name())
		}
	}
	slices.Sort(listed)
	if want := []string{"activate", "generate", "retire", "rollback", "show"}; !slices.Equal(listed, want) {
		t.Errorf("help lists %v, want %v", listed, want)
	}
}

func TestCA_ForceListsTheClientsThatItLocksOut(t *testing.T) {
	t.Parallel()
	_, handler := adminv1connect.NewAdminServiceHandler(stepEchoBridge{progress: &adminv1.RotationProgress{
		Clients: []*adminv1.RotationProgress_Client{
			{Name: "agent eu", Accounts: []string{"prod-eu"}, State: adminv1.RotationProgress_STATE_NOT_READY,
				Reason: "does not have the pin"},
			{Name: "agent us", State: adminv1.RotationProgress_STATE_READY},
		}}})
	server := httptest.NewServer(handler)
	defer server.Close()
	flags := " --force --bridge " + server.URL + " --token-file " + writeTempFile(t, "token", "fla_x")
	for _, name := range []string{"activate", "rollback", "retire"} {
		out := expectOutput(t, "ca "+name+flags, 0, "locked out", "agent eu prod-eu not ready does not have the pin")
		if strings.Contains(out, "agent us") {
			t.Errorf("fairlead ca %s lists a client that is ready:\n%s", name, out)
		}
	}
}
