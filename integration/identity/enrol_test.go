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

func TestIdentityOnRealParts(t *testing.T) {
	p := newPlace(t)
	for _, test := range []struct {
		name string
		run  func(p *place)
	}{
		{"an agent exchanges its token for a certificate, and revocation at another bridge ends its session",
			revokedElsewhere},
		{"only the unauthorized account is rejected, until a new token allows it", oneOfTwo},
		{"an expired token is reported", expiredToken},
		{"a single-use token works for one agent that persists its certificate",
			usedUp},
		{"an agent comes back when its token was revoked and replaced", replacedToken},
		{"rules map external certificates to accounts", givenClientCertificates},
		{"a bridge reloads its external certificate when the files change", givenServerCertificate},
		{"rules map service account tokens to accounts", serviceAccounts},
		{"both sides authenticate in the stream behind a TLS-terminating proxy", behindAProxy},
		{"a proxy that ends idle and old streams costs reconnects and no operation", behindAnEndingProxy},
		{"an hour of clock skew is tolerated, and excessive skew is reported", clocks},
		{"the output of join connects an agent", joins},
		{"key rotation re-encrypts everything", rotation},
	} {
		t.Run(test.name, func(t *testing.T) { test.run(p.on(t)) })
	}
	t.Run("names, labels, errors and manifests stay text", func(t *testing.T) { textStaysText(p.on(t)) })
	t.Run("no secret shows anywhere", func(t *testing.T) { planted(p.on(t)) })
}

func revokedElsewhere(p *place) {
	second := p.another(nil)
	id, token := p.token(0, "revoked-*")
	a := p.agentOf(second.address, shows(p.t, token), "revoked-a")
	a.says("enrolled", connected, "account=revoked-a")
	second.says("agent enrolled", "certificate of token "+id)
	from := len(a.String())
	_, err := p.admin.RevokeToken(p.t.Context(), connect.NewRequest(&adminv1.RevokeTokenRequest{Id: id}))
	must.NoError(p.t, err)
	a.after(from, "the enrollment token "+id+" was revoked", "fairlead token create")
	second.says("closing session because the agent's identity is no longer valid",
		"the enrollment token "+id+" was revoked", "fairlead token create --accounts PATTERN")
}

func oneOfTwo(p *place) {
	id, token := p.token(0, "mine-*")
	change := shows(p.t, token)
	a := p.agentOf(p.env.Bridges[0].Agents, change, "mine-a", "theirs")
	const refused = `is not authorized for account \"theirs\" (it allows mine-*); create a new token with \"fairlead token create --accounts 'mine-*,theirs'\" and save it in the agent's clouddriver.auth.tokenFile`
	a.says("bridge rejected the account", "the enrollment token "+id+" "+refused, "msg=attached account=mine-a")
	p.bridgeSays("agent rejected", "what=account", "the enrollment token "+id+" "+refused)
	// So it is done, and nothing is started anew.
	_, next := p.token(0, "mine-*", "theirs")
	p.replaces(change, next)
	a.says("the enrollment token has changed", "msg=attached account=theirs")
}

func expiredToken(p *place) {
	made, err := p.admin.CreateToken(p.t.Context(),
		connect.NewRequest(&adminv1.CreateTokenRequest{Accounts: []string{"expired-*"}, TtlSeconds: 1}))
	must.NoError(p.t, err)
	must.Eventually(p.t, patience, "the token has expired", func() bool {
		list, err := p.admin.ListTokens(p.t.Context(), connect.NewRequest(&adminv1.ListTokensRequest{}))
		must.NoError(p.t, err)
		return slices.ContainsFunc(list.Msg.GetTokens(), func(token *adminv1.Token) bool {
			return token.GetId() == made.Msg.GetId() && token.GetExpires().AsTime().Before(time.Now())
		})
	})
	a := p.agentOf(p.env.Bridges[0].Agents, shows(p.t, made.Msg.GetToken()), "expired-a")
	const says = ` has expired; create a new token with \"fairlead token create --accounts PATTERN\" and save it in the agent's clouddriver.auth.tokenFile`
	a.says("the enrollment token " + made.Msg.GetId() + says)
	p.bridgeSays("agent rejected", "what=enrolment", made.Msg.GetId()+says)
}

func usedUp(p *place) {
	id, token := p.token(1, "single-*")
	kept := filepath.Join(p.t.TempDir(), "certificate.pem")
	keeps := func(file string) func(map[string]any) {
		return func(config map[string]any) { section(config, "clouddriver", "auth")["certificateFile"] = file }
	}
	forgets := p.agentOf(p.env.Bridges[0].Agents, shows(p.t, token), "single-a")
	forgets.says("does not persist its certificate", "certificateFile")
	forgets.stop()
	for range 2 {
		a := p.agentOf(p.env.Bridges[0].Agents, also(shows(p.t, token), keeps(kept)), "single-a")
		a.says(connected)
		a.stop()
	}
	// Nothing is left but the key, as after a long outage: the certificate has expired.
	a := p.agentOf(p.env.Bridges[0].Agents, also(shows(p.t, token), keeps(keyAlone(p.t, kept))), "single-a")
	a.says("enrolled", connected)
	a.stop()
	other := p.agentOf(p.env.Bridges[0].Agents,
		also(shows(p.t, token), keeps(filepath.Join(p.t.TempDir(), "other.pem"))), "single-a")
	says := "the enrollment token " + id + " has reached its use limit of 1; create a new token with"
	other.says(says, "fairlead token create --accounts PATTERN", "clouddriver.auth.tokenFile")
	p.bridgeSays(says)
}

func replacedToken(p *place) {
	id, token := p.token(0, "again-*")
	change := shows(p.t, token)
	a := p.agentOf(p.env.Bridges[0].Agents, change, "again-a")
	a.says(connected)
	from := len(a.String())
	_, err := p.admin.RevokeToken(p.t.Context(), connect.NewRequest(&adminv1.RevokeTokenRequest{Id: id}))
	must.NoError(p.t, err)
	a.after(from, "was revoked")
	_, next := p.token(0, "again-*")
	from = len(a.String()) // before the agent can have read it
	p.replaces(change, next)
	a.after(from, "enrolled", connected)
}

// replaces puts another token where an agent's configuration has its own.
func (p *place) replaces(change func(config map[string]any), token string) {
	p.t.Helper()
	config := map[string]any{}
	change(config)
	file, _ := section(config, "clouddriver", "auth")["tokenFile"].(string)
	write(p.t, filepath.Dir(file), filepath.Base(file), []byte(token))
}

func rotation(p *place) {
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
		return err // a bridge that has not read the file yet
	})
	if _, err := p.run(p.bridge, "key", "drop", key); err == nil {
		p.t.Error("former keys were dropped without a word")
	}
	out, err = p.run(p.bridge, "key", "drop", "--yes", key)
	must.NoError(p.t, err)
	if !strings.Contains(out, before) {
		p.t.Errorf("dropped %s, want %s", out, before)
	}
	// A bridge that starts now has the new key alone.
	p.another(nil).says("bridge is ready")
}
