package bridge_test

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/proto/certfile"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	agentv1 "github.com/fairlead/fairlead/proto/gen/fairlead/agent/v1"
	"github.com/fairlead/fairlead/testenv"
)

// These files of a recorded install hold a token with one use, and the key and certificate of the agent that used it.
const boundTokenFile, agentIdentityFile = "bound-token", "agent-identity.pem"

// recordBoundToken lets an agent binary enroll with a token that has one use. It saves the token and the agent's file.
func recordBoundToken(t *testing.T, b *bridgetest.Bridge, agentProgram, folder string) {
	var token adminv1.CreateTokenResponse
	callAdmin(t, b, "CreateToken", `{"accounts":["bound"],"uses":1,"ttlSeconds":3600}`, &token)
	var bridgeStatus adminv1.GetStatusResponse
	callAdmin(t, b, "GetStatus", "{}", &bridgeStatus)
	cluster := httptest.NewServer(http.NotFoundHandler()) // Enrollment needs no working cluster.
	defer cluster.Close()
	dir := t.TempDir()
	writeFile(t, filepath.Join(dir, "token"), token.GetToken())
	writeFile(t, filepath.Join(dir, "kubeconfig"), fmt.Sprintf(`{apiVersion: v1, kind: Config, current-context: c,
 clusters: [{name: c, cluster: {server: %q}}], contexts: [{name: c, context: {cluster: c}}]}`, cluster.URL))
	writeFile(t, filepath.Join(dir, "agent.yml"), fmt.Sprintf(`{server: {host: 127.0.0.1, port: %d},
 clouddriver: {grpc: %q, tls: {pin: %q}, auth: {tokenFile: %[4]s/token, certificateFile: %[4]s/identity}},
 kubernetes: {accounts: [{name: bound, kubeconfigFile: %[4]s/kubeconfig}]}}`,
		testenv.FreePort(t), b.Config.Agents.Address, bridgeStatus.GetCaPin(), dir))

	ctx, stop := context.WithCancel(t.Context())
	agent := exec.CommandContext(ctx, agentProgram, "--config", filepath.Join(dir, "agent.yml"))
	agent.Stderr = t.Output()
	must.NoError(t, agent.Start())
	defer func() { stop(); _ = agent.Wait() }()
	b.WaitFor("the agent has connected", func() bool {
		return strings.Contains(callAdmin(t, b, "ListAccounts", "{}", &adminv1.ListAccountsResponse{}), `"bound"`)
	})
	identity, err := os.ReadFile(filepath.Join(dir, "identity"))
	must.NoError(t, err)
	writeFile(t, filepath.Join(folder, agentIdentityFile), string(identity))
	writeFile(t, filepath.Join(folder, boundTokenFile), token.GetToken())
}

// verifyBoundToken checks that the recorded token works only with the key of the agent that enrolled, and that this
// agent can renew its certificate.
func verifyBoundToken(t *testing.T, b *bridgetest.Bridge, install string) {
	token, err := os.ReadFile(filepath.Join(install, boundTokenFile))
	must.NoError(t, err)
	identity, err := os.ReadFile(filepath.Join(install, agentIdentityFile))
	must.NoError(t, err)
	ownKey, err := certfile.ParseKey(identity, nil)
	must.NoError(t, err)
	certificate, err := certfile.Parse(identity, identity, nil)
	must.NoError(t, err)
	otherKey, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must.NoError(t, err)

	conn, err := grpc.NewClient(b.Config.Agents.Address,
		grpc.WithTransportCredentials(credentials.NewTLS(&tls.Config{InsecureSkipVerify: true})))
	must.NoError(t, err)
	defer func() { _ = conn.Close() }()
	enroll := func(ctx context.Context, key crypto.Signer, certificate []byte) error {
		csr, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{}, key)
		must.NoError(t, err)
		_, err = agentv1.NewAgentServiceClient(conn).Enrol(ctx,
			&agentv1.EnrolRequest{Csr: csr, Certificate: certificate, Kept: true, Agent: "agent-bound"})
		return err
	}
	withToken := metadata.AppendToOutgoingContext(t.Context(), "fairlead-token", string(token))
	if err := enroll(withToken, otherKey, nil); status.Code(err) != codes.Unauthenticated {
		t.Errorf("enroll another key with the bound token: got %v, want Unauthenticated", err)
	}
	if err := enroll(withToken, ownKey, nil); err != nil {
		t.Errorf("enroll the bound key with its token: %v", err)
	}
	if err := enroll(t.Context(), ownKey, certificate.Certificate[0]); err != nil {
		t.Errorf("renew the recorded certificate: %v", err)
	}
}
