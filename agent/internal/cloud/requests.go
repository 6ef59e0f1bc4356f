package cloud

import "github.com/fairlead/fairlead/internal/cloudexec"

// What kubeconfigs ask for, as the commands that they name do.
type (
	AWS         = cloudexec.AWS
	EKS         = cloudexec.EKS
	GKE         = cloudexec.GKE
	AKS         = cloudexec.AKS
	Environment = cloudexec.Environment
)

// Requested returns how to get what a command asks for.
func (c *Cloud) TokensFor(r cloudexec.Request) TokenFunc {
	switch {
	case r.EKS != nil:
		return c.EKSTokens(*r.EKS)
	case r.GKE != nil:
		return c.GKETokens(*r.GKE)
	}
	return c.AKSTokens(*r.AKS)
}

// Process reads the variables that commands would find beside those of a kubeconfig.
func (c *Cloud) Getenv(name string) string { return c.getenv(name) }

// ways say how providers are reached, and in which region: nothing of who the agent is.
var connectionVariables = map[string]bool{
	"AWS_REGION": true, "AWS_DEFAULT_REGION": true, "AZURE_AUTHORITY_HOST": true,
	"CLOUDSDK_API_ENDPOINT_OVERRIDES_IAMCREDENTIALS": true,
	"HTTP_PROXY": true, "http_proxy": true, "HTTPS_PROXY": true, "https_proxy": true,
	"NO_PROXY": true, "no_proxy": true,
}

// Apart is for kubeconfigs that bring their whole identity: it knows nothing of the agent's own, which could win over
// a part of theirs, or be mixed into it.
func (c *Cloud) WithoutAgentIdentity() *Cloud {
	isolated := New(func(name string) string {
		if !connectionVariables[name] {
			return ""
		}
		return c.getenv(name)
	})
	isolated.http = c.http
	return isolated
}
