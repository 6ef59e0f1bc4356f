package identityapi

import (
	"context"
	"encoding/base64"
	"os"
	"path/filepath"
	"testing"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/identity/trust"
	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// fakeSecrets is an empty store that keeps nothing.
type fakeSecrets struct{}

func (fakeSecrets) EncryptedSecret(context.Context, string) ([]byte, bool, error) {
	return nil, false, nil
}

func (fakeSecrets) GetOrCreateSecret(_ context.Context, _ string, ciphertext []byte) ([]byte, error) {
	return ciphertext, nil
}

// fakeTrust has one agent without the next pin, which disconnects when a step runs.
type fakeTrust struct {
	TrustManager

	authority *identity.Authority
	rotated   bool
}

func (f *fakeTrust) RotateAuthority(_ context.Context, step identity.RotationStep,
	_ trust.Overrides) (*identity.Authority, error) {
	f.rotated = f.rotated || step != ""
	return f.authority, nil
}

func (f *fakeTrust) Clients(context.Context, *identity.Authority, identity.RotationStep) ([]trust.Client, error) {
	if f.rotated {
		return []trust.Client{{Name: "agent eu", State: trust.Unverified}}, nil
	}
	return []trust.Client{{Name: "agent eu", State: trust.NotReady}}, nil
}

func TestReplaceAuthority_ReturnsClientsBeforeAForcedStep(t *testing.T) {
	keyFile := filepath.Join(t.TempDir(), "key")
	must.NoError(t, os.WriteFile(keyFile, []byte(base64.StdEncoding.EncodeToString(
		[]byte("a test key of exactly 32 bytes.."))), 0o600))
	key, err := identity.ReadKeyring(keyFile)
	must.NoError(t, err)
	authority, err := identity.LoadOrCreateAuthority(t.Context(), fakeSecrets{}, key)
	must.NoError(t, err)
	fake := &fakeTrust{authority: authority}
	response, err := (&IdentitiesHandler{Trust: fake}).ReplaceAuthority(t.Context(),
		connect.NewRequest(&adminv1.ReplaceAuthorityRequest{Step: "replace", Force: true}))
	must.NoError(t, err)
	if clients := response.Msg.GetProgress().GetClients(); !fake.rotated || len(clients) != 1 ||
		clients[0].GetState() != adminv1.RotationProgress_STATE_NOT_READY {
		t.Errorf("got %v, want the agent that was not ready", response.Msg)
	}
}
