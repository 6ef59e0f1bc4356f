// Package join words the commands that install an agent in a cluster, and makes its token. The command line prints
// them, the console shows them.
package join

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"

	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1/adminv1connect"
)

// Rights are what an agent may do in its cluster, from the least to the most.
var Rights = []string{"view", deploy, "admin"}

// deploy is what the manifests give.
const deploy = "deploy"

// Agent is what an agent needs to come.
type Agent struct {
	// Account is the one that it serves, Namespace where it runs.
	Account, Namespace string
	// Rights is one of Rights; "" means deploy.
	Rights string
	// Address is how it reaches the bridges, HOST:PORT; "": as the bridge advertises. Pin is their CA's.
	Address, Pin string
	// Proxied: something between the agent and the bridges ends TLS.
	Proxied bool
	// Release of the manifests.
	Release string
	// Token and its id, which Admit makes.
	Token, TokenID string
	// Warning is why the agent will not connect as the bridges are now; Admit sets it.
	Warning string
}

// Problem is something that whoever asks has to change.
type Problem struct {
	// Field is "account", "namespace", "rights", "address" or "ttl".
	Field, Text string
}

func (p *Problem) Error() string { return p.Field + ": " + p.Text }

// What is worded is for a shell, and for YAML in it: texts that would mean something there are refused.
var (
	accountForm   = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]*$`)
	namespaceForm = regexp.MustCompile(`^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$`)
	addressForm   = regexp.MustCompile(`^[A-Za-z0-9._:\[\]-]+$`)
)

// Check tells what is wrong with what is known before the bridge is asked.
func (a *Agent) Check() error {
	switch {
	case !accountForm.MatchString(a.Account):
		return &Problem{"account", fmt.Sprintf(
			"invalid account name %q: must start with a letter or digit and contain only letters, digits, '.', '_' and '-'", a.Account)}
	case !namespaceForm.MatchString(a.Namespace):
		return &Problem{"namespace", fmt.Sprintf(
			"invalid namespace %q: must be at most 63 lowercase letters, digits or '-', and start and end with a letter or digit", a.Namespace)}
	case a.Rights != "" && !slices.Contains(Rights, a.Rights):
		return &Problem{"rights", fmt.Sprintf("invalid RBAC level %q: must be one of %s",
			a.Rights, strings.Join(Rights, ", "))}
	}
	return nil
}

// Admit asks the bridge for what is missing. The token is made last, so that nothing is left behind when something else
// is wrong. ttl 0: it is good until it is revoked.
func (a *Agent) Admit(ctx context.Context, client adminv1connect.AdminServiceClient, ttl time.Duration) error {
	if err := a.Check(); err != nil {
		return err
	}
	// The API takes whole seconds and treats 0 as "never expires".
	if ttl != 0 && ttl < time.Second {
		return &Problem{"ttl", fmt.Sprintf("must be at least 1s, got %s; omit it for a token that never expires", ttl)}
	}
	status, err := client.GetStatus(ctx, connect.NewRequest(&adminv1.GetStatusRequest{}))
	if err != nil {
		return err
	}
	if a.Address = cmp.Or(a.Address, status.Msg.GetAgentsAddress()); a.Address == "" {
		return &Problem{"address", "the bridge address is required: specify the HOST:PORT of the bridge Service or load balancer, " +
			"or set agents.advertise in the bridge configuration"}
	}
	host, _, err := net.SplitHostPort(a.Address)
	if err != nil || !addressForm.MatchString(a.Address) {
		return &Problem{"address", fmt.Sprintf("invalid address %q: expected HOST:PORT", a.Address)}
	}
	// An agent checks the name beside the pin. Behind a proxy it sees the proxy's certificate.
	if names := status.Msg.GetAgentsTlsNames(); !a.Proxied && len(names) > 0 && !covers(names, host) {
		a.Warning = fmt.Sprintf("the agent will fail to connect because the bridge certificate is not valid for %s (only for %s); "+
			"add the host to agents.tls.names (FAIRLEAD_AGENTS_TLS_NAMES) or to your custom certificate",
			host, strings.Join(names, ", "))
	}
	if a.Pin = status.Msg.GetCaPin(); a.Pin == "" {
		return errors.New("the bridge has no CA pin. If the bridge is waiting for its database, retry when \"fairlead status\" shows a pin. " +
			"If agents.tls.certFile does not include the CA certificate, set agents.tls.caFile")
	}
	made, err := client.CreateToken(ctx, connect.NewRequest(&adminv1.CreateTokenRequest{
		Accounts:    []string{a.Account},
		TtlSeconds:  uint64(ttl / time.Second),
		Description: "agent join " + a.Account,
	}))
	if err != nil {
		return err
	}
	a.Token, a.TokenID = made.Msg.GetToken(), made.Msg.GetId()
	return nil
}

// covers tells whether a certificate with these DNS names and IP addresses is good for a host.
func covers(names []string, host string) bool {
	c := &x509.Certificate{DNSNames: names}
	for _, name := range names {
		if ip := net.ParseIP(name); ip != nil {
			c.IPAddresses = append(c.IPAddresses, ip)
		}
	}
	return c.VerifyHostname(host) == nil
}

// Way is one of the ways to install an agent. Each stands by itself; one of them is enough.
type Way struct{ Name, Note, Script string }

// Ways are the commands. The token goes through standard input and never into an argument, which every user of a
// machine can see.
func (a *Agent) Ways() []Way {
	ways := []Way{{"Helm", "", a.helm()},
		{"kustomize", "creates the directory fairlead-agent and applies it", a.kustomize()}}
	if cmp.Or(a.Rights, deploy) == deploy { // what one file has
		ways = append(ways, Way{"kubectl", "", a.kubectl()})
	}
	return ways
}

func (a *Agent) helm() string {
	options := ""
	if a.Proxied {
		options = " --set bridge.proxied=true"
	}
	if cmp.Or(a.Rights, deploy) != deploy {
		options += " --set rbac.level=" + a.Rights
	}
	return fmt.Sprintf(`kubectl create namespace %[1]s --dry-run=client -o yaml | kubectl apply -f -
kubectl -n %[1]s apply -f - <<'EOF'
%[2]sEOF
helm upgrade --install fairlead-agent oci://ghcr.io/fairlead/charts/fairlead-agent --version %[3]s -n %[1]s \
  --set bridge.address='%[4]s' \
  --set bridge.caPin='%[5]s'%[6]s \
  --set token.secretName=%[7]s \
  --set 'accounts[0].name=%[8]s' --set 'accounts[0].serviceAccount=true'
`, a.Namespace, a.secret(), a.Release, a.Address, a.Pin, options, tokenSecret, a.Account)
}

func (a *Agent) kustomize() string {
	rights, role := cmp.Or(a.Rights, deploy), `
      - {select: {kind: ClusterRoleBinding}, fieldPaths: [roleRef.name], options: {delimiter: ".", index: 1}}`
	if rights == "admin" {
		role = "" // it is the cluster's own
	}
	return fmt.Sprintf(`kubectl create namespace %[1]s --dry-run=client -o yaml | kubectl apply -f -
mkdir -p fairlead-agent && cd fairlead-agent
cat >fairlead-agent.yml <<'EOF'
%[2]sEOF
(umask 077 && cat >token <<'EOF'
%[3]s
EOF
)
cat >kustomization.yaml <<'EOF'
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: %[1]s
resources: [https://github.com/fairlead/fairlead//agent/deploy/kustomize/base?ref=v%[4]s]
components: [https://github.com/fairlead/fairlead//agent/deploy/kustomize/components/rbac-%[5]s?ref=v%[4]s]
configMapGenerator: [{name: fairlead-agent, files: [fairlead-agent.yml], options: {disableNameSuffixHash: true}}]
secretGenerator: [{name: fairlead-agent-token, files: [token]}]
replacements:
  - source: {kind: ServiceAccount, name: fairlead-agent, fieldPath: metadata.namespace}
    targets:
      - {select: {group: rbac.authorization.k8s.io}, fieldPaths: [metadata.name], options: {delimiter: ".", index: 1}}%[6]s
EOF
kubectl apply -k .
`, a.Namespace, a.configuration(), a.Token, a.Release, rights, role)
}

func (a *Agent) kubectl() string {
	return fmt.Sprintf(`kubectl create namespace %[1]s --dry-run=client -o yaml | kubectl apply -f -
kubectl -n %[1]s apply -f - <<'EOF'
%[2]s---
%[3]sEOF
curl -fsSLO https://raw.githubusercontent.com/fairlead/fairlead/v%[4]s/agent/deploy/manifests/fairlead-agent.yaml
sed -e 's/namespace: fairlead$/namespace: %[1]s/' -e 's/fairlead-agent-deploy[.]fairlead$/fairlead-agent-deploy.%[1]s/' fairlead-agent.yaml | kubectl apply -f -
`, a.Namespace, a.secret(), a.configMap(), a.Release)
}

// tokenSecret is the Secret that all ways to install an agent look for.
const tokenSecret = "fairlead-agent-token"

// secret is the token as a Secret.
func (a *Agent) secret() string {
	return fmt.Sprintf("apiVersion: v1\nkind: Secret\nmetadata: {name: %s}\nstringData: {token: %s}\n", tokenSecret,
		a.Token)
}

// configuration is fairlead-agent.yml (or armory-agent.yml, whose keys are the same).
func (a *Agent) configuration() string {
	proxied := ""
	if a.Proxied {
		proxied = ", proxied: true"
	}
	return fmt.Sprintf(`clouddriver:
  grpc: %q
  tls: {pin: %q%s}
  auth: {tokenFile: /etc/fairlead/token/token}
kubernetes:
  accounts:
    - {name: %q, serviceAccount: true}
`, a.Address, a.Pin, proxied, a.Account)
}

// configMap holds the configuration for those who have no tool but kubectl.
func (a *Agent) configMap() string {
	indented := strings.ReplaceAll(strings.TrimRight(a.configuration(), "\n"), "\n", "\n    ")
	return fmt.Sprintf("apiVersion: v1\nkind: ConfigMap\nmetadata: {name: fairlead-agent}\ndata:\n  fairlead-agent.yml: |\n    %s\n", indented)
}
