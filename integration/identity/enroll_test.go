package identity

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

func TestIdentity_EndToEnd(t *testing.T) {
	p := newFixture(t)
	for _, test := range []struct {
		name string
		run  func(p *fixture)
	}{
		{"an agent exchanges its token for a certificate, and revocation at another bridge ends its session",
			testRevokeOnAnotherBridge},
		{"only the unauthorized account is rejected, until a new token allows it", testPartialAuthorization},
		{"an expired token is reported", testExpiredToken},
		{"a single-use token works for one agent that persists its certificate",
			testSingleUseToken},
		{"an agent comes back when its token was revoked and replaced", testReplacedToken},
		{"rules map external certificates to accounts", testExternalClientCertificates},
		{"a bridge reloads its external certificate when the files change", testExternalServerCertificate},
		{"rules map service account tokens to accounts", testServiceAccountTokens},
		{"both sides authenticate in the stream behind a TLS-terminating proxy", testTLSTerminatingProxy},
		{"no operation fails when a proxy closes idle and old streams", testProxyClosesStreams},
		{"an hour of clock skew is tolerated, and excessive skew is reported", testClockSkew},
		{"the output of join connects an agent", testJoin},
		{"key rotation re-encrypts everything", testKeyRotation},
	} {
		t.Run(test.name, func(t *testing.T) { test.run(p.withT(t)) })
	}
	t.Run("names, labels, errors and manifests stay text", func(t *testing.T) { testOutputEscaping(p.withT(t)) })
	t.Run("no secret shows anywhere", func(t *testing.T) { testNoSecretLeaks(p.withT(t)) })
}

func testRevokeOnAnotherBridge(p *fixture) {
	second := p.startBridge(nil)
	id, token := p.createToken(0, "revoked-*")
	a := p.startAgent(second.address, withToken(p.t, token), "revoked-a")
	a.awaitOutput("enrolled", connectedMessage, "account=revoked-a")
	second.awaitOutput("agent enrolled", "certificate of token "+id)
	offset := len(a.String())
	_, err := p.admin.RevokeToken(p.t.Context(), connect.NewRequest(&adminv1.RevokeTokenRequest{Id: id}))
	must.NoError(p.t, err)
	a.awaitOutputAfter(offset, "the enrollment token "+id+" was revoked", "fairlead token create")
	second.awaitOutput("closing session because the agent's identity is no longer valid",
		"the enrollment token "+id+" was revoked", "fairlead token create --accounts PATTERN")
}

func testPartialAuthorization(p *fixture) {
	id, token := p.createToken(0, "mine-*")
	configure := withToken(p.t, token)
	a := p.startAgent(p.env.Bridges[0].Agents, configure, "mine-a", "theirs")
	const rejection = `is not authorized for account \"theirs\" (it allows mine-*); correct the account's name in the agent configuration, or create a new token with \"fairlead token create --accounts 'mine-*,theirs'\" and save it in the agent's clouddriver.auth.tokenFile`
	a.awaitOutput("bridge rejected the account", "the enrollment token "+id+" "+rejection,
		"msg=attached account=mine-a")
	p.awaitBridgeLog("agent rejected", "what=account", "the enrollment token "+id+" "+rejection)
	// Follow that advice, without restarting anything.
	_, next := p.createToken(0, "mine-*", "theirs")
	p.replaceToken(configure, next)
	a.awaitOutput("the enrollment token has changed", "msg=attached account=theirs")
}

func testExpiredToken(p *fixture) {
	created, err := p.admin.CreateToken(p.t.Context(),
		connect.NewRequest(&adminv1.CreateTokenRequest{Accounts: []string{"expired-*"}, TtlSeconds: 1}))
	must.NoError(p.t, err)
	must.Eventually(p.t, waitTimeout, "the token has expired", func() bool {
		list, err := p.admin.ListTokens(p.t.Context(), connect.NewRequest(&adminv1.ListTokensRequest{}))
		must.NoError(p.t, err)
		return slices.ContainsFunc(list.Msg.GetTokens(), func(token *adminv1.Token) bool {
			return token.GetId() == created.Msg.GetId() && token.GetExpires().AsTime().Before(time.Now())
		})
	})
	a := p.startAgent(p.env.Bridges[0].Agents, withToken(p.t, created.Msg.GetToken()), "expired-a")
	const message = ` has expired; create a new token with \"fairlead token create --accounts PATTERN\" and save it in the agent's clouddriver.auth.tokenFile`
	a.awaitOutput("the enrollment token " + created.Msg.GetId() + message)
	p.awaitBridgeLog("agent rejected", "what=enrolment", created.Msg.GetId()+message)
}

func testSingleUseToken(p *fixture) {
	id, token := p.createToken(1, "single-*")
	certFile := filepath.Join(p.t.TempDir(), "certificate.pem")
	withCertificateFile := func(file string) func(map[string]any) {
		return func(config map[string]any) { section(config, "clouddriver", "auth")["certificateFile"] = file }
	}
	stateless := p.startAgent(p.env.Bridges[0].Agents, withToken(p.t, token), "single-a")
	stateless.awaitOutput("does not persist its certificate", "certificateFile")
	stateless.stop()
	for range 2 {
		a := p.startAgent(p.env.Bridges[0].Agents, combine(withToken(p.t, token), withCertificateFile(certFile)),
			"single-a")
		a.awaitOutput(connectedMessage)
		a.stop()
	}
	// Only the key remains, as after an outage that outlasts the certificate.
	a := p.startAgent(p.env.Bridges[0].Agents, combine(withToken(p.t, token),
		withCertificateFile(copyKeyOnly(p.t, certFile))), "single-a")
	a.awaitOutput("enrolled", connectedMessage)
	a.stop()
	other := p.startAgent(p.env.Bridges[0].Agents,
		combine(withToken(p.t, token), withCertificateFile(filepath.Join(p.t.TempDir(), "other.pem"))), "single-a")
	message := "the enrollment token " + id + " has reached its use limit of 1: another agent has already used it"
	other.awaitOutput(message, "fairlead token create --accounts PATTERN", "clouddriver.auth.tokenFile")
	p.awaitBridgeLog(message)
}

func testReplacedToken(p *fixture) {
	id, token := p.createToken(0, "again-*")
	configure := withToken(p.t, token)
	a := p.startAgent(p.env.Bridges[0].Agents, configure, "again-a")
	a.awaitOutput(connectedMessage)
	offset := len(a.String())
	_, err := p.admin.RevokeToken(p.t.Context(), connect.NewRequest(&adminv1.RevokeTokenRequest{Id: id}))
	must.NoError(p.t, err)
	a.awaitOutputAfter(offset, "was revoked")
	_, next := p.createToken(0, "again-*")
	offset = len(a.String()) // before the agent can read the new token
	p.replaceToken(configure, next)
	a.awaitOutputAfter(offset, "enrolled", connectedMessage)
}

// replaceToken overwrites the token file that configure sets in an agent's configuration.
func (p *fixture) replaceToken(configure func(config map[string]any), token string) {
	p.t.Helper()
	config := map[string]any{}
	configure(config)
	file, _ := section(config, "clouddriver", "auth")["tokenFile"].(string)
	writeFile(p.t, filepath.Dir(file), filepath.Base(file), []byte(token))
}

func testKeyRotation(p *fixture) {
	status, err := p.admin.GetStatus(p.t.Context(), connect.NewRequest(&adminv1.GetStatusRequest{}))
	must.NoError(p.t, err)
	before := status.Msg.GetSealingKey()
	key := filepath.Join(filepath.Dir(p.env.Bridges[0].AdminTokenFile), "key")
	out, err := p.run(p.bridge, "key", "add", key)
	must.NoError(p.t, err)
	if !strings.Contains(out, "fairlead key rotate") {
		p.t.Errorf("it said %s", out)
	}
	p.eventually(func() error {
		_, err := p.admin.RotateKey(p.t.Context(), connect.NewRequest(&adminv1.RotateKeyRequest{}))
		return err // retry until every bridge has read the file
	})
	if _, err := p.run(p.bridge, "key", "drop", key); err == nil {
		p.t.Error("former keys were dropped without a word")
	}
	out, err = p.run(p.bridge, "key", "drop", "--yes", key)
	must.NoError(p.t, err)
	if !strings.Contains(out, before) {
		p.t.Errorf("dropped %s, want %s", out, before)
	}
	// A bridge that starts at this point has only the new key.
	p.startBridge(nil).awaitOutput("bridge is ready")
}
