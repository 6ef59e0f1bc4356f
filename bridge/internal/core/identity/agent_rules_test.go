package identity_test

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"math/big"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestSetRules_RevalidatesExistingIdentities(t *testing.T) {
	const issuer = "https://kubernetes.invalid"
	cluster, otherCluster := newFakeCluster(t, issuer), newFakeCluster(t, issuer)
	key := newECKey(t)
	template := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "agent"},
		NotAfter: time.Now().Add(time.Hour), IsCA: true, BasicConstraintsValid: true}
	certificate := signCertificate(t, template, template, key, key)
	cas := &identity.ExternalCAs{CAs: newCAPool(t, certificate)}
	for name, credentials := range map[string]identity.AgentCredentials{
		"service account": {Token: cluster.token(t, "agent", time.Hour)},
		"certificate":     {Certificates: []*x509.Certificate{certificate}},
	} {
		t.Run(name, func(t *testing.T) {
			agents := identity.NewAgentAuthenticator(identity.AgentAuthConfig{})
			allow := func(subject string, accounts ...string) {
				rule := identity.CertificateRule{Subject: []string{subject}, Accounts: accounts}
				must.NoError(t, rule.Compile())
				cluster.rule.Values, cluster.rule.Accounts = []string{subject}, accounts
				must.NoError(t, agents.SetRules(cas, []identity.CertificateRule{rule},
					[]identity.TokenRule{otherCluster.rule, cluster.rule}))
			}
			allow("agent", "a", "b-*")
			id, err := agents.Identify(t.Context(), credentials)
			must.NoError(t, err)
			expect := func(change string, want error) {
				t.Helper()
				if err := id.Revalidate(); !errors.Is(err, want) {
					t.Errorf("%s: got %v, want %v", change, err, want)
				}
			}
			if agents.SetRules(nil, nil, []identity.TokenRule{{}}) == nil {
				t.Error("an invalid rule was accepted")
			}
			expect("invalid rule", nil)
			allow("agent", "b-*", "a")
			expect("same accounts", nil)
			allow("agent", "*")
			expect("more accounts", identity.ErrAccountsAdded)
			allow("agent", "a", "b-1", "c")
			expect("fewer accounts", identity.ErrRulesChanged)
			allow("other", "a", "b-*")
			expect("another subject", identity.ErrRulesChanged)
			must.NoError(t, agents.SetRules(nil, nil, []identity.TokenRule{otherCluster.rule}))
			expect("removed rule", identity.ErrRulesChanged)
		})
	}
}
