package cloudexec

import (
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"strings"

	"github.com/fairlead/fairlead/internal/kubeconfig"
)

// dynamic is what a kubeconfig is called that an agent is given at run time.
const dynamicSource = "a dynamic account's kubeconfig"

// WaysOut is what to do with a dynamic account whose kubeconfig has a command that no agent stands in for.
const UnsupportedHint = "use a token or a certificate in the kubeconfig, or define the account in the agent configuration"

// Terms are on what an agent makes tokens for a dynamic account.
type TokenPolicy struct {
	// Own: the kubeconfig brings the whole identity, and may send it anywhere. Otherwise it is the agent's own.
	SelfContained bool
	// Named: the agent's owner has to have named the command (kubernetes.execPlugins), since the server's name does not
	// prove whose server it is.
	RequiresAllowlist bool
}

// Dynamic says whether and on what terms an agent may make the tokens that the kubeconfig of a dynamic account has a
// command for. Whoever may add an account must not get a token of the agent's own identity sent to a server of theirs.
// Bridges and agents ask: an agent believes nobody.
func CheckDynamic(c *kubeconfig.Context) (TokenPolicy, error) {
	policy, err := tokenPolicy(c)
	if err != nil {
		return TokenPolicy{}, fmt.Errorf("exec: %w; %s", err, UnsupportedHint)
	}
	return policy, nil
}

// Given is the command of a dynamic account's kubeconfig.
func DynamicCommand(e *kubeconfig.Exec) Command {
	command := Command{Name: e.Command, Arguments: e.Args, Environment: Environment{}, UntrustedSource: dynamicSource}
	for _, v := range e.Env {
		command.Environment[v.Name] = v.Value
	}
	return command
}

func tokenPolicy(c *kubeconfig.Context) (TokenPolicy, error) {
	command := DynamicCommand(c.User.Exec)
	if !command.IsSupported() {
		return TokenPolicy{}, errors.New(dynamicSource + " cannot run exec plugins (only the built-in EKS, GKE and AKS authentication is supported)")
	}
	// A proxy sees no token. But agents go only where accounts.dynamic.servers lets them.
	for _, name := range []string{"HTTPS_PROXY", "https_proxy"} {
		if command.Environment.Has(name) {
			return TokenPolicy{}, fmt.Errorf("variable %s in exec.env is not allowed because %s cannot set a proxy", name, dynamicSource)
		}
	}
	request, err := command.Parse(nil)
	if err != nil {
		return TokenPolicy{}, err
	}
	if request.IsSelfContained() {
		return TokenPolicy{SelfContained: true}, nil
	}
	isProviderServer, err := request.isProviderServer(&c.Cluster)
	if err != nil {
		return TokenPolicy{}, fmt.Errorf("the kubeconfig does not include a complete identity, and %s cannot use the agent's cloud identity: %w", command.programName(), err)
	}
	return TokenPolicy{RequiresAllowlist: !isProviderServer}, nil
}

// provider is who has the API servers of a command's clusters.
type provider struct {
	name string
	// servers have names that nobody else can have. Other names of the same domains are customers' own: function URLs
	// (on.aws), gateways (execute-api.REGION.api.aws).
	serverPattern *regexp.Regexp
	// shown is how people know these names.
	serverDescription string
}

var (
	// https://docs.aws.amazon.com/eks/latest/userguide/cluster-endpoint.html
	eksProvider = provider{"EKS", regexp.MustCompile(`^[a-z0-9.-]+\.([a-z0-9-]+\.eks\.amazonaws\.com(\.cn)?|` +
		`eks-cluster\.[a-z0-9-]+\.api\.(aws|amazonwebservices\.com\.cn))$`),
		"*.REGION.eks.amazonaws.com, *.eks-cluster.REGION.api.aws, or the equivalents in China"}
	// https://learn.microsoft.com/en-us/azure/aks/outbound-rules-control-egress
	aksProvider = provider{"AKS", regexp.MustCompile(`^[a-z0-9.-]+\.(azmk8s\.io|azmk8s\.us|` +
		`cx\.aks\.containerservice\.azure\.us|cx\.prod\.service\.azk8s\.cn)$`),
		"*.azmk8s.io, or the equivalents in Azure Government and China"}
	// https://cloud.google.com/kubernetes-engine/docs/concepts/network-isolation; other endpoints are IP addresses
	gkeProvider = provider{"GKE", regexp.MustCompile(`^[a-z0-9.-]+\.gke\.goog$`), "*.gke.goog"}
)

func (r Request) provider() provider {
	switch {
	case r.EKS != nil:
		return eksProvider
	case r.GKE != nil:
		return gkeProvider
	}
	return aksProvider
}

// proven tells whether a server is the provider's own by its name; false: the name proves nothing. What makes sure that
// nobody else gets the tokens may not be missing.
func (r Request) isProviderServer(c *kubeconfig.Cluster) (bool, error) {
	address, err := url.Parse(c.Server)
	if err != nil || address.Host == "" {
		return false, errors.New("server: invalid URL")
	}
	switch {
	case address.Scheme != "https":
		return false, errors.New("server: must be an HTTPS URL, because the agent does not send its tokens over HTTP")
	case c.Insecure:
		return false, errors.New("insecure-skip-tls-verify (or insecure: true in the account) is not allowed because the server certificate must be verified")
	case c.ServerName != "":
		return false, errors.New("tls-server-name is not allowed because the server certificate must match the host name")
	case c.ProxyURL != "":
		return false, errors.New("proxy-url is not allowed because only the agent's own proxy can be used")
	}
	owner := r.provider()
	switch {
	case address.User == nil && owner.serverPattern.MatchString(strings.ToLower(address.Hostname())):
		return true, nil
	case r.GKE != nil:
		return false, nil
	}
	return false, fmt.Errorf("server %s is not allowed because it is not one of the %s API servers (%s)", address.Host,
		owner.name, owner.serverDescription)
}
