package fleet

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// writeClientCertificate writes a year-old certificate and its key to client.pem.
func (p *fixture) writeClientCertificate(daysLeft int) {
	p.t.Helper()
	public, key, err := ed25519.GenerateKey(rand.Reader)
	must.NoError(p.t, err)
	template := &x509.Certificate{NotBefore: time.Now().AddDate(-1, 0, 0), NotAfter: time.Now().AddDate(0, 0, daysLeft)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, key)
	must.NoError(p.t, err)
	keyDER, err := x509.MarshalPKCS8PrivateKey(key)
	must.NoError(p.t, err)
	must.NoError(p.t, os.WriteFile(p.path("client.pem"), append(
		pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER})...), 0o600))
}

func TestReloader_ReportsProblemsUntilFixed(t *testing.T) {
	t.Parallel()
	const valid = "kubernetes: {accounts: [{name: a, kubeconfigFile: DIR/a}, {name: b, kubeconfigFile: DIR/b}]}"
	p := newFixture(t)
	p.writeClientCertificate(13)
	p.writeFile("a", `current-context: c
contexts: [{name: c, context: {cluster: c, user: u}}]
clusters: [{name: c, cluster: {server: "https://a.example.com"}}]
users: [{name: u, user: {client-certificate: client.pem, client-key: client.pem}}]`)
	p.writeFile("armory-agent.yml", valid)
	r := p.start()
	await := func(want ...string) {
		p.eventually(fmt.Sprint("the problems are ", want), func() bool {
			var got []string
			for _, problem := range r.Problems() {
				got = append(got, problem.GetAccount()+"/"+problem.GetReasonCode())
			}
			return slices.Equal(got, want)
		})
	}
	p.writeFile("armory-agent.yml", "kubernetes: [")
	await("a/Expiring", "b/InvalidConfiguration", "/InvalidConfiguration")
	p.writeClientCertificate(15)
	p.writeKubeconfig("b", "https://b.example.com", "token")
	p.writeFile("armory-agent.yml", valid)
	await()
}

func TestReloader_ReportsAccountsThatDynamicAccountsOnlyIgnores(t *testing.T) {
	t.Parallel()
	p := newFixture(t)
	p.writeFile("armory-agent.yml", "kubernetes: {dynamicAccountsOnly: true, accounts: [{name: a, kubeconfigFile: DIR/a}]}")

	problems := p.start().Problems()
	if len(problems) != 1 {
		t.Fatalf("got %v, want one problem", problems)
	}
	// An account that is not loaded would keep the agent unready, although another agent may serve it on purpose.
	if got := problems[0].GetType(); got != linkv1.Problem_TYPE_CONFIGURATION {
		t.Errorf("got type %s", got)
	}
	if problems[0].GetAccount() != "a" || !strings.Contains(problems[0].GetMessage(), "dynamicAccountsOnly") {
		t.Errorf("got %v, want the account and the setting", problems[0])
	}
}
