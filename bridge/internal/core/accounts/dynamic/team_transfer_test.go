package dynamic

import (
	"errors"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestTransferToTeam_RequiresOwnCredentialsAndVerifiedRevision(t *testing.T) {
	s := newTestService(t, storetest.Migrated(t))
	add := func(name, kubeconfig string) uint64 {
		row, err := s.Add(t.Context(), ChangeRequest{Source: "armory"},
			Definition{Name: name, AgentConfigJSON: "{}", Kubeconfig: []byte(kubeconfig)}, false)
		must.NoError(t, err)
		return row.Revision
	}

	// No agent receives these accounts, so nothing contacts their servers.
	cloudIdentity := strings.NewReplacer("10.0.0.1:6443", "example.gr7.eu-west-1.eks.amazonaws.com",
		`"token":"s3cret"`, `"exec":{"apiVersion":"client.authentication.k8s.io/v1beta1","command":"aws",`+
			`"args":["--region","eu-west-1","eks","get-token","--cluster-name","prod"]}`).Replace(inlineKubeconfig)
	if err := s.TransferToTeam(t.Context(), "eks", add("eks", cloudIdentity)); !errors.Is(err, ErrDeniedForTeam) {
		t.Errorf("got %v for the agent's cloud identity", err)
	}

	revision := add("own", inlineKubeconfig)
	if s.TransferToTeam(t.Context(), "own", revision-1) == nil {
		t.Error("a later revision was transferred")
	}
	must.NoError(t, s.TransferToTeam(t.Context(), "own", revision))
	if row, _ := s.Get("own"); !isTeamOwned(row) || row.Revision != revision {
		t.Errorf("got %+v, want the same revision as a team's", row)
	}
}
